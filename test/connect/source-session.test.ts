// The task of a source, in this process.

import { expect, spyOn, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { fileSource } from "../../src/connect/connectors/file.ts";
import type { SourceBatch } from "../../src/connect/plugin.ts";
import { run } from "../../src/connect/runtime/connector-job.ts";
import { StoredOffsets } from "../../src/connect/runtime/offsets.ts";
import { startBroker } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";

/** It has read a second record, and has not yielded it. */
async function* reusing(): AsyncGenerator<SourceBatch> {
  const offset = { read: 1 };
  yield { records: [{ topic: "out", value: "one" }], offset };
  offset.read = 2;
  throw new Error("Its server has gone");
}

test("an offset is committed as it was yielded, though the source goes on changing it", async () => {
  await using broker = await startBroker();
  using _ = spyOn(fileSource, "read").mockImplementation(reusing);
  const client = connect(broker.url);
  const settings = { name: "s", "connector.class": "file-source", file: "in", topic: "out" };
  const running = run({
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
  } as never);
  expect(await running.catch(String)).toContain("Its server has gone");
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
