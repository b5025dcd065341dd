// Leases are settled at any node, also at one that has not heard of their topic or partition yet.

import { expect, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { Sessions } from "../../src/broker/sessions.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { refuse } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { deadLetterTopic, groupId, Queue, send, topic } from "./queue.ts";

test("an ack counts at a node that does not know the topic yet", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  const [current, lagging] = [cluster.broker(1), cluster.broker(2)];
  await queue.lease();
  must(await cluster.until(current.topics.delete(topic)));
  await queue.pass(5_000);
  cluster.network.clog(1, 2);
  must(await cluster.until(current.topics.create({ name: topic, partitions: 1 })));
  must(await cluster.until(send(current, ["a"])));
  const [{ lease }] = must(await cluster.until(queue.asking({}, current))).records;
  const shares = await lagging.shares();
  expect(lagging.topics.named(topic)).toBeNull();
  const settled = shares.settle({ groupId, settlements: [{ lease, type: "ack" }] });
  cluster.network.unclog(1, 2);
  expect(await cluster.until(settled)).toEqual({ ok: true, outcomes: [null] });

  must(await cluster.until(current.topics.delete(topic)));
  await queue.pass(5_000);
  expect(await queue.settle([{ lease }], { type: "ack" })).toEqual(["invalid_record_state"]);
}, 60_000);

test("a lease of an unknown topic hears that the controller is silent, and holds up no other", async () => {
  const queue = await Queue.of();
  const { cluster, broker } = queue;
  await queue.send(["a"]);
  const [old] = await queue.lease();
  must(await cluster.until(broker.topics.delete(topic)));
  must(await cluster.until(broker.topics.create({ name: topic, partitions: 1 })));
  await queue.send(["b"]);
  const [fresh] = await queue.lease({ leaseMs: 2_000 });
  using _ = spyOn(Sessions.prototype, "catchUp").mockImplementation(async () => {
    await sleep(cluster.world, 3_000);
    return refuse("request_timed_out", "No controller answers");
  });
  expect(await queue.settle([old, fresh], { type: "ack" })).toEqual(["request_timed_out", "ok"]);
}, 60_000);

test("a node that has missed a group's dead-letter topic skips no record at its next lease", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  await queue.lease();
  for (const other of [1, 2]) cluster.network.cut(other, 3);
  await queue.pass(10_000);
  const changes = [{ name: "errors.deadletterqueue.topic.name", value: deadLetterTopic }];
  const request = { kind: "alterConfigs", groupId, changes, validateOnly: false } as const;
  must(await cluster.until(cluster.broker(1).groups.ask(request, { where: "anywhere" })));
  cluster.network.heal();
  await queue.pass(20_000);
  await queue.send(["a"]);
  expect(await queue.settle(await queue.lease(), { type: "reject" })).toEqual(["ok"]);
  await queue.pass(3_000);
  expect(await queue.deadLetters()).toMatchObject([{ value: "a" }]);
}, 60_000);

test("a coordinator that may be deposed does not say that there was nothing to delete", async () => {
  const queue = await Queue.of({ nodes: 3 });
  const { cluster } = queue;
  using run = spyOn(verbs.coordinate, "run");
  await queue.lease();
  const [log, asked, ...rest] = run.mock.calls.findLast(([, one]) => "endOffset" in one.request)!;
  const request = { ...asked.request, kind: "delete", topicIds: ["begun at its successor"] };
  const remove = () => cluster.until(Promise.resolve(run(log, { ...asked, request }, ...rest)));
  expect(await remove()).toMatchObject({ ok: true });
  for (const node of [1, 2, 3]) cluster.network.cut(node, (node % 3) + 1);
  expect(await remove()).toMatchObject({ ok: false });
}, 60_000);

test("a lease that waits at a node without a replica outlives a leader that loses its followers", async () => {
  const queue = await Queue.of({ nodes: 4 });
  const { cluster } = queue;
  const nodes = idsOf(cluster.node(1).broker.controller.state.topic(topic)!.assignments[0]);
  const stranger = cluster.nodes.find(({ nodeId }) => !nodes.includes(nodeId))!;
  const leasing = queue.asking({ waitMs: 60_000 }, stranger.broker);
  await queue.pass(8_000);
  cluster.network.isolate(cluster.leaderOf(topic)!.nodeId, nodes);
  await queue.pass(6_000);
  must(await cluster.until(send(cluster.leaderOf(topic)!.broker, ["a"])));
  expect(must(await cluster.until(leasing, 60_000)).records).toHaveLength(1);
}, 60_000);
