// What changes while a request is under way: its topic is replaced, its caller leaves, some of its partitions fail.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { openDoor, overriding, type DoorUnderTest } from "./harness.ts";

const lines = "application/x-ndjson";
let node: DoorUnderTest;
/** By partition; empty: writes succeed. */
let refusals: readonly Refusal[];
let topicId: string;

beforeEach(async () => {
  refusals = [];
  node = await openDoor({}, (broker) =>
    overriding(broker, {
      records: {
        produce: async (request) =>
          refusals.length === 0
            ? await broker.records.produce(request)
            : request.appends.map(({ partition }) => ({ ...refusals[partition], partition })),
      },
    }),
  );
  topicId = String((await node.ask("PUT /v1/topics/t", { partitions: 2 })).json["topicId"]);
});
afterEach(() => node.close());

async function fill(count: number, value: string): Promise<void> {
  for (let i = 0; i < count; i++)
    await node.ask("POST /v1/topics/t/partitions/0/records", { records: [{ value }] });
}

async function replaceTopic(): Promise<void> {
  await node.ask("DELETE /v1/topics/t");
  await node.ask("PUT /v1/topics/t", { partitions: 2 });
}

test.each([
  ["POST", "records", { records: [{ value: "x" }] }],
  ["PATCH", "configs", { "retention.ms": 1 }],
])("%s %s by id does not reach the next topic of that name", async (method, path, json) => {
  const { readable: body, writable } = new TextEncoderStream();
  const headers = { "content-type": "application/json" };
  const answer = node.send(`${method} /v1/topic-ids/${topicId}/${path}`, { body, headers });
  await replaceTopic();
  const writer = writable.getWriter();
  await writer.write(JSON.stringify(json));
  await writer.close();
  expect(await (await answer).json()).toMatchObject({ code: "unknown_topic_id" });
});

test("a slow read does not go on in the next topic of that name", async () => {
  await fill(6, "old".repeat(50_000));
  const answer = await node.send("GET /v1/topics/t/records", { headers: { accept: lines } });
  await replaceTopic();
  await fill(6, "new");
  const text = await answer.text();
  expect([text.includes('"new"'), text.includes("Topic t was deleted")]).toEqual([false, true]);
});

test("a search that finds nothing does not go through the whole log for a caller that has left", async () => {
  await fill(limits.scannedBytesMax / 1e6 + 3, "x".repeat(1e6));
  const init = { headers: { accept: lines }, signal: AbortSignal.abort() };
  const answer = await node.send("GET /v1/topics/t/records?key=k", init);
  expect(await answer.text()).toContain("A long search ends");
});

test("lines that may have been written are not told as without side effects", async () => {
  refusals = [
    refuse("overloaded", ""),
    refuse("request_timed_out", "", { sideEffects: "unknown" }),
  ];
  const body = '{"partition":0,"value":"a"}\n{"partition":1,"value":"b"}\n';
  const { json } = await node.ask("POST /v1/topics/t/records", body, { "content-type": lines });
  expect(json["sideEffects"]).toBe("unknown");
});

test("refused records are not counted as written", async () => {
  refusals = [refuse("overloaded", "")];
  await fill(1, "x");
  expect((await node.ask("GET /metrics")).text).toContain("http_records_written_total 0\n");
});
