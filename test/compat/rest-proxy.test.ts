import { afterAll, expect, spyOn, test } from "bun:test";
import { connect } from "node:net";
import * as fc from "fast-check";
import { JsonObjects } from "../../edge/server/compat/rest-proxy/v3/json-objects.ts";
import { RecordWriter } from "../../edge/server/compat/rest-proxy/v3/record-writer.ts";
import { RouteContext } from "../../edge/server/route-context.ts";
import { Topic } from "../../src/broker/topics.ts";
import { startBroker } from "../../src/testing/index.ts";
import { proxyAt, typeOf, type Told } from "./rest.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const { ask, instance, produce } = proxyAt(() => [broker.url]);
const clusters = await ask<{ data: { cluster_id: string }[] }>("GET /kafka/v3/clusters");
const v3 = `/v3/clusters/${clusters.body.data[0].cluster_id}`;
const codeOf = async (asked: Promise<Told<Record<string, unknown>>>) =>
  (await asked).body["error_code"];

async function fetches() {
  const metrics = await (await fetch(`${broker.url}/metrics`)).text();
  return Number(/^rivulet_fetch_requests_total\S* (\d+)/m.exec(metrics)![1]);
}

async function reader(topic: string, config: object = {}) {
  const made = await instance(`of-${topic}`, config);
  await made.ask("POST /assignments", { partitions: [{ topic, partition: 0 }] });
  return made;
}

test("JSON is stored without spaces, and digit for digit", async () => {
  const body = '{"records":[{"key": {"a": "b c"}, "value": [12345678901234567890, 1.50]}]}';
  await ask("POST /topics/digits", body, typeOf("json"));
  const [{ key, value }] = await (await reader("digits", { format: "binary" })).records();
  expect([atob(key as string), atob(value as string)]).toEqual([
    '{"a":"b c"}',
    "[12345678901234567890,1.50]",
  ]);
});

test("JSON under the type of binary records is told which type to name", async () => {
  const body = { records: [{ value: { page: "/" } }] };
  const told = await ask("POST /topics/untyped", body, "application/json");
  expect(told.body).toMatchObject({ message: expect.stringContaining(typeOf("json")) });
});

test.each(["json", "jsonschema"])(
  "a %s key has the same bytes in v2 and v3, however it was spelled",
  async (format) => {
    const spellings = [
      ['"Jos\\u00e9\\/\\u0026\\uD83D\\ude00"', '"José/&😀"'],
      [
        '{ "\\u0062": [1.50, "\\\\", "\\u0022 \\""], "1": "" }',
        '{"b":[1.50,"\\\\","\\" \\""],"1":""}',
      ],
      ['["\\\\u0041", "\\u000a\\uD800"]', '["\\\\u0041","\\n\\uD800"]'],
    ];
    const topic = `keys-${format}`;
    const [type, idBytes] = format === "json" ? ['"JSON"', 0] : ['"JSONSCHEMA","schema":"{}"', 5];
    for (const [key] of spellings) {
      await ask(
        `POST /topics/${topic}`,
        `{"key_schema":"{}","records":[{"key":${key}}]}`,
        typeOf(format),
      );
      await ask(`POST ${v3}/topics/${topic}/records`, `{"key":{"type":${type},"data":${key}}}`);
    }
    const records = await (await reader(topic, { format: "binary" })).records();
    expect(
      records.map(({ key }) => Buffer.from(key as string, "base64").toString("utf8", idBytes)),
    ).toEqual(spellings.flatMap(([, stored]) => [stored, stored]));
  },
  30_000,
);

test("a request becomes as many batches as it takes, and a record that is too large fails alone", async () => {
  await broker.createTopic("small", { configs: { "max.message.bytes": 200 } });
  const { body } = await produce("small", ...[90, 90, 300, 90].map((n) => "x".repeat(n)));
  expect(body["offsets"]).toMatchObject([
    { offset: 0 },
    { offset: 1 },
    { offset: null, error_code: 50002 },
    { offset: 2 },
  ]);
});

test.each([
  ["avro", '{"type":"record","name":"A","fields":[{"name":"n","type":"int"}]}'],
  ["protobuf", 'syntax = "proto3"; message A { int32 n = 1; }'],
  ["jsonschema", '{"type":"object","properties":{"n":{"type":"integer"}}}'],
])(
  "%s goes through the registry both ways, and a request with a misfit writes nothing",
  async (format, value_schema) => {
    const write = (...values: unknown[]) => {
      const records = values.map((n) => ({ value: { n } }));
      return ask(`POST /topics/${format}`, { value_schema, records }, typeOf(format));
    };
    expect(await codeOf(write(1, "x"))).toBe(42203);
    expect((await write(2)).body["value_schema_id"]).toBeNumber();
    expect(await (await reader(format, { format })).values()).toEqual([{ n: 2 }]);
  },
  30_000,
);

test("a decimal of Avro is the string of its bytes, also where those look like digits", async () => {
  const price = { type: "bytes", logicalType: "decimal", precision: 9, scale: 2 };
  const schema = { type: "record", name: "P", fields: [{ name: "price", type: price }] };
  const records = ["\u0007[Í\u0016", "1", 0.5].map((one) => ({ value: { price: one } }));
  const value_schema = JSON.stringify(schema);
  await ask("POST /topics/prices", { value_schema, records }, typeOf("avro"));
  expect(await (await reader("prices", { format: "avro" })).values()).toEqual(
    ["\u0007[Í\u0016", "1", "2"].map((one) => ({ price: one })),
  );
  const own = await fetch(`${broker.url}/v1/topics/prices/records?from=earliest&decode=true`);
  expect(await own.text()).toMatch(/"price":1234567\.90.*"price":0\.49.*"price":0\.50/);
}, 30_000);

const strings = { type: "map", values: "string" };

test.each<[string, unknown[], object, unknown]>([
  ["string", ["string", strings], { string: "a" }, "a"],
  ["empty", ["null", { type: "map", values: strings }], { map: {} }, {}],
  ["named", ["string", strings], { map: { string: "a" } }, { string: "a" }],
  ["plain", ["null", strings], { map: "a" }, { map: "a" }],
])(
  "a union of Avro is taken as in Avro's own JSON if it can be: %s",
  async (name, union, value, read) => {
    const body = { value_schema: JSON.stringify(union), records: [{ value }] };
    await ask(`POST /topics/union-${name}`, body, typeOf("avro"));
    expect(await (await reader(`union-${name}`, { format: "avro" })).values()).toEqual([read]);
  },
  30_000,
);

test("an answer has more records than are decoded at a time", async () => {
  const records = Array.from({ length: 700 }, (_, value) => ({ value }));
  await ask("POST /topics/many", { value_schema: '"int"', records }, typeOf("avro"));
  expect(await (await reader("many", { format: "avro" })).values()).toHaveLength(700);
}, 30_000);

test("a record that is not of the format is told behind those before it, and can be passed", async () => {
  await broker.send("mixed", [{ value: "1" }, { value: "not JSON" }, { value: "3" }]);
  const mixed = await reader("mixed");
  expect(await mixed.values()).toEqual([1]);
  expect((await mixed.ask("GET /records")).body["message"]).toContain("offset 1 of mixed-0");
  await mixed.ask("POST /positions", { offsets: [{ topic: "mixed", partition: 0, offset: 2 }] });
  expect(await mixed.values()).toEqual([3]);
});

test("an instance seeks by time and to both ends, and is reset where the log is not", async () => {
  await broker.send(
    "times",
    [1, 2, 3].map((n) => ({ value: `${n}`, timestamp: Date.now() - 9_000 + n * 1_000 })),
  );
  const times = await reader("times");
  const place = { topic: "times", partition: 0 };
  const [, second] = (await times.records()) as unknown as { timestamp: number }[];
  const timestamp = new Date(second.timestamp).toISOString();
  await times.ask("POST /positions", { timestamps: [{ ...place, timestamp }] });
  expect(await times.values()).toEqual([2, 3]);
  await times.ask("POST /positions/beginning", { partitions: [place] });
  expect(await times.values("max_bytes=1")).toEqual([1]);
  await times.ask("POST /positions/end", {});
  expect(await times.values("timeout=0")).toEqual([]);
  await times.ask("POST /positions", { offsets: [{ ...place, offset: 99 }] });
  expect(await times.values()).toEqual([1, 2, 3]);
});

test("an instance with fetch.min.bytes=0 does not fetch again and again while it waits", async () => {
  await produce("eager", 1);
  const eager = await reader("eager", { "fetch.min.bytes": 0 });
  expect(await eager.values()).toEqual([1]);
  const before = await fetches();
  expect(await eager.values("timeout=300")).toEqual([]);
  expect((await fetches()) - before).toBeLessThan(30);
});

test("a commit names the last record that is done, or nothing for all that was read", async () => {
  await produce("commits", 1, 2, 3);
  const own = await instance("commits", { "auto.commit.enable": "false" });
  const committed = async () => (await own.ask("GET /offsets")).body["offsets"];
  await own.ask("POST /subscription", { topic_pattern: "commit." });
  expect(await own.values()).toEqual([1, 2, 3]);
  expect((await own.ask("GET /subscription")).body).toEqual({ topics: ["commits"] });
  expect(await committed()).toMatchObject([{ offset: 0 }]);
  const offsets = [{ topic: "commits", partition: 0, offset: 0, metadata: "m" }];
  await own.ask("POST /offsets", { offsets });
  expect(await committed()).toMatchObject([{ offset: 1, metadata: "m" }]);
  await own.ask("POST /offsets");
  expect(await committed()).toMatchObject([{ offset: 3 }]);
  const summary = await ask(`GET ${v3}/consumer-groups/commits/lag-summary`);
  expect(summary.body).toMatchObject({ total_lag: 0, max_lag_topic_name: "commits" });
}, 30_000);

test("a lag is refused, and not 0, while the partition's leader does not tell its end", async () => {
  await broker.send("untold", { value: "waits" });
  const own = await instance("untold");
  await own.ask("POST /offsets", { offsets: [{ topic: "untold", partition: 0, offset: 0 }] });
  const empty = { logStartOffset: 0, highWatermark: 0, bytes: 0, inSyncReplicas: [] };
  const untold = { partition: 0, leader: null, leaderEpoch: 0, replicas: [1], ...empty };
  using _ = spyOn(Topic.prototype, "describePartitions").mockReturnValue([untold]);
  for (const path of ["lags", "lags/untold/partitions/0", "lag-summary"])
    expect((await ask(`GET ${v3}/consumer-groups/untold/${path}`)).status).toBe(503);
});

test.each([
  ["empty", { offsets: [] }, 200],
  ["misnamed", { partitions: [{ topic: "misnamed", partition: 0, offset: 0 }] }, 422],
])("a commit whose list is %s commits nothing", async (topic, body, status) => {
  await produce(topic, 1, 2, 3);
  const own = await reader(topic, { "auto.commit.enable": false });
  await own.values();
  const told = await own.ask("POST /offsets", body);
  expect((await own.ask("GET /offsets")).body).toEqual({ offsets: [] });
  expect(told.status).toBe(status);
  await own.ask("POST /offsets", {});
  expect((await own.ask("GET /offsets")).body).toMatchObject({ offsets: [{ offset: 3 }] });
});

test("auto commit is also turned off by Kafka's name for it", async () => {
  await produce("manual", 1);
  const own = await reader("manual", { "enable.auto.commit": "false" });
  expect(await own.values()).toEqual([1]);
  expect((await own.ask("GET /offsets")).body).toEqual({ offsets: [] });
});

test.each(["positions/end", "positions", "assignments", "subscription"])(
  "POST /%s with an unknown field changes nothing",
  async (path) => {
    const topic = path.replace("/", "-");
    await produce(topic, 1);
    const own = await reader(topic);
    expect(await codeOf(own.ask(`POST /${path}`, { topic, partition: 0 }))).toBe(422);
    expect(await own.values()).toEqual([1]);
  },
);

test("an assigned partition that its topic's successor lacks holds up no other", async () => {
  await ask(`POST ${v3}/topics`, { topic_name: "shrunk", partitions_count: 2 });
  const own = await instance("shrunk");
  const partitions = [0, 1].map((partition) => ({ topic: "shrunk", partition }));
  await own.ask("POST /assignments", { partitions });
  await ask(`DELETE ${v3}/topics/shrunk`);
  await produce("shrunk", 1);
  expect(await own.records()).toMatchObject([{ value: 1 }]);
});

test.each([true, false])("auto commit %p: positions that move without records", async (isOn) => {
  const topic = `sought-${isOn}`;
  await produce(topic, 1, 2, 3);
  const own = await reader(topic, { "auto.offset.reset": "latest", "auto.commit.enable": isOn });
  async function expectCommitted(offset: number) {
    expect(await own.values("timeout=0")).toEqual([]);
    expect((await own.ask("GET /offsets")).body["offsets"]).toMatchObject(isOn ? [{ offset }] : []);
  }
  await expectCommitted(3);
  await produce(topic, 4);
  await own.ask("POST /positions/end", {});
  await expectCommitted(4);
  await produce(topic, 5);
  await own.ask("POST /positions", { offsets: [{ topic, partition: 0, offset: 99 }] });
  await expectCommitted(5);
});

test("a member with auto.offset.reset=none seeks where its group has no offset", async () => {
  await produce("unset", 1, 2);
  const place = { topic: "unset", partition: 0 };
  const own = await instance("unset", { "auto.offset.reset": "none", "auto.commit.enable": false });
  await own.ask("POST /subscription", { topics: ["unset"] });
  expect(await codeOf(own.ask("GET /records"))).toBe(409);
  expect((await own.ask("GET /assignments")).body).toEqual({ partitions: [place] });
  await own.ask("POST /positions", { offsets: [{ ...place, offset: 1 }] });
  expect(await own.values()).toEqual([2]);
});

test.each([".", "..", "\uD800"])("no instance is named %j, which no URL can say", async (name) => {
  expect(await codeOf(ask("POST /consumers/dots", { name }))).toBe(42204);
});

test("a node without peers names its Kafka address", async () => {
  const { host, port } = (await ask<{ host: string; port: number }>(`GET ${v3}/brokers/1`)).body;
  expect(`${host}:${port}`).toBe(broker.kafka);
});

test("validate_only adds no partitions", async () => {
  await broker.createTopic("tried");
  const told = await ask(`PATCH ${v3}/topics/tried`, { partitions_count: 2, validate_only: true });
  expect(told.status).toBe(200);
  expect((await ask(`GET ${v3}/topics/tried`)).body).toMatchObject({ partitions_count: 1 });
});

test.each([
  ["POST", "", { topic_name: "misspelt-too" }],
  ["PATCH", "/misspelt", { partitions_count: 2 }],
  ["POST", "/misspelt/configs:alter", { data: [{ name: "retention.ms", value: "1" }] }],
  ["PUT", "/misspelt/configs/retention.ms", { value: "1" }],
])("%s topics%s with a misspelt validate_only is refused", async (method, path, body) => {
  await ask(`POST ${v3}/topics`, { topic_name: "misspelt" });
  const told = await ask(`${method} ${v3}/topics${path}`, { ...body, validateOnly: true });
  expect(told).toMatchObject({
    status: 422,
    body: { message: "Unrecognized field: validateOnly" },
  });
});

test("a write to a partition that no topic can have creates none", async () => {
  const records = [{ value: "eA==", partition: -1 }];
  for (const path of ["", "/partitions/first", "/partitions/-1"])
    expect(await codeOf(ask(`POST /topics/unmade${path}`, { records }))).toBe(40401);
});

test("what cannot be done has Confluent's code", async () => {
  await broker.createTopic("codes");
  const own = await instance("codes", { name: "one" });
  const partitions = [{ topic: "codes", partition: 0 }];
  expect(await codeOf(own.ask("GET /records"))).toBe(40903);
  await own.ask("POST /subscription", { topics: ["codes"] });
  const codes = await Promise.all(
    [
      ask("GET /topics/none"),
      ask("GET /topics/codes/partitions/7"),
      ask("GET /consumers/codes/instances/other/records"),
      ask("POST /consumers/codes", { name: "one" }),
      ask("POST /consumers/codes", { format: "xml" }),
      own.ask("POST /assignments", { partitions }),
      own.ask("POST /subscription", { topics: ["codes"], topic_pattern: "a" }),
      own.ask("POST /subscription", { topic_pattern: "(" }),
      own.ask("POST /positions/end", { partitions }),
      ask(`GET ${v3}/topics/none`),
      ask(`POST ${v3}/topics`, { topic_name: "codes" }),
      ask("GET /v3/clusters/other/topics"),
    ].map(codeOf),
  );
  expect(codes).toEqual([
    40401, 40402, 40403, 40902, 42204, 40903, 40903, 422, 40903, 40403, 40002, 404,
  ]);
});

test("v3 reports each record of a stream while the stream is open, and goes on behind a bad one", async () => {
  const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
  const writer = writable.getWriter();
  const send = (text: string) => void writer.write(new TextEncoder().encode(text));
  send('{"value":{"type":"STRING","data":"}\\""}}{"value":{"type":"BI');
  const response = await fetch(`${broker.url}/compat/rest-proxy${v3}/topics/flow/records`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: readable,
  });
  const reports = response.body!.pipeThrough(new TextDecoderStream()).values();
  const first = JSON.parse((await reports.next()).value!) as unknown;
  expect(first).toMatchObject({ error_code: 200, offset: 0, value: { type: "STRING", size: 2 } });
  send('NARY","data":"?"}}\n{"valeu":1}{"headers":[{"name":"a","valeu":"eA=="}]}');
  send('{"key":{"type":"JSON","data":[1]}} [');
  void writer.close();
  const rest = (await Array.fromAsync(reports)).join("").trim().split("\r\n");
  expect(rest.map((line) => JSON.parse(line) as unknown)).toMatchObject([
    { error_code: 400 },
    { error_code: 422 },
    { error_code: 422 },
    { error_code: 200, offset: 1 },
    { error_code: 400, message: "A record must be a JSON object" },
  ]);
});

test("v3 takes a stream that came through a proxy as a whole: one that breaks off gets no reports", async () => {
  await ask(`POST ${v3}/topics`, { topic_name: "proxied" });
  const { hostname, port } = new URL(broker.url);
  const record = '{"value":{"type":"STRING","data":"a"}}';
  const socket = connect(Number(port), hostname).end(
    `POST /compat/rest-proxy${v3}/topics/proxied/records HTTP/1.1\r\nHost: node\r\nX-Forwarded-For: 192.0.2.1\r\n` +
      `Content-Type: application/json\r\nContent-Length: ${2 * record.length}\r\n\r\n${record}`,
  );
  expect((await Array.fromAsync(socket)).join("")).toStartWith("HTTP/1.1 400");
});

const writeBatch = (...values: object[]) => {
  const entries = values.map((value, at) => ({ id: `e${at}`, value: { ...value, data: {} } }));
  type Batch = { successes: { value: { schema_id: number } }[]; failures: unknown[] };
  return ask<Batch>(`POST ${v3}/topics/named/records:batch`, { entries });
};

test("v3 finds a schema by its text, its id, its version, or as the latest", async () => {
  const schema = '{"type":"record","name":"B","namespace":"shop","fields":[]}';
  const byName = { subject_name_strategy: "RECORD_NAME" };
  const { value } = (await writeBatch({ type: "AVRO", schema, ...byName })).body.successes[0];
  expect(value).toMatchObject({ type: "AVRO", subject: "shop.B", schema_version: 1, size: 5 });
  const subject = "shop.B";
  const { schema_id } = value;
  const { body } = await writeBatch(
    { schema_id, ...byName },
    { subject, schema_version: 1 },
    { subject },
    { schema_id },
  );
  expect(body.successes).toMatchObject([{ value }, { value }, { value }]);
  expect(body.failures).toMatchObject([{ id: "e3", error_code: 42205 }]);
}, 30_000);

test("v3 does not remember a schema by its text, which a stream would hold for its life", async () => {
  const schema = '{"type":"record","name":"P","fields":[]}'.padEnd(50_000);
  using set = spyOn(Map.prototype, "set");
  const { body } = await writeBatch({ type: "AVRO", schema, subject: "padded" });
  const keys = set.mock.calls.map(([key]) => (typeof key === "string" ? key.length : 0));
  expect([body.successes.length, keys.filter((chars) => chars > 50_000)]).toEqual([1, []]);
}, 30_000);

test("objects are found wherever their bytes are cut", () => {
  const objects = fc.array(fc.dictionary(fc.string(), fc.jsonValue({ maxDepth: 2 })));
  fc.assert(
    fc.property(objects, fc.integer({ min: 1, max: 40 }), (values, step) => {
      const texts = values.map((value) => JSON.stringify(value));
      const [bytes, finder] = [Buffer.from(texts.join(step % 2 ? "" : "\n")), new JsonObjects(1e6)];
      const found = [];
      for (let at = 0; at < bytes.length; at += step)
        found.push(...finder.take(bytes.subarray(at, at + step)));
      expect(found.map((one) => Buffer.from(one).toString())).toEqual(texts);
    }),
  );
});

const withHeaders = (count: number, header: unknown = { name: "", value: "" }) => ({
  headers: Array<unknown>(count).fill(header),
});

async function reportsOf(topic: string, records: readonly object[]) {
  const response = await fetch(`${broker.url}/compat/rest-proxy${v3}/topics/${topic}/records`, {
    method: "POST",
    headers: { "content-type": "application/json", "content-encoding": "gzip" },
    body: Bun.gzipSync(records.map((record) => JSON.stringify(record)).join("")),
  });
  const lines = (await response.text()).trim().split("\r\n");
  return lines.map((line) => JSON.parse(line) as { offset?: number });
}

test("v3 reads no more of a record than the most headers take", async () => {
  const records = [withHeaders(1_001, 0), withHeaders(10_000, 0), withHeaders(1_000)];
  expect(await reportsOf("headers", records)).toMatchObject([
    { error_code: 400, message: expect.stringContaining("may have 1000 items") },
    { error_code: 400, message: expect.stringContaining("may have 5000 values") },
    { error_code: 200 },
  ]);
});

test("v3 works on a stream that came as a whole in parts", async () => {
  using write = spyOn(RecordWriter.prototype, "write");
  const records = Array.from({ length: 30 }, () => withHeaders(1_000));
  const reports = await reportsOf("parts", records);
  expect(reports.map(({ offset }) => offset)).toEqual([...records.keys()]);
  expect(write.mock.calls.map(([sent]) => sent.length)).toEqual([12, 12, 6]);
});

test("v3 looks for a schema's name in a step each, and in none that is too long to register", async () => {
  const byName = { type: "AVRO", subject_name_strategy: "RECORD_NAME" };
  using step = spyOn(RouteContext.prototype, "step");
  await writeBatch(...Array.from({ length: 20 }, () => ({ ...byName, schema: "{}" })));
  expect(step.mock.calls.length).toBeGreaterThanOrEqual(20);
  const { body } = await writeBatch({ ...byName, schema: "{}".padEnd(2_000_001) });
  expect(body.failures).toMatchObject([{ message: expect.stringContaining("may have 2000000") }]);
});

test("a refusal has the words that programs look for instead of its code", async () => {
  await instance("words", { name: "one" });
  const exists =
    "Consumer with specified consumer ID already exists in the specified consumer group";
  for (const [request, body, words] of [
    [`DELETE ${v3}/topics/none`, undefined, "This server does not host this topic"],
    ["POST /consumers/words", { name: "one" }, exists],
  ] as const)
    expect((await ask(request, body)).body["message"]).toContain(words);
});

test("a commit of the largest offset is out of range like any other behind the end", async () => {
  await produce("far", "a");
  const made = await reader("far");
  const offsets = [{ topic: "far", partition: 0, offset: Number.MAX_SAFE_INTEGER }];
  await made.ask("POST /offsets", { offsets });
  expect(await made.values()).toEqual(["a"]);
});

test("a time that is a number is in seconds, as at Confluent, unless it can only be ms", async () => {
  const seconds = Math.floor(Date.now() / 1_000) - 9;
  const sent = [seconds, `${seconds + 1}`, seconds + 2.25, (seconds + 3) * 1_000];
  const entries = sent.map((timestamp, id) => ({
    id,
    timestamp,
    value: { type: "JSON", data: id },
  }));
  await ask(`POST ${v3}/topics/seconds/records:batch`, { entries });
  const times = await reader("seconds");
  expect(await times.records()).toMatchObject(
    [0, 1, 2.25, 3].map((later) => ({ timestamp: (seconds + later) * 1_000 })),
  );
  const timestamps = [{ topic: "seconds", partition: 0, timestamp: seconds + 2 }];
  await times.ask("POST /positions", { timestamps });
  expect(await times.values()).toEqual([2, 3]);
});

test.each([{ replication_factor: 1 }, { configs: [{ name: "retention.ms", value: "-1" }] }])(
  "PATCH of a topic refuses what it would not change: %j",
  async (more) => {
    await ask(`POST ${v3}/topics`, { topic_name: "patched" });
    const told = await ask(`PATCH ${v3}/topics/patched`, { partitions_count: 2, ...more });
    expect(told.status).toBe(422);
  },
);
