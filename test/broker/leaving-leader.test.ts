// While a move is under way, the partition is served by nodes that the metadata does not want it on.

import { expect, test } from "bun:test";

import { logIdOf } from "../../src/cluster/initial-members.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { afterChanges } from "../simulation/controller/cancelled-move.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test("a partition serves at any node, and its move can be cancelled, when all of the move's targets are down", async () => {
  const cluster = await BrokerCluster.of(5);
  const place = { topic: "t", partition: 0 };
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  must((await cluster.until(cluster.broker(1).cluster.reassign([{ ...place, nodes: [3, 4] }])))[0]);
  for (const nodeId of [3, 4]) cluster.node(nodeId).crash();
  await cluster.world.run(3_000);
  for (const nodeId of [1, 2, 5]) must(await cluster.until(cluster.append(nodeId, "t", ["b"])));
  const cancelling = cluster.broker(5).cluster.reassign([{ ...place, nodes: null }]);
  expect(await cluster.until(cancelling)).toEqual([{ ok: true }]);
}, 60_000);

test("a partition without a leader tells its leaving replicas from the others, and one that is down hides no advice", async () => {
  const cluster = await BrokerCluster.of(5);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[4, 5]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  cluster.node(5).crash();
  const move = { topic: "t", partition: 0, nodes: [4, 3] };
  must((await cluster.until(cluster.broker(1).cluster.reassign([move])))[0]);
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.append(1, "t", ["b"], { timeoutMs: 5_000 }))).toMatchObject({
    detail: expect.stringMatching(
      /on node 4, 3 and leaving node 5, and a majority of those that vote must run\. Node 1 has no connection to node 5\. .* down or damaged: rivulet cluster recover/,
    ),
  });
}, 60_000);

const tooLate = { code: "no_reassignment_in_progress" };

test.each([
  ["takes a sole replica back", [[1], [2]], { ok: true }, [1]],
  ["does so if it was to become two", [[1], [2, 3]], { ok: true }, [1]],
  [
    "is refused where a former replica is gone",
    [
      [1, 2],
      [3, 4],
    ],
    tooLate,
    [3, 4],
  ],
  ["is refused where the partition may be shrinking", [[1], [2], [3]], tooLate, [3]],
])(
  "a cancel while all new replicas vote beside the former leader %s",
  async (_, [first, ...later], answer, end) => {
    const cluster = await BrokerCluster.of(4);
    const { broker, host } = cluster.node(1);
    must(await cluster.until(broker.topics.create({ name: "t", replicas: [first] })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    await cluster.eventually("the first heartbeats", () => [2, 3, 4].every(host.reaches));
    const topic = () => broker.controller.state.topic("t")!;
    const move = (nodes: number[] | null) =>
      broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]);
    const answers: unknown[] = [];
    for (const nodes of later) {
      using _ = afterChanges(logIdOf({ ...topic(), partition: 0 }), async ({ voters }) => {
        if (nodes === later.at(-1) && voters.length > nodes.length)
          answers.push(...(await move(null)));
      });
      must((await cluster.until(move(nodes)))[0]);
      await cluster.eventually("its end", () => broker.controller.state.unsettled === 0);
    }
    await cluster.world.run(1_000);
    expect(answers).toMatchObject([answer]);
    expect(idsOf(topic().assignments[0])).toEqual(end);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  },
  60_000,
);

test("a cancel does not succeed when the move has ended and the metadata is yet to hear so", async () => {
  const cluster = await BrokerCluster.of(3);
  const { broker } = cluster.node(1);
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 2]] })));
  const place = { topic: "t", topicId: broker.topics.named("t")!.topicId, partition: 0 };
  const answers: unknown[] = [];
  using _ = afterChanges(logIdOf(place), async ({ voters }) => {
    if (idsOf(voters).includes(3))
      answers.push(...(await broker.cluster.reassign([{ ...place, nodes: null }])));
  });
  must((await cluster.until(broker.cluster.reassign([{ ...place, nodes: [1, 3] }])))[0]);
  await cluster.eventually("an answer", () => answers.length > 0);
  expect(answers).toMatchObject([tooLate]);
}, 60_000);
