// ksqlDB's own REST cases (pull queries, push queries, INSERT VALUES) against a node, through /compat/ksql.
//
//   bun test/sql/rest-cases.ts [FOLDER] [--only TEXT]
//
// FOLDER as for qtt.ts. Compared: the kind of each entity, each query's schema, rows and last message, the records written,
// and the status of a refusal; not its words, nor the ids of queries. A pull query's rows may come in any order, and it is asked
// until the table has caught up. Exits with 1 below 95% of the positive cases. Refusals are only counted: most are of
// SELECTs that ksqlDB cannot run and Rivulet can.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { connect } from "../../edge/client/client.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { registryOf } from "../../src/streams/runtime/registry-calls.ts";
import { startBroker } from "../../src/testing/index.ts";
import { eventually } from "../connect/rest.ts";
import { casesIn, parseJson, type Case, type Json } from "./qtt/cases.ts";
import { checkOutputs, inputsOf, matches } from "./qtt/judge.ts";

type Message = {
  readonly header?: { readonly schema?: string };
  readonly row?: Json;
  readonly finalMessage?: string;
};

interface RestCase extends Case {
  readonly responses?: readonly {
    readonly admin?: { readonly "@type"?: string };
    readonly query?: readonly Message[];
  }[];
  readonly expectedError?: { readonly message?: string; readonly status?: Json };
  readonly inputConditions?: { readonly waitForActivePushQuery?: boolean };
}

class Refused extends Error {}

const isQuery = (text: string): boolean => /^\s*SELECT/i.test(text);
const queryMsMax = 15_000;

/** Throws what differs, or Refused. */
async function run(test: RestCase, url: string): Promise<void> {
  const client = connect(url);
  const streamsProperties = {
    "auto.offset.reset": "earliest",
    "cache.max.bytes.buffering": 0,
    ...test.properties,
  };
  const post = async (path: string, ksql: string): Promise<Response> => {
    const body = JSON.stringify({ ksql, streamsProperties });
    const answer = await fetch(`${url}/compat/ksql${path}`, {
      method: "POST",
      body,
      signal: AbortSignal.timeout(queryMsMax),
    });
    if (answer.ok) return answer;
    throw new (answer.status < 500 ? Refused : Error)(await answer.text());
  };
  const [queries, others] = [true, false].map((wanted) =>
    test.statements.filter((text) => isQuery(text) === wanted),
  );
  await createTopics(test, url);
  const entities =
    others.length === 0
      ? []
      : ((await (await post("/ksql", others.join("\n"))).json()) as { "@type": string }[]);
  const kinds = (test.responses ?? []).flatMap(({ admin }) => admin?.["@type"] ?? []);
  for (const [at, { "@type": kind }] of entities.entries())
    if (kind !== (kinds[at] ?? kind))
      throw new Error(`Entity ${at}: wanted ${kinds[at]}, found ${kind}`);
  // It knows the sources' formats, to write and read the cases' records by.
  const shadow = Object.assign(new Sandbox({ anyTopic: { partitions: 1 } }), {
    registry: registryOf(client, new AbortController().signal),
  });
  for (const text of others) if (/^\s*CREATE/i.test(text)) await shadow.run(text);
  const writeInputs = async (): Promise<void> => {
    for (const { topic, ...record } of await inputsOf(test, shadow))
      await client.send(topic, record);
  };
  const isLate = test.inputConditions?.waitForActivePushQuery === true;
  if (!isLate) await writeInputs();
  const responses = (test.responses ?? []).flatMap(({ query }) =>
    query === undefined ? [] : [query],
  );
  for (const [at, text] of queries.entries()) {
    const isPush = /\bEMIT\b/i.test(text);
    const differenceNow = async (): Promise<string | null> => {
      const answer = await post("/query", text);
      if (isLate && at === 0) await writeInputs();
      return differenceOf(parseJson(await answer.text()) as Message[], {
        wanted: responses.at(at),
        isPush,
      });
    };
    await eventually(differenceNow, (difference) => difference === null, isPush ? 0 : 3_000);
  }
  for (const topic of new Set(test.outputs?.map((output) => output.topic))) {
    const { records } = await client.read(topic, { waitMs: 2_000 });
    const bytes = records.map(({ key, value, timestamp }) => ({
      topic,
      key: typeof key === "string" ? Buffer.from(key) : key,
      value,
      timestamp,
    }));
    await shadow.write(bytes);
  }
  await checkOutputs(test, shadow);
}

/** Those that the case lists, and those of its sources that do not say how to make them. */
async function createTopics(test: RestCase, url: string): Promise<void> {
  const { admin } = connect(url);
  const topics = new Map(
    (test.topics ?? []).map(({ name, partitions }) => [name, Number(partitions ?? 1)]),
  );
  for (const text of test.statements) {
    const name = /kafka_topic\s*=\s*'([^']+)'/i.exec(text)?.[1];
    if (name !== undefined && !topics.has(name) && !/\b(?:SELECT|PARTITIONS)\b/i.test(text))
      topics.set(name, 1);
  }
  for (const [name, partitions] of topics)
    await admin.createTopic(name, { partitions, configs: { "retention.ms": -1 } });
  for (const topic of test.topics ?? [])
    for (const part of ["key", "value"] as const) {
      const schema = topic[`${part}Schema`];
      if (!schema) continue;
      const others = topic[`${part}SchemaReferences`] ?? [];
      for (const [at, other] of others.entries())
        await register(url, { ...other, id: 1_000 + at, references: [] });
      const references = others.map(({ name }) => ({ name, subject: name, version: 1 }));
      const [format = "AVRO", id] = [topic[`${part}Format`], topic[`${part}SchemaId`]];
      await register(url, {
        name: `${topic.name}-${part}`,
        format,
        schema,
        references,
        id: id && Number(id),
      });
    }
}

async function register(
  url: string,
  what: { name: string; format: string; schema: Json; references: object[]; id?: number },
) {
  const { name, format, schema, references, id } = what;
  const put = (path: string, method: string, body: object) =>
    fetch(`${url}/compat/registry${path}`, {
      method,
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    });
  const schemaType = format.replace("JSON_SR", "JSON");
  if (id !== undefined) await put(`/mode/${name}`, "PUT", { mode: "IMPORT" });
  await put(`/subjects/${name}/versions`, "POST", {
    schemaType,
    schema: format === "PROTOBUF" ? schema : JSON.stringify(schema),
    references,
    id,
  });
  await put(`/mode/${name}`, "PUT", { mode: "READWRITE" });
}

function differenceOf(
  found: readonly Message[],
  { wanted, isPush }: { wanted: readonly Message[] | undefined; isPush: boolean },
): string | null {
  if (wanted === undefined) return null;
  const left = [...found];
  for (const message of wanted) {
    const fits = (other: Message): boolean =>
      message.header === undefined
        ? matches(message, other, undefined)
        : other.header !== undefined &&
          (message.header.schema ?? other.header.schema) === other.header.schema;
    const at = isPush ? (left.length > 0 && fits(left[0]) ? 0 : -1) : left.findIndex(fits);
    if (at < 0) return `wanted ${JSON.stringify(message)}, found ${JSON.stringify(left)}`;
    left.splice(at, 1);
  }
  return left.length === 0 ? null : `not wanted: ${JSON.stringify(left)}`;
}

const { values: flags, positionals } = parseArgs({
  allowPositionals: true,
  options: { only: { type: "string" } },
});
const folder =
  positionals[0] ??
  process.env.RIVULET_QTT ??
  join(import.meta.dirname, "../../../shared/data/ksql-cases");
if (!existsSync(folder)) {
  console.log(`Skipped: there is no folder ${folder}. Name one with ksqlDB's REST cases.`);
  process.exit(0);
}

const tally = { positive: [0, 0], refusal: [0, 0] };
for (const test of casesIn(folder, "rest") as RestCase[]) {
  const title = `${test.file}: ${test.name}`;
  if (!title.includes(flags.only ?? "")) continue;
  // The cases' records are from 1970.
  await using broker = await startBroker({ settings: { "log.retention.ms": "-1" } });
  const thrown = await run(test, broker.url).then(
    () => null,
    (error: Error) => error,
  );
  const { expectedError } = test;
  const passed = expectedError === undefined ? thrown === null : thrown instanceof Refused;
  const counts = tally[expectedError === undefined ? "positive" : "refusal"];
  [counts[0], counts[1]] = [counts[0] + Number(passed), counts[1] + 1];
  const reason = thrown?.message ?? `accepted, where ksqlDB says: ${expectedError?.message}`;
  if (!passed)
    console.log(
      `${title}\n    ${reason.replaceAll(/\s+/g, " ").replaceAll('\\"', '"').slice(0, 400)}`,
    );
}
console.log(
  `${tally.positive.join(" of ")} positive cases, ${tally.refusal.join(" of ")} refusals`,
);
process.exit(tally.positive[0] >= 0.95 * tally.positive[1] ? 0 : 1);
