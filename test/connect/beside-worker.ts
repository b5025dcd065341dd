// The same requests to Kafka's own Connect worker, which runs against the Kafka door, and to the node: statuses and answers
// must be equal, but for messages and addresses. Needs Java.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { startBroker } from "../../src/testing/index.ts";
import { programClasses } from "../clients/java-programs.ts";
import { java, needed, Program } from "../estate/program.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { eventually, scratchFolder } from "./rest.ts";

// The file connector is a release behind the worker, and wants a class of the older clients that come with Debezium.
const classes = [needed(programClasses("connect")), needed(programClasses("debezium"))];
using folder = scratchFolder();
await using kafka = await startBroker();
await using ours = await startBroker({ jobs: { files: folder.path } });
const theirs = `http://127.0.0.1:${await sparePort()}`;
const strings = "org.apache.kafka.connect.storage.StringConverter";
const stores = ["config", "offset", "status"].map(
  (of) => `${of}.storage.topic=${of}\n${of}.storage.replication.factor=1`,
);
const properties = [
  `bootstrap.servers=${kafka.kafka}`,
  `listeners=${theirs}`,
  "group.id=connect",
  ...stores,
];
properties.push(
  `key.converter=${strings}`,
  `value.converter=${strings}`,
  "plugin.discovery=service_load",
  "offset.flush.interval.ms=500",
);
writeFileSync(join(folder.path, "worker.properties"), properties.join("\n"));
writeFileSync(join(folder.path, "in"), "one\ntwo\n");
// The sink does not read the source's topic: here that has transaction markers, which take offsets.
for (const broker of [kafka, ours])
  await broker.send("plain", [{ value: "one" }, { value: "two" }]);

const file = "org.apache.kafka.connect.file.FileStream";
const source = {
  "connector.class": `${file}SourceConnector`,
  file: "in",
  topic: "lines",
  "value.converter": strings,
};
const sink = {
  "connector.class": `${file}SinkConnector`,
  file: "out",
  topics: "plain",
  "value.converter": strings,
};
const at = (offset: object | null) => ({
  offsets: [{ partition: { kafka_topic: "plain", kafka_partition: 0 }, offset }],
});

/** A GET is asked until both agree: tasks take their time. */
const script: readonly (readonly [line: string, body?: unknown])[] = [
  ["GET /connectors"],
  ["GET /connectors/in"],
  ["POST /connectors", { name: "in", config: { "connector.class": "Nope" } }],
  ["POST /connectors", { name: "in", config: {} }],
  ["POST /connectors", { name: "in", config: { ...source, name: "other" } }],
  ["POST /connectors", { name: "in", config: { ...source, "tasks.max": "many" } }],
  ["POST /connectors", { name: "in", config: source }],
  ["POST /connectors", { name: "in", config: source }],
  ["GET /connectors/in"],
  ["GET /connectors/in/status"],
  ["GET /connectors/in/tasks/0/status"],
  ["GET /connectors/in/tasks/7/status"],
  ["GET /connectors/in/topics"],
  ["PUT /connectors/in/topics/reset"],
  ["GET /connectors/in/topics"],
  ["PUT /connectors/out/config", { ...sink, topics: "" }],
  ["PUT /connectors/out/config", sink],
  ["GET /connectors?expand=status&expand=info"],
  ["PUT /connectors/out/config", sink],
  ["PATCH /connectors/out/config", { "errors.tolerance": "all" }],
  ["PATCH /connectors/out/config", { "errors.tolerance": null }],
  ["PATCH /connectors/none/config", {}],
  ["GET /connectors/out/config"],
  ["GET /connectors/out/offsets"],
  ["PATCH /connectors/out/offsets", at({ kafka_offset: 1 })],
  ["PUT /connectors/out/pause"],
  ["GET /connectors/out/status"],
  ["PUT /connectors/out/stop"],
  ["GET /connectors/out/status"],
  ["GET /connectors/out"],
  ["GET /connectors/out/tasks"],
  ["PATCH /connectors/out/offsets", { offsets: [] }],
  ["PATCH /connectors/out/offsets", at({ kafka_offset: "x" })],
  ["PATCH /connectors/out/offsets", at({ kafka_offset: 1 })],
  ["GET /connectors/out/offsets"],
  ["PATCH /connectors/out/offsets", at(null)],
  ["GET /connectors/out/offsets"],
  ["DELETE /connectors/out/offsets"],
  ["PUT /connectors/out/resume"],
  ["GET /connectors/out/status"],
  ["POST /connectors/in/restart"],
  ["POST /connectors/in/restart?includeTasks=true&onlyFailed=true"],
  ["POST /connectors/in/restart?includeTasks=true"],
  ["POST /connectors/in/tasks/0/restart"],
  ["POST /connectors/in/tasks/7/restart"],
  ["PUT /connectors/none/pause"],
  ["POST /connectors", { name: "later", config: sink, initial_state: "STOPPED" }],
  ["GET /connectors/later/status"],
  ["GET /connector-plugins/Nope/config"],
  ["DELETE /connectors/out"],
  ["DELETE /connectors/out"],
  ["GET /nothing"],
  ["PUT /connectors"],
];

const masked = (name: string, value: unknown) =>
  name === "version"
    ? undefined
    : name === "message" || name === "worker_id"
      ? typeof value
      : value;

const agree = ([a, b]: readonly unknown[]) => isDeepStrictEqual(a, b);

async function ask(url: string, line: string, body?: unknown) {
  const [method, path] = line.split(" ");
  const headers = { "content-type": "application/json" };
  const response = await fetch(url + path, { method, headers, body: JSON.stringify(body) });
  const text = await response.text();
  if (response.status === 500) throw new Error(`${url}${path}: ${text}`);
  const json = JSON.parse(text || "null", masked) as { tasks?: unknown } | null;
  // Kafka answers a change before or after it has made the tasks.
  if (method !== "GET" && !path.includes("restart")) delete json?.tasks;
  return { status: response.status, json };
}

const main = "org.apache.kafka.connect.cli.ConnectDistributed";
const worker = new Program(folder.path, {
  name: "worker",
  command: [...java(...classes), main, "worker.properties"],
});
let differences = 0;
try {
  await eventually(
    () => fetch(`${theirs}/health`).catch(() => null),
    (answer) => answer?.ok === true,
    150_000,
  );
  for (const [line, body] of script) {
    const both = () =>
      Promise.all([theirs, `${ours.url}/compat/connect`].map((url) => ask(url, line, body)));
    const answers = await (line.startsWith("GET")
      ? eventually(both, agree, 20_000).catch(both)
      : both());
    if (agree(answers)) continue;
    differences += 1;
    console.log(
      `${line}\n  Kafka   ${JSON.stringify(answers[0])}\n  Rivulet ${JSON.stringify(answers[1])}`,
    );
  }
} catch (thrown) {
  console.log(worker.output().slice(-4_000));
  throw thrown;
} finally {
  await worker.kill();
}
console.log(`${script.length - differences} of ${script.length} answers are equal`);
process.exitCode = Number(differences > 0);
