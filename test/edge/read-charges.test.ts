// A batch may be fetched many times until all of it is sent. Its reader pays for it about once.

import { afterAll, beforeEach, expect, spyOn, test } from "bun:test";
import { mediaTypes } from "../../edge/contract/names.ts";
import { Quotas } from "../../src/security/quotas.ts";
import { EventReader } from "./events.ts";
import { openDoor } from "./harness.ts";

const node = await openDoor();
const charge = spyOn(Quotas.prototype, "charge");
beforeEach(() => void charge.mockClear());
afterAll(async () => {
  charge.mockRestore();
  await node.close();
});

const [length, recordBytes] = [600, 1_000];
const records = Array.from({ length }, (_, at) => ({
  key: at < 2 ? "first" : "k",
  valueJson: { a: "x".repeat(recordBytes) },
}));
await node.ask("POST /v1/topics/t/records", { records });

function expectPaidFor(count: number): void {
  const reads = charge.mock.calls.filter(([, rate]) => rate === "consumer_byte_rate");
  const bytes = reads.reduce((sum, [, , amount]) => sum + amount, 0);
  expect(bytes / (count * recordBytes)).toBeWithin(1, 1.2);
}

test("a tail that catches up pays for a batch once", async () => {
  const events = new EventReader(await node.send("GET /v1/topics/t/tail?from=earliest"));
  for (let read = 0; read < length; read++) await events.record();
  await events.cancel();
  expectPaidFor(length);
});

test.each([
  ["key=k&maxRecords=1000", length],
  ["key=none", length],
  ["key=first&maxRecords=1", 2],
  ["key=first&maxRecords=2", length],
  ["fields=b&maxRecords=10", 10],
  ["as=raw&offset=7", 1],
  ["before=latest&last=1", length],
])("a read with %s pays for the %d records that were looked at", async (query, count) => {
  await node.ask(`GET /v1/topics/t/records?${query}`);
  expectPaidFor(count);
});

test("a block pays for its own part of a batch", async () => {
  const { topicId } = node.broker.topics.named("t")!;
  const path = `/v1/topic-ids/${topicId}/partitions/0/blocks/0.ndjson?offset=${length - 10}`;
  await node.ask(`GET ${path}`);
  expectPaidFor(10);
});

test("a poll with fields pays for the records that it brings", async () => {
  const poll = { topics: ["t"], fields: "b", maxRecords: 10, waitMs: 20_000 };
  await node.ask("POST /v1/groups/g/poll", poll);
  expectPaidFor(10);
});

test("a lease with fields pays for the records that it brings", async () => {
  await node.ask("POST /v1/groups/q/lease", { topics: ["t"], fields: "b" });
  expectPaidFor(10);
});

test("polls, leases and reads of batches count among the records read", async () => {
  const count = async () =>
    Number(
      /^rivulet_http_records_read_total (\d+)/m.exec((await node.ask("GET /metrics")).text)![1],
    );
  const before = await count();
  await node.ask("POST /v1/groups/h/poll", { topics: ["t"], maxRecords: 1, waitMs: 20_000 });
  await node.ask("POST /v1/groups/r/lease", { topics: ["t"], maxRecords: 2 });
  await node.send("GET /v1/topics/t/partitions/0/records", {
    headers: { accept: mediaTypes.batches },
  });
  expect((await count()) - before).toBe(3 + length);
});

test.each(["key=none", "maxRecords=1000"])(
  "a page with %s ends before its quota holds it for longer than a client waits",
  async (query) => {
    // In debt only at the moment of each charge, so that nothing sleeps here.
    charge.mockImplementation((_caller, _rate, bytes) => (bytes > 0 ? 6_000 : 0));
    for (let i = 0; i < 3; i++) await node.ask("POST /v1/topics/long/records", { records });
    const answer = await node.send(`GET /v1/topics/long/records?${query}`);
    const page = (await answer.json()) as { partitions: { nextOffset: number }[] };
    expect(page.partitions[0].nextOffset).toBeGreaterThan(0);
    expect(
      charge.mock.calls.filter(([, rate, bytes]) => rate === "consumer_byte_rate" && bytes > 0),
    ).toHaveLength(2);
  },
);
