// What a request that waits keeps beside its bytes is counted.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Connection } from "../../src/kafka/connection.ts";
import { WaitingFetches } from "../../src/kafka/waiting-fetches.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { must } from "../broker/harness.ts";
import { met, openBarePort } from "./bare-port.ts";
import { startSaslNode } from "./sasl-client.ts";
import { requestBytes } from "./wire-client.ts";

const node = await startSaslNode({});
afterAll(node.stop);
must(await node.node.broker.topics.create({ name: "quiet", partitions: 1 }));

const partition = { partition: 0, partitionMaxBytes: 1_000 };

function fetch(more: object) {
  const topics = [{ topic: "quiet", partitions: [partition] }];
  return { name: "Fetch", version: 11, body: { maxWaitMs: 1, minBytes: 1, topics, ...more } };
}

test("what a fetch forgets or names twice takes room, and so does a topic without partitions", async () => {
  await using client = await node.logIn(node.admin);
  using enter = spyOn(WaitingFetches.prototype, "enter");
  const topics = [{ topic: "quiet", partitions: [partition, partition] }];
  const forgottenTopicsData = [[1, 2, 3], []].map((partitions) => ({ topic: "gone", partitions }));
  await client.ask(fetch({ topics, forgottenTopicsData }));
  expect(enter.mock.calls[0][1].partitions).toBe(6);
});

test("the texts and lists of a request count beside its bytes until it is answered", async () => {
  await using client = await node.logIn(node.admin);
  using take = spyOn(Crowd.prototype, "take");
  const forgottenTopicsData = [{ topic: "gone", partitions: Array.from({ length: 100 }, () => 1) }];
  const asked = fetch({ rackId: "€".padEnd(30_000), forgottenTopicsData });
  for (let n = 0; n < 2; n += 1) await client.ask(asked);
  const amounts = take.mock.calls.map(([who, amount = 0]) =>
    who instanceof Connection ? amount : 0,
  );
  expect(Math.max(...amounts)).toBeWithin(170_000, 173_000);
});

test("a reader without a login may send a request behind a waiting fetch of 200 partitions", async () => {
  await using open = await startSaslNode({});
  must(await open.node.broker.topics.create({ name: "wide", partitions: 200 }));
  await open.allow("ANONYMOUS", "read", "topic", "wide");
  await using client = await open.connect();
  const waits = Promise.withResolvers<void>();
  using _ = spyOn(WaitingFetches.prototype, "enter").mockImplementation(({ signal }) => {
    waits.resolve();
    return { signal, [Symbol.dispose]: () => undefined };
  });
  const partitions = Array.from({ length: 200 }, (_one, at) => ({ ...partition, partition: at }));
  const topics = [{ topic: "wide", partitions }];
  await client.send(requestBytes(fetch({ topics, maxWaitMs: 30_000 })));
  await waits.promise;
  await client.send(requestBytes({ name: "Metadata", version: 1, body: { topics: [] } }));
  // Round trips of another connection: by then the node has read it.
  await using _other = await open.logIn(open.admin);
  await open.send(open.admin, "POST /v1/topics/wide/records", { records: [{ value: "x" }] });
  expect([await client.frame(), await client.frame()]).not.toContain(null);
});

test("a connection whose request took a quarter of an hour has time for its next one", async () => {
  using port = openBarePort(node.node.broker);
  const connection = port.call("::1", requestBytes({ name: "ApiVersions", version: 0, body: {} }));
  const later = port.world.monotonic() + 900_000;
  port.world.monotonic = () => later;
  await met("the answer", () => port.answers.length > 0);
  expect(connection.dueAt).toBeGreaterThan(later);
});
