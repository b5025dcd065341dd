// Setting offsets in a topic that the group has not begun.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { refuse } from "../../src/errors.ts";
import { must } from "../broker/harness.ts";
import { groupId, Queue, topic } from "./queue.ts";

setDefaultTimeout(60_000);

const latest = { "share.auto.offset.reset": "latest" };

async function withBacklog(nodes = 1): Promise<Queue> {
  const queue = await Queue.of({ nodes, partitions: 2 });
  await queue.send(["a", "b"], 0);
  await queue.send(["c", "d"], 1);
  return queue;
}

/** Partition 1, to offset 1. */
async function reset({ broker, cluster }: Queue, topics = [topic]) {
  const offsets = topics.map((name) => {
    return { topicId: broker.topics.named(name)!.topicId, partition: 1, startOffset: 1 };
  });
  return await cluster.until((await broker.shares()).setOffsets(groupId, offsets));
}

async function join({ broker }: Queue): Promise<void> {
  const member = { groupId, memberId: "m", clientId: "", clientHost: "", rackId: null };
  const request = { kind: "shareHeartbeat", ...member, memberEpoch: 0, topics: ["u"] } as const;
  must(await broker.groups.ask(request, { where: "anywhere" }));
}

/** A reset, with something that happens just before its first request of that kind. */
function resetBeside(queue: Queue, kind: string, happen: () => Promise<unknown>) {
  const run = verbs.coordinate.run.bind(verbs.coordinate);
  const spy = spyOn(verbs.coordinate, "run").mockImplementation(async (here, question) => {
    if ("kind" in question.request && question.request.kind === kind) {
      spy.mockRestore();
      await happen();
    }
    return await run(here, question);
  });
  return reset(queue);
}

test.each([
  [{}, ["a", "b", "d"]],
  [latest, ["d"]],
])("a reset of one partition with the configs %j leaves %j", async (configs, left) => {
  const queue = await withBacklog();
  must(await queue.configure(configs));
  must(await reset(queue));
  expect((await queue.values()).toSorted()).toEqual(left);
});

test("a reset that is refused for the group's members begins nothing", async () => {
  const queue = await withBacklog();
  await queue.cluster.until(join(queue));
  expect(await reset(queue)).toMatchObject({ code: "non_empty_group" });
  expect(await queue.progress()).toEqual([]);
});

test("a reset that is refused for one topic's offline partition begins no other topic", async () => {
  const queue = await withBacklog(3);
  const { cluster, broker } = queue;
  must(await cluster.until(broker.topics.create({ name: "u", replicas: [[1], [2]] })));
  must(await queue.configure(latest));
  await queue.lease({ groupId: "other" });
  cluster.node(1).crash();
  await queue.pass(4_000);
  expect(await reset(queue, [topic, "u"])).toMatchObject({ code: "not_leader_or_follower" });
  expect(await queue.progress()).toEqual([]);
});

test("a reset whose coordinator fails halfway passes over nothing that it asked for", async () => {
  const queue = await withBacklog();
  must(await queue.configure(latest));
  const run = verbs.coordinate.run.bind(verbs.coordinate);
  const away = spyOn(verbs.coordinate, "run").mockImplementation((here, question) =>
    "kind" in question.request && question.request.kind === "set"
      ? Promise.resolve(refuse("coordinator_not_available", "away"))
      : run(here, question),
  );
  const told = await reset(queue).finally(() => away.mockRestore());
  expect(await queue.values()).toEqual(["d"]);
  expect(told).toMatchObject({ ok: false, sideEffects: "unknown" });
});

test("a member that joins while a reset looks for the beginnings has it refused", async () => {
  const queue = await withBacklog();
  const told = await resetBeside(queue, "describe", () => join(queue));
  expect(told).toMatchObject({ code: "non_empty_group" });
});

test("offsets that are deleted in the middle of a reset leave no partition unread", async () => {
  const queue = await withBacklog();
  const shares = await queue.broker.shares();
  const { topicId } = queue.broker.topics.named(topic)!;
  must(await resetBeside(queue, "set", () => shares.deleteOffsets(groupId, [topicId])));
  const values = [...(await queue.values()), ...(await queue.values({ waitMs: 20_000 }))];
  expect(values.toSorted()).toEqual(["a", "b", "d"]);
});

test("the next reset begins a topic that a deletion left half set", async () => {
  const queue = await withBacklog();
  const shares = await queue.broker.shares();
  const { topicId } = queue.broker.topics.named(topic)!;
  must(await resetBeside(queue, "set", () => shares.deleteOffsets(groupId, [topicId])));
  must(await reset(queue));
  expect((await queue.values({ from: "latest" })).toSorted()).toEqual(["a", "b", "d"]);
});

test("deleting the offsets of one topic ends no lease and no delay in another", async () => {
  const queue = await withBacklog(3);
  const { broker, cluster } = queue;
  must(await cluster.until(broker.topics.create({ name: "u", partitions: 1 })));
  const [delayed, ...held] = await queue.lease({ topics: [topic, "u"] });
  await queue.settle([delayed], { type: "nack", delayMs: 3_600_000 });
  const { topicId } = broker.topics.named("u")!;
  must(await cluster.until((await broker.shares()).deleteOffsets(groupId, [topicId])));
  expect(await queue.values()).toEqual([]);
  expect(await queue.settle(held, { type: "ack" })).toEqual(["ok", "ok", "ok"]);
});
