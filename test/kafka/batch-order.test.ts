import { describe, expect, spyOn, test } from "bun:test";
import { unwrittenMax } from "../../src/broker/batch-order.ts";
import { codes, refuse } from "../../src/errors.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { sequenced } from "../broker/batches.ts";
import { must } from "../broker/harness.ts";
import { answerOf, requestBytes, WireClient } from "./wire-client.ts";

const [unknownTopic, notLeader, timedOut, tryAgain, outOfOrder, unknownId] = [3, 6, 7, 19, 45, 100];

/** The error codes of batches that are all sent before the first is answered, up to the end of the connection. */
async function send(client: WireClient, sequences: readonly number[], topicId?: string) {
  const requests = sequences.map((sequence) => {
    const partitionData = [{ index: 0, records: [sequenced(`#${sequence}`, sequence).bytes] }];
    const topicData = [{ name: "orders", topicId, partitionData }];
    const body = { acks: -1, timeoutMs: 20_000, topicData };
    return { name: "Produce", version: topicId === undefined ? 9 : 13, body };
  });
  await client.send(Buffer.concat(requests.map(requestBytes)));
  const heard = [];
  for (const asked of requests) {
    const frame = await client.frame();
    if (frame === null) break;
    const { responses } = answerOf(asked, frame) as {
      responses: { partitionResponses: { errorCode: number }[] }[];
    };
    heard.push(responses[0].partitionResponses[0].errorCode);
  }
  return heard;
}

describe("a producer's batch does not overtake one that", () => {
  test("came before its topic", async () => {
    await using broker = await startBroker();
    await using client = await WireClient.connect(broker.kafka);
    expect(await send(client, [0])).toEqual([unknownTopic]);
    await broker.createTopic("orders");
    expect(await send(client, [1, 2])).toEqual([tryAgain, tryAgain]);
    expect(await send(client, [0, 1, 2])).toEqual([0, 0, 0]);
    expect((await broker.read("orders")).map(({ value }) => value)).toEqual(["#0", "#1", "#2"]);
  });

  test("came before the node knew its topic's id", async () => {
    await using cluster = await startCluster({ nodes: 1 });
    await cluster.createTopic("orders");
    const { topics } = cluster.node(1).running!.broker;
    const { topicId: id } = topics.named("orders")!;
    await using client = await WireClient.connect(cluster.node(1).kafka);
    spyOn(topics, "withId").mockReturnValueOnce(null);
    expect(await send(client, [0, 1], id)).toEqual([unknownId, tryAgain]);
    expect(await send(client, [0, 1], id)).toEqual([0, 0]);
  });

  test.each([0, 1])(
    "came before its node led, behind %d written",
    async (first) => {
      await using cluster = await startCluster();
      await cluster.createTopic("orders");
      await cluster.send("orders", { value: "wakes it" });
      const leader = await cluster.leaderOf("orders", 0);
      const next = (leader % 3) + 1;
      await using former = await WireClient.connect(cluster.node(leader).kafka);
      if (first > 0) expect(await send(former, [0])).toEqual([0]);
      await using client = await WireClient.connect(cluster.node(next).kafka);
      expect(await send(client, [first])).toEqual([notLeader]);
      const { broker } = cluster.node(leader).running!;
      must(await broker.cluster.transferLeadership({ topic: "orders", partition: 0 }, next));
      expect(await send(client, [first + 1])).toEqual([tryAgain]);
      expect(await send(client, [first, first + 1])).toEqual([0, 0]);
    },
    30_000,
  );

  test.each(["storage_failed", "storage_damaged", "corrupt_message"] as const)(
    "heard %s, after which Kafka's clients send again",
    async (code) => {
      await using cluster = await startCluster({ nodes: 1 });
      await cluster.createTopic("orders");
      const { records } = cluster.node(1).running!.broker;
      spyOn(records, "produce").mockResolvedValueOnce([{ ...refuse(code, "No"), partition: 0 }]);
      await using client = await WireClient.connect(cluster.node(1).kafka);
      expect(await send(client, [0])).toEqual([codes[code].kafka]);
      expect(await send(client, [1])).toEqual([tryAgain]);
      expect(await send(client, [0, 1])).toEqual([0, 0]);
    },
  );

  test("a gateway is losing on its way to the leader", async () => {
    await using cluster = await startCluster();
    await cluster.createTopic("orders");
    await cluster.send("orders", { value: "wakes it" });
    const gateway = cluster.node(((await cluster.leaderOf("orders", 0)) % 3) + 1);
    const { records } = gateway.running!.broker;
    const produce = records.produce.bind(records);
    const overtaken = Promise.withResolvers<void>();
    const lost = [{ ...refuse("request_timed_out", "It was lost"), partition: 0 }];
    spyOn(records, "produce")
      .mockImplementation((request) =>
        produce({ ...request, where: "anywhere" }).finally(overtaken.resolve),
      )
      .mockReturnValueOnce(overtaken.promise.then(() => lost));
    await using client = await WireClient.connect(gateway.kafka);
    expect(await send(client, [0, 1])).toEqual([timedOut, tryAgain]);
    expect(await send(client, [0, 1])).toEqual([0, 0]);
  }, 30_000);
});

test("an unknown producer begins at any sequence, and a gap is out of order", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  expect(await send(client, [10, 11])).toEqual([0, 0]);
  expect(await send(client, [0])).toEqual([outOfOrder]);
  expect(await send(client, [13, 14])).toEqual([outOfOrder, outOfOrder]);
  expect(await send(client, [12, 14])).toEqual([0, outOfOrder]);
});

test.each([
  ["sends no batch again", 22_000, [1, 2, 3, 4, 5, 6, 7], [5, 6, 7]],
  ["sends many within the minute", 9_000, [1, 2, 3, 4, 5, 6, 7], [7]],
  ["sends all but the first again", 19_000, [1, 2, 1, 2, 1, 2], [1, 2]],
  ["is heard minutes late", 90_000, [1, 2, 3, 4, 0, 1], [0, 1]],
  ["has more than five under way", 0, [1, 2, 3, 4, 5, 6, 1, 0, 1], [0, 1]],
])("behind a refused batch, a producer that %s", async (_, stepMs, sequences, expected) => {
  let passedMs = 0;
  const monotonic = systemWorld.monotonic.bind(systemWorld);
  using _clock = spyOn(systemWorld, "monotonic").mockImplementation(() => monotonic() + passedMs);
  await using cluster = await startCluster({ nodes: 1, now: () => Date.now() + passedMs });
  await using client = await WireClient.connect(cluster.node(1).kafka);
  expect(await send(client, [0])).toEqual([unknownTopic]);
  await cluster.createTopic("orders");
  const written = [];
  for (const sequence of sequences) {
    passedMs += stepMs;
    const [code] = await send(client, [sequence]);
    if (code === 0) written.push(sequence);
  }
  expect(written).toEqual(expected);
});

test.each([
  ["nothing", []],
  ["the first", [0]],
  ["the second", [1]],
])("a stranger who fills the table makes no batch overtake, if %s comes late", async (_, late) => {
  await using broker = await startBroker();
  await using abandoned = await WireClient.connect(broker.kafka);
  await using client = await WireClient.connect(broker.kafka);
  expect(await send(client, [0])).toEqual([unknownTopic]);
  for (const sequence of late) expect(await send(abandoned, [sequence])).toEqual([unknownTopic]);
  await broker.createTopic("orders");

  await using stranger = await WireClient.connect(broker.kafka);
  const records = [sequenced("x", 0).bytes];
  const partitionData = Array.from({ length: unwrittenMax }, (_, index) => ({ index, records }));
  const topicData = [{ topicId: "B".repeat(21) + "A", partitionData }];
  const body = { acks: -1, timeoutMs: 20_000, topicData };
  await stranger.send(requestBytes({ name: "Produce", version: 13, body }));
  expect(await stranger.frame()).not.toBeNull();

  expect(await send(client, [1])).toEqual([]);
  await using again = await WireClient.connect(broker.kafka);
  expect(await send(again, [0, 1])).toEqual([0, 0]);
});
