// Connect's REST API and the tasks behind it, on one node with real child processes and Workers.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { appendFileSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { revived } from "../../src/connect/runtime/dead-letters.ts";
import { recodeBatch } from "../../src/records/recode.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { batchOf } from "../partition/batches.ts";
import { connectAt, eventually, plugins, scratchFolder } from "./rest.ts";

setDefaultTimeout(90_000);
const [files, secrets] = [scratchFolder(), scratchFolder()];
writeFileSync(join(secrets.path, "seal.key"), "k".repeat(40));
writeFileSync(join(secrets.path, "db.properties"), "# pins\nother=1\npin = from-file\n");
const broker = await startBroker({ jobs: { plugins, files: files.path, secrets: secrets.path } });
afterAll(async () => {
  await broker[Symbol.asyncDispose]();
  for (const folder of [files, secrets]) folder[Symbol.dispose]();
});
const { ask, put, task } = connectAt(broker.url);
const counter = (topic: string, more = {}) => ({ "connector.class": "counter", topic, ...more });
const picky = (topics: string, more = {}) => ({
  "connector.class": "picky",
  topics,
  file: topics,
  ...more,
});
const numbered = (...numbers: number[]) => numbers.map((n) => ({ value: { n } }));
const valuesOf = async (topic: string, count: number) =>
  (await broker.waitFor(topic, count, { timeoutMs: 45_000 })).map((record) => record.json());
const at = (next: number) => ({ offsets: [{ partition: { part: 0 }, offset: { next } }] });
const rivulet = (line: string) => runLine(`connect ${line} --url ${broker.url}`);

test("a node without connectors has no topic for them", async () => {
  expect((await ask("GET /connectors")).json).toEqual([] as never);
  expect((await ask("GET /v1/topics/__jobs")).status).toBe(404);
});

test.concurrent("a source is created, stopped, rewound, resumed and deleted", async () => {
  const config = { ...counter("life"), name: "life" };
  const info = { name: "life", config, tasks: [{ connector: "life", task: 0 }], type: "source" };
  const both = await Promise.all(
    [1, 2].map(() => ask("POST /connectors", { name: "life", config })),
  );
  expect(both.map(({ status }) => status).toSorted((a, b) => a - b)).toEqual([201, 409]);
  expect((await ask("GET /connectors/life")).json).toEqual(info);
  await valuesOf("life", 3);
  const state = { state: "RUNNING", worker_id: new URL(broker.url).host };
  const status = { name: "life", connector: state, tasks: [{ id: 0, ...state }], type: "source" };
  expect((await ask("GET /connectors?expand=status&expand=info")).json["life"]).toEqual({
    info,
    status,
  });
  expect((await ask("GET /connectors/life/offsets")).json).toEqual(at(3));
  await task("life", ({ report }) => report["records"] === 3);
  expect((await ask("GET /connectors/life/topics")).json).toEqual({ life: { topics: ["life"] } });
  expect((await ask("PUT /connectors/life/topics/reset")).status).toBe(202);
  await task("life", ({ report }) => String(report["topics"]) === "");

  expect((await ask("PATCH /connectors/life/offsets", at(1))).status).toBe(400);
  expect((await ask("PUT /connectors/life/stop")).status).toBe(204);
  const misspelt = { offsets: [{ partition: { part: 0 }, offsets: { next: 1 } }] };
  expect((await ask("PATCH /connectors/life/offsets", misspelt)).status).toBe(400);
  const dryRun = { ...at(1), dryRun: true };
  expect((await ask("PATCH /connectors/life/offsets", dryRun)).status).toBe(400);
  expect((await ask("PATCH /connectors/life/offsets", at(1))).status).toBe(200);
  expect((await ask("GET /connectors/life/status")).json).toMatchObject({ tasks: [] });
  expect((await ask("PUT /connectors/life/resume")).status).toBe(202);
  expect(await valuesOf("life", 5)).toEqual([0, 1, 2, 1, 2].map((n) => ({ part: 0, n })));
  expect((await ask("POST /connectors/life/restart?includeTasks=true")).status).toBe(202);
  expect((await ask("PATCH /connectors/life/config", { until: 4 })).status).toBe(200);
  expect((await valuesOf("life", 6)).at(-1)).toEqual({ part: 0, n: 3 });
  expect((await ask("DELETE /connectors/life")).status).toBe(204);
  expect((await ask("GET /connectors/life")).json).toEqual({
    error_code: 404,
    message: "Connector life not found",
  });
});

test.concurrent("a misspelt initial_state starts no connector", async () => {
  const body = { name: "early", config: counter("early"), initialState: "STOPPED" };
  const { status, text } = await ask("POST /connectors", body);
  expect([status, text]).toEqual([400, expect.stringContaining("initial_state")]);
  expect((await ask("GET /connectors/early")).status).toBe(404);
});

test.concurrent("the command does not start what its file wants stopped", async () => {
  const file = join(files.path, "held.json");
  writeFileSync(file, JSON.stringify({ config: counter("held"), initial_state: "STOPPED" }));
  expect((await rivulet(`create held ${file}`)).err).toContain("initial_state");
  expect((await ask("GET /connectors/held")).status).toBe(404);
});

test.concurrent("all that is wrong with a configuration is told at once", async () => {
  const config = { name: "x", "connector.class": "counter", until: "many", transforms: "a" };
  const { json } = await ask("POST /connectors", { name: "x", config });
  expect(String(json["message"]).split("\n")).toEqual([
    "Connector configuration is invalid and contains the following 3 error(s):",
    "topic is required",
    'until must be a whole number, got "many"',
    "transforms.a.type is required",
  ]);
  const validated = await ask("PUT /connector-plugins/counter/config/validate", config);
  expect(validated.json).toMatchObject({ name: "counter", error_count: 3 });
  expect((await ask("PUT /connectors/x/config", { "connector.class": "Nope" })).text).toContain(
    "datagen",
  );
  expect((await ask("GET /connector-plugins/FileStreamSink/config")).text).toContain(
    "topics.regex",
  );
  const plugins = (await ask("GET /connector-plugins")).text;
  expect(plugins).toContain("FileStreamSourceConnector");
  expect(plugins).toContain("io.debezium.connector.mysql.MySqlConnector");
});

test.concurrent(
  "a password is sealed, never shown, and kept when its mask comes back",
  async () => {
    await put("pin", counter("pin", { pin: "s3cret-pin", trouble: "throw" }));
    const failed = await task("pin", ({ trace }) => trace !== null);
    expect(failed.trace).toStartWith("Error: Wrong pin ********");
    const metrics = async () => await (await fetch(`${broker.url}/metrics`)).text();
    expect(await metrics()).toContain('rivulet_connector_tasks_failing{connector="pin"} 1');
    const { json: shown } = await ask("GET /connectors/pin/config");
    expect(shown["pin"]).toBe("********");
    await put("pin", { ...shown, trouble: null });
    await valuesOf("pin", 3);
    expect(await metrics()).toContain('rivulet_connector_tasks_failing{connector="pin"} 0');
    expect((await rivulet("logs pin")).out).toMatch(/^20\S+Z  task 0 .* pin \*{8} of 10$/m);
    expect(JSON.stringify(await broker.read("__jobs"))).not.toContain("s3cret");
    await put("pin", counter("pin", { pin: "${file:db.properties:pin}" }));
    await eventually(
      () => rivulet("logs pin"),
      ({ out }) => out.includes("pin ******** of 9"),
    );
  },
);

test.concurrent("secrets and files are found only where the operator allows", async () => {
  symlinkSync(tmpRoot(), join(files.path, "way-out"));
  for (const pin of ["${env:PATH}", "${file:../x:y}", "${file:seal.key}", "${sealed:abcd}"])
    expect((await ask("PUT /connectors/thief/config", counter("t", { pin }))).status).toBe(400);
  const config = { "connector.class": "file-source", topic: "t", file: "way-out/x" };
  expect((await ask("POST /v1/connectors/preview", { config })).text).toContain("not below");
});

const tmpRoot = (): string => join(files.path, "..");

test.concurrent("a preview shows records behind their transforms, and writes nothing", async () => {
  const transform = "--set transforms=t --set transforms.t.type=times --set transforms.t.factor=10";
  const { out, err } = await rivulet(
    `preview --set connector.class=counter --set topic=seen --set until=99 --set untl=1 ${transform}`,
  );
  expect(err).toBe("These settings have no effect: untl");
  const records = out.trim().split("\n");
  expect(records).toHaveLength(10);
  expect(JSON.parse(records[2])).toEqual({ topic: "seen", key: "0", value: 20, headers: [] });
  expect((await ask("GET /v1/topics/seen")).status).toBe(404);
});

test.concurrent(
  "a preview warns of what the converters refuse, and registers no schema",
  async () => {
    const config = { "connector.class": "datagen", topic: "tried", "value.converter": "avro" };
    const warnings = async (more: object) =>
      (await ask("POST /v1/connectors/preview", { config: { ...config, ...more } })).json[
        "warnings"
      ];
    expect(await warnings({})).toEqual([]);
    expect(await warnings({ "value.converter.auto.register.schemas": "false" })).toEqual([
      expect.stringContaining("The registry answers 404"),
    ]);
    const renamed = { "transforms.t.type": "HoistField$Value", "transforms.t.field": "a b" };
    expect(await warnings({ transforms: "t", ...renamed })).toEqual([
      expect.stringContaining("A task could not write this to tried"),
    ]);
  },
);

test.concurrent("settings below a name that no list has are warned of", async () => {
  const listed = {
    transforms: "wrap",
    "transforms.wrap.type": "HoistField$Key",
    "transforms.wrap.field": "id",
    "topic.creation.groups": "big",
    "topic.creation.big.include": "big.*",
    "topic.creation.default.retention.ms": "-1",
  };
  const unlisted = {
    "transforms.mask.type": "MaskField$Value",
    "predicates.gone.type": "RecordIsTombstone",
    "topic.creation.kept.retention.ms": "-1",
  };
  const config = { "connector.class": "datagen", topic: "t", ...listed, ...unlisted };
  expect(JSON.parse((await ask("POST /v1/connectors/preview", { config })).text).warnings).toEqual([
    `These settings have no effect: ${Object.keys(unlisted).join(", ")}`,
  ]);
});

test.concurrent(
  "a preview shows decimals as the topic will have them, digit for digit",
  async () => {
    const prices = { "connector.class": "prices" };
    const shown = async (more: object) => {
      const config = { ...prices, ...more };
      return (await ask("POST /v1/connectors/preview", { config })).json["items"];
    };
    expect(await shown({})).toMatchObject([{ value: { short: "BOI=" } }]);
    const value = { short: 12.5, long: "0.12345678901234567891", float: 1e21 };
    for (const more of [
      { "value.converter.decimal.format": "numeric" },
      { "value.converter": "avro" },
    ])
      expect(await shown(more)).toMatchObject([{ value }]);
  },
);

test.concurrent("the command resume ends the back-off of a failed task", async () => {
  const logged = (words: string, count: number) =>
    eventually(
      async () => (await ask("GET /v1/connectors/waits/logs")).text,
      (text) => text.split(words).length > count,
    );
  await put("waits", counter("waits", { trouble: "throw" }));
  await logged("Next try in 2 s", 1);
  expect((await rivulet("resume waits")).code).toBe(0);
  await logged("Next try in 1 s", 2);
  await ask("DELETE /connectors/waits");
});

test.concurrent(
  "a poison record stops a sink, or becomes a dead letter that can be retried",
  async () => {
    await broker.send("poison", [...numbered(1, 13, 2), { value: "{no json" }, ...numbered(3)]);
    await put("poison", picky("poison", { refuses: 13 }));
    expect((await task("poison", ({ trace }) => trace !== null)).trace).toContain(
      "poison-0 at offset 1",
    );
    expect(await rivulet("status poison")).toMatchObject({
      out: expect.stringContaining("poison: sink picky"),
    });
    const tolerant = { "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "dead" };
    await put("poison", picky("poison", { refuses: 13, ...tolerant }));
    expect(await files.lines("poison", 3)).toEqual(["poison 1 0", "poison 2 0", "poison 3 0"]);
    const told = (await broker.read("dead")).map(({ value, headers }) => {
      const header = (name: string) => new Map(headers).get(`__connect.errors.${name}`);
      return [value, header("offset"), header("stage")];
    });
    expect(told).toEqual([
      ["{no json", "3", "VALUE_CONVERTER"],
      ['{"n":13}', "1", "TASK_PUT"],
    ]);

    const forged = { "connector.name": "poison", topic: "admins", partition: "0", offset: "0" };
    const headers = Object.entries(forged).map(
      ([name, one]) => [`__connect.errors.${name}`, one] as const,
    );
    await broker.send("dead", [{ value: { n: 66 }, headers }]);
    await put("poison", picky("poison", tolerant));
    expect((await rivulet("retry poison")).code).toBe(0);
    expect((await files.lines("poison", 4)).slice(3)).toEqual(["poison 13 0"]);
    expect((await broker.waitFor("dead", 4)).map(({ value }) => value)).toEqual([
      "{no json",
      '{"n":13}',
      '{"n":66}',
      "{no json",
    ]);
  },
);

test.concurrent(
  "a record that is too large for its topic stops a source, or is passed over",
  async () => {
    await ask("POST /v1/topics", { name: "small", configs: { "max.message.bytes": "200" } });
    writeFileSync(join(files.path, "small"), `one\n${"x".repeat(300)}\ntwo\n`);
    await put("small", { "connector.class": "file-source", topic: "small", file: "small" });
    const { trace } = await task("small", (now) => now.trace !== null);
    expect(trace).toContain("Raise max.message.bytes of the topic small");
    await ask("PATCH /connectors/small/config", { "errors.tolerance": "all" });
    expect(await valuesOf("small", 2)).toEqual(["one", "two"]);
  },
);

test.concurrent("a record with a wrong time, key or partition is passed over too", async () => {
  await ask("POST /v1/topics", { name: "spoilt", configs: { "cleanup.policy": "compact" } });
  await put(
    "spoilt",
    counter("spoilt", { until: 5, transforms: "s", "transforms.s.type": "spoils" }),
  );
  const { trace } = await task("spoilt", (now) => now.trace !== null);
  expect(trace).toMatch(/message\.timestamp\.after\.max\.ms.*errors\.tolerance=all/);
  await ask("PATCH /connectors/spoilt/config", { "errors.tolerance": "all" });
  expect(await valuesOf("spoilt", 2)).toEqual([0, 4].map((n) => ({ part: 0, n })));
});

test.concurrent("whoever stops or deletes a PostgreSQL connector hears of its slot", async () => {
  const config = {
    "connector.class": "postgres",
    "topic.prefix": "p",
    "slot.name": "kept",
    "database.hostname": "127.0.0.1",
    "database.user": "u",
    "database.dbname": "d",
  };
  await ask("POST /connectors", { name: "slot", config, initial_state: "STOPPED" });
  for (const verb of ["status", "stop", "delete"]) {
    const { out, err } = await rivulet(`${verb} slot`);
    expect(out + err).toContain("may be another connector's");
    expect(out + err).toContain("SELECT pg_drop_replication_slot('kept')");
  }
});

test.concurrent("the largest record has room for a dead letter's headers", async () => {
  await broker.send("huge", [{ value: "{".padEnd(1_048_400, "x") }]);
  const tolerant = { "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "huge-dead" };
  await put("huge", picky("huge", tolerant));
  expect((await broker.waitFor("huge-dead", 1, { timeoutMs: 45_000 }))[0].value).toHaveLength(
    1_048_400,
  );
});

test.concurrent(
  "records with the most headers, or with any time, become dead letters",
  async () => {
    await broker.createTopic("odd", {
      configs: { "message.timestamp.after.max.ms": `${2 ** 50}` },
    });
    const headers = Array.from({ length: 1_000 }, () => ["a", null] as const);
    await broker.send("odd", [
      { value: "{1", headers },
      { value: "{2", timestamp: 2 ** 45 },
    ]);
    await fetch(`${broker.url}/v1/topics/odd/partitions/0/records`, {
      method: "POST",
      headers: { "content-type": "application/vnd.rivulet.record-batch" },
      body: batchOf({ values: ["{3"], timestamp: -5 }).bytes.slice(),
    });
    const tolerant = { "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "odd-dead" };
    await put("odd", picky("odd", tolerant));
    const letters = await broker.waitFor("odd-dead", 3, { timeoutMs: 45_000 });
    expect(letters.map(({ value }) => value)).toEqual(["{1", "{2", "{3"]);
  },
);

test("compressed records become dead letters, and those too large for that leave a note", async () => {
  await broker.createTopic("packed");
  for (const value of ["x".repeat(2e6), "x".repeat(2 ** 24 - 100), "\0".repeat(8e6), "{"]) {
    const codecs = { from: "none", to: "gzip", decodedBytesMax: Infinity } as const;
    const sent = await fetch(`${broker.url}/v1/topics/packed/partitions/0/records`, {
      method: "POST",
      headers: { "content-type": "application/vnd.rivulet.record-batch" },
      body: recodeBatch(
        batchOf({ values: [value], timestamp: Date.now() }).bytes,
        codecs,
      ) as Uint8Array<ArrayBuffer>,
    });
    expect(sent.status, await sent.text()).toBe(200);
  }
  const tolerant = { "errors.tolerance": "all", "errors.deadletterqueue.topic.name": "unpacked" };
  await put("packed", picky("packed", tolerant));
  const [whole, note, , last] = await broker.waitFor("unpacked", 4, { timeoutMs: 45_000 });
  expect([whole.value?.length, note.value, last.value]).toEqual([2e6, null, "{"]);
  expect(note.headers).toContainEqual(["__connect.errors.offset", "1"]);
  expect(revived(note as never, "packed")).toBeNull();
});

const committedBy = async (name: string) =>
  (await ask(`GET /v1/groups/connect-${name}/offsets`)).json["items"];
const logged = (name: string, text: RegExp) =>
  eventually(
    () => ask(`GET /v1/connectors/${name}/logs`),
    (answer) => text.test(answer.text),
  );

test.concurrent.each([
  ["refused", { value: { n: 13 } }],
  ["unreadable", { value: "{no json" }],
])("a sink stops just before a record that is %s, however often it tries", async (name, poison) => {
  await broker.send(name, [...numbered(1, 2), poison, ...numbered(3)]);
  await put(name, picky(name, { refuses: 13 }));
  await logged(name, /at offset 2.*at offset 2/);
  expect(await files.lines(name, 0)).toEqual([`${name} 1 0`, `${name} 2 0`]);
  expect(await committedBy(name)).toMatchObject([{ offset: 2 }]);
  await ask(`DELETE /connectors/${name}`);
});

test.concurrent(
  "a sink that begins at the end keeps that place while its target is away",
  async () => {
    await broker.send("end", numbered(1));
    await put(
      "end",
      picky("end", { "consumer.override.auto.offset.reset": "latest", opens: false }),
    );
    await task("end", ({ trace }) => trace !== null);
    await broker.send("end", numbered(2));
    await put("end", picky("end", { "consumer.override.auto.offset.reset": "latest" }));
    await eventually(
      () => committedBy("end"),
      (items) => JSON.stringify(items).includes('"offset":2'),
    );
    expect(await files.lines("end", 0)).toEqual(["end 2 0"]);
  },
);

test.concurrent("a sink's offsets in a deleted topic do not count in a new one", async () => {
  writeFileSync(join(files.path, "anew.away"), "");
  await broker.send("anew", numbered(1, 2));
  await put("anew", picky("anew"));
  // By then a commit is due.
  await logged("anew", /Next try in 1600 ms/);
  await ask("DELETE /v1/topics/anew");
  await broker.send("anew", numbered(3, 4, 5));
  rmSync(join(files.path, "anew.away"));
  const lines = await eventually(
    () => files.lines("anew", 0),
    (all) => all.includes("anew 5 0"),
  );
  expect(lines).toEqual([1, 2, 3, 4, 5].map((n) => `anew ${n} 0`));
});

test.concurrent("a sink waits for its topic and its target, and can be rewound", async () => {
  writeFileSync(join(files.path, "late.away"), "");
  await put("late", picky("late"));
  await task("late", ({ warnings }) => warnings.includes("Waiting for a topic: late"));
  await broker.send("late", numbered(1, 2));
  await task("late", ({ warnings }) => String(warnings).includes("The target is away"));
  expect((await rivulet("status late")).out).toContain("running, with warnings");
  rmSync(join(files.path, "late.away"));
  await broker.waitForLag("connect-late", 0, { timeoutMs: 45_000 });
  await files.lines("late", 2);
  await ask("PUT /connectors/late/stop");
  const offsets = [
    { partition: { kafka_topic: "late", kafka_partition: 0 }, offset: { kafka_offset: 1 } },
  ];
  expect((await ask("PATCH /connectors/late/offsets", { offsets })).status).toBe(200);
  expect((await ask("GET /connectors/late/offsets")).json).toEqual({ offsets });
  await ask("PUT /connectors/late/resume");
  expect(await files.lines("late", 3)).toEqual([
    "late 1 0",
    "late 2 0",
    expect.stringMatching(/^late 2 [1-9]/),
  ]);
  await ask("PUT /connectors/late/stop");
  await ask("DELETE /connectors/late/offsets");
  expect((await ask("GET /connectors/late/offsets")).json).toEqual({ offsets: [] });
});

test.concurrent("a task that a sink no longer has cannot commit over a reset", async () => {
  await broker.send("fewer", numbered(1));
  const config = picky("fewer", { "tasks.max": 3 });
  await ask("POST /connectors", { name: "fewer", config, initial_state: "STOPPED" });
  const { json: fence } = await ask("POST /v1/transactions/fences/connector-fewer-2");
  await ask("DELETE /connectors/fewer");
  const fewer = { ...config, "tasks.max": 1 };
  await ask("POST /connectors", { name: "fewer", config: fewer, initial_state: "STOPPED" });
  await ask("DELETE /connectors/fewer/offsets");
  const offsets = {
    group: "connect-fewer",
    offsets: [{ topic: "fewer", partition: 0, offset: 1 }],
  };
  const late = await ask("POST /v1/transactions", { fence, offsets });
  expect(late.json).toMatchObject({ code: "producer_fenced" });
});

test.concurrent("Kafka's FileStream configurations copy a file that is rotated", async () => {
  const log = join(files.path, "in.log");
  writeFileSync(log, "one\r\ntwo\nthr");
  const properties = join(files.path, "source.properties");
  const strings = "value.converter=org.apache.kafka.connect.storage.StringConverter";
  writeFileSync(
    properties,
    `# old\nconnector.class=FileStreamSource\nfile = in.log\ntopic=lines\n${strings}\n`,
  );
  expect((await rivulet(`create in ${properties}`)).code).toBe(0);
  await rivulet(
    `create out --set connector.class=file-sink --set topics=lines --set file=out.log --set ${strings}`,
  );
  await files.lines("out.log", 2);
  appendFileSync(log, "ee\n");
  await files.lines("out.log", 3);
  renameSync(log, `${log}.1`);
  writeFileSync(log, "four, and longer than before\n");
  expect(await files.lines("out.log", 4)).toEqual([
    "one",
    "two",
    "three",
    "four, and longer than before",
  ]);
});

test.concurrent(
  "parts that change tasks are counted once, into a topic made as wanted",
  async () => {
    const config = counter("shared", {
      parts: 3,
      until: 150,
      "pause.ms": 20,
      "topic.creation.default.partitions": 2,
    });
    let seen = 0;
    for (const tasks of [3, 1, 2]) {
      await put("shared", { ...config, "tasks.max": tasks });
      seen = (await valuesOf("shared", Math.min(seen + 20, 450))).length;
    }
    const all = (await valuesOf("shared", 450)) as { part: number; n: number }[];
    for (const own of Map.groupBy(all, ({ part }) => part).values())
      expect(own.map(({ n }) => n)).toEqual(Array.from({ length: 150 }, (_, n) => n));
    expect((await ask("GET /v1/topics/shared")).json["partitions"]).toBe(2);
  },
);

test.concurrent("a source makes its deleted topics anew as they were", async () => {
  const log = join(files.path, "remade.log");
  writeFileSync(log, "one\n");
  const wanted = { topic: "remade", "topic.creation.default.retention.ms": -1 };
  await put("remade", { "connector.class": "file-source", file: "remade.log", ...wanted });
  await task("remade", ({ report }) => report["records"] === 1);
  const topics = Object.entries({
    remade: { "retention.ms": "-1" },
    "__connect_offsets.remade": { "cleanup.policy": "compact" },
  });
  for (const [topic] of topics) expect((await ask(`DELETE /v1/topics/${topic}`)).status).toBe(200);
  appendFileSync(log, "two\n");
  await task("remade", ({ report }) => report["records"] === 2);
  for (const [topic, configs] of topics)
    expect((await ask(`GET /v1/topics/${topic}`)).json).toMatchObject({ configs });
  expect(await broker.read("remade")).toHaveLength(1);
  await ask("DELETE /connectors/remade");
});

test.concurrent("datagen writes Avro through the node's own registry", async () => {
  const avro = "io.confluent.connect.avro.AvroConverter";
  await put("a b/c", {
    "connector.class": "datagen",
    topic: "avro",
    iterations: 2,
    "max.interval": 0,
    "value.converter": avro,
  });
  await put("avro", {
    "connector.class": "file-sink",
    topics: "avro",
    file: "avro",
    "value.converter": avro,
  });
  expect(JSON.parse((await files.lines("avro", 2))[1])).toMatchObject({ orderid: 1 });
});

test("settings and offsets keep the digits of a long", async () => {
  const [id, file] = ["9007199254740993", join(files.path, "long.json")];
  writeFileSync(file, JSON.stringify(counter("long", { id: 1 })).replace("1", id));
  await rivulet(`create long ${file}`);
  await rivulet("stop long");
  writeFileSync(file, JSON.stringify(at(1)).replace("1", id));
  await rivulet(`offsets long ${file}`);
  for (const part of ["config", "offsets"])
    expect((await ask(`GET /connectors/long/${part}`)).text).toContain(`"${id}"`);
});

test("who deletes a sink is told how to delete its group, which works", async () => {
  await broker.send("left", numbered(1));
  await put("left", picky("left"));
  await eventually(
    () => ask("GET /v1/groups/connect-left"),
    ({ status }) => status === 200,
  );
  expect((await rivulet("delete left")).err).toContain("rivulet groups delete connect-left");
  expect((await runLine(`groups delete connect-left --url ${broker.url}`)).code).toBe(0);
});
