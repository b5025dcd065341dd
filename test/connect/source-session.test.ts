// The task of a source, in this process.

import { expect, spyOn, test } from "bun:test";
import { connect, type Client } from "../../edge/client/client.ts";
import { fileSource } from "../../src/connect/connectors/file.ts";
import type { SourceBatch } from "../../src/connect/plugin.ts";
import { run } from "../../src/connect/runtime/connector-job.ts";
import { StoredOffsets } from "../../src/connect/runtime/offsets.ts";
import { findTopic } from "../../src/jobs/client-errors.ts";
import { startBroker } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";

/** It has read a second record, and has not yielded it. */
async function* reusing(): AsyncGenerator<SourceBatch> {
  const offset = { read: 1 };
  yield { records: [{ topic: "out", value: "one" }], offset };
  offset.read = 2;
  throw new Error("Its server has gone");
}

/** Runs what stands for the file source's read(). */
function failureOf(client: Client, more: object): Promise<unknown> {
  const settings = {
    name: "s",
    "connector.class": "file-source",
    file: "in",
    topic: "out",
    ...more,
  };
  return run({
    client,
    index: 0,
    spec: { name: "s", tasks: 1, config: { type: "source", settings, hidden: [] } },
    folders: { files: null, plugins: null, secrets: null },
    world: systemWorld,
    signal: new AbortController().signal,
    raiseFence: () => client.raiseFence("s"),
    mayGoOn: async () => true,
    answer() {},
    log() {},
    warn() {},
    report() {},
  } as never).catch(String);
}

test("a row that names an impossible topic is one that cannot be stored", async () => {
  await using broker = await startBroker();
  await broker.send("c_d", { value: 1 });
  let topic = "rows";
  using _ = spyOn(fileSource, "read").mockImplementation(async function* () {
    const kept = ["__jobs", "._jobs", "__connect_offsets.s", "_schemas"];
    const rows = ["a b", ...kept, "a_b", "a.b", "c.d", "out"].map((to) => ({ to }));
    yield { records: rows.map((after) => ({ topic, value: { op: "c", source: {}, after } })) };
    throw new Error("Its server has gone");
  });
  const client = connect(broker.url);
  const routing = {
    transforms: "u",
    "transforms.u.type": "ExtractNewRecordState",
    "transforms.u.route.by.field": "to",
  };
  const tolerant = { "errors.tolerance": "all" };
  expect(await failureOf(client, routing)).toMatch(/is mended.*set errors\.tolerance=all/);
  expect(await failureOf(client, { ...routing, ...tolerant })).toContain("Its server has gone");
  expect(await broker.read("out")).toHaveLength(1);
  expect(await broker.read("a_b")).toHaveLength(1);
  expect(await findTopic(client, "_schemas")).toBeNull();
  expect((await broker.read("__connect_offsets.s")).map(({ key }) => key)).not.toContain(null);
  // A name that is no row's is a fault of the settings: every record would be passed over.
  const renaming = {
    transforms: "r",
    "transforms.r.type": "RegexRouter",
    "transforms.r.regex": ".*",
    "transforms.r.replacement": "shop/$0",
  };
  expect(await failureOf(client, { ...renaming, ...tolerant })).toContain(
    "invalid_topic_exception",
  );
  topic = "a b";
  expect(await failureOf(client, tolerant)).toContain("invalid_topic_exception");
});

test("a record that is too large for any request is one that cannot be stored", async () => {
  await using broker = await startBroker();
  using _ = spyOn(fileSource, "read").mockImplementation(async function* () {
    const values = ["before", "\u0001".repeat(3_000_000), "behind"];
    yield { records: values.map((value) => ({ topic: "out", value })) };
    throw new Error("Its server has gone");
  });
  const client = connect(broker.url);
  expect(await failureOf(client, { "errors.tolerance": "all" })).toContain("Its server has gone");
  expect(await broker.read("out")).toHaveLength(2);
});

test("an offset is committed as it was yielded, though the source goes on changing it", async () => {
  await using broker = await startBroker();
  using _ = spyOn(fileSource, "read").mockImplementation(reusing);
  const client = connect(broker.url);
  expect(await failureOf(client, {})).toContain("Its server has gone");
  expect(await broker.read("out")).toHaveLength(1);
  expect((await new StoredOffsets(client, "s").read()).offsetOf()).toEqual({ read: 1 });
});

test("offsets are read to the leader's end, not to the one that a lagging replica's history tells", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const stored = new StoredOffsets(client, "s");
  for (const count of [1, 2, 3]) await client.atomically([stored.record("rewinds", count)]);
  const read = client.read.bind(client);
  const page = (...[topic, how]: Parameters<typeof read>) => read(topic, { ...how, maxRecords: 1 });
  using _ = spyOn(client, "read")
    .mockImplementation(page)
    .mockImplementationOnce(async (topic, how) => {
      const first = await page(topic, how);
      const partitions = first.partitions.map((one) => ({ ...one, highWatermark: 2 }));
      return { ...first, partitions, ageMs: 200 };
    });
  expect((await stored.read()).rewinds).toBe(3);
});

test.each([
  [{ offset: 7 }, "offset must be an object"],
  [{ offset: 0 }, "offset must be an object"],
  [{ offset: { at: 1 }, partition: { table: { name: "a" } } }, "partition must be a flat object"],
])("a plugin's position %j is refused, for it would be stored as another", async (place, said) => {
  await using broker = await startBroker();
  using _ = spyOn(fileSource, "read").mockImplementation(async function* () {
    yield { records: [], ...place } as never;
    throw new Error("Its server has gone");
  });
  expect(await failureOf(connect(broker.url), {})).toContain(said);
});
