// A folder comes back from before a move. Where the move was cancelled too late, the node must not get its former identity back:
// the quarantine would admit that one empty, under the name with which it has voted.

import { expect, spyOn, test } from "bun:test";

import { Controller } from "../../src/cluster/controller.ts";
import { Reconciler } from "../../src/cluster/reconciler.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { refuse } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

async function formed(replicas: number[]) {
  const cluster = await BrokerCluster.of(5);
  await cluster.world.run(1_000);
  const { topics, controller } = cluster.node(1).broker;
  const node = cluster.node(4);
  const copy = node.store.copy();
  must(await cluster.until(topics.create({ name: "t", replicas: [replicas] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  const { topicId } = topics.named("t")!;
  const move = (nodes: number[]) => {
    const expected = controller.state.topic("t")!.assignments[0].map(({ nodeId }) => nodeId);
    const changes = [{ partition: 0, nodes, expected }];
    return cluster.until(controller.submit({ kind: "assignReplicas", topicId, changes }));
  };
  const log = () => cluster.node(1).host.replica(`${topicId}/0`)!;
  /** Node 4 dies when it has left the voters, before the controller hears of that. */
  const cancelLate = async (away: number[], back: number[]) => {
    const replica = log();
    const confirm = replica.confirmMembers.bind(replica);
    const { promise, resolve } = Promise.withResolvers<void>();
    const hasLeft = () => !replica.members.voters.some(({ nodeId }) => nodeId === 4);
    replica.confirmMembers = () => (hasLeft() ? promise.then(confirm) : confirm());
    must(await move(away));
    await cluster.eventually("its leave", () => hasLeft() && !replica.members.joint);
    node.crash();
    const { removing } = controller.state.topic("t")!.moves.get(0)!;
    must(await move(back));
    expect(controller.state.topic("t")!.moves.get(0)!.removing).toContainEqual(removing[0]);
    resolve();
    await cluster.world.run(1_000);
  };
  const settled = () =>
    cluster.eventually("the end of the move", () => controller.state.unsettled === 0, 40_000);
  return { cluster, node, copy, move, cancelLate, settled, log };
}

test("a replica whose move was cancelled is not kept closed for good in a folder from before the topic", async () => {
  const { cluster, node, copy, cancelLate, settled } = await formed([1, 2, 4]);
  await cancelLate([1, 2, 3], [1, 2, 4]);
  node.store = copy;
  await cluster.until(node.start());
  await settled();
  expect(await cluster.until(cluster.read(4, "t", { consistency: "local" }))).toEqual(["a"]);
}, 60_000);

test("a replica whose move was cancelled and that is lost with a restore does not elect a voter that missed the move", async () => {
  const scene = await formed([1, 5, 2]);
  await loseFifth(scene);
  await scene.cancelLate([1, 5, 3], [1, 5, 4]);
  await expectNoElection(scene);
}, 60_000);

test("one of two voters that is restored empty does not elect a voter that missed its own removal", async () => {
  const scene = await formed([1, 5]);
  await loseFifth(scene);
  must(await scene.move([1, 4]));
  await scene.settled();
  await expectNoElection(scene);
}, 60_000);

test("a learner that was to leave is not taken back with records that its restored sole voter has lost", async () => {
  const { cluster, node, move } = await formed([4]);
  const topic = () => cluster.node(1).broker.controller.state.topic("t")!;
  await cluster.world.run(1_000);
  const copy = node.store.copy();
  const change = Reflect.get(HostedReplica.prototype, "changeMembers");
  // Node 2 becomes a learner, and the partition's members stay so.
  using _ = spyOn(HostedReplica.prototype, "changeMembers").mockImplementation(function (
    this: HostedReplica,
    target,
  ) {
    const goes = !this.logId.startsWith(topic().topicId) || target.learners[0]?.nodeId === 2;
    return goes ? change.call(this, target) : Promise.resolve(refuse("node_unreachable", "Later"));
  });
  // Nor does the leader get to release it, or to report that it has left.
  const submit = Reflect.get(Controller.prototype, "submit");
  using _submit = spyOn(Controller.prototype, "submit").mockImplementation(function (
    this: Controller,
    command,
  ) {
    const goes = command.kind !== "releaseReplicas" && command.kind !== "confirmReplicas";
    return goes ? submit.call(this, command) : Promise.resolve(refuse("node_unreachable", "Later"));
  });
  // The learner, once it is told to set its records aside, would report itself: too late if it dies first.
  using _report = spyOn(Reconciler.prototype, "replaceDamaged").mockResolvedValue();
  must(await move([2]));
  const [ahead] = topic().assignments[0];
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  await cluster.world.run(2_000);
  node.crash();
  must(await move([3]));
  node.store = copy;
  await cluster.until(node.start());
  must(await cluster.until(cluster.append(1, "t", ["c"], { timeoutMs: 10_000 })));
  must(await move([2]));
  expect(topic().assignments[0]).not.toContainEqual(ahead);
}, 60_000);

type Scene = Awaited<ReturnType<typeof formed>>;

/** It dies as one of the voters 1, 5 and 4. */
async function loseFifth({ cluster, move, settled }: Scene): Promise<void> {
  must(await move([1, 5, 4]));
  await settled();
  await cluster.world.run(1_000);
  cluster.node(5).crash();
}

/** Node 4 is restored, and before it is filled again only it and node 5 run. */
async function expectNoElection({ cluster, node, copy, log }: Scene): Promise<void> {
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  node.crash();
  node.store = copy;
  node.diskMs.append = 50;
  await cluster.until(node.start());
  await cluster.eventually(
    "its replica",
    () => node.host.incarnationOf(log().logId) !== null,
    20_000,
  );
  for (const id of [1, 2, 3]) cluster.node(id).crash();
  await cluster.until(cluster.node(5).start());
  await cluster.world.run(3_000);
  expect(await cluster.until(cluster.append(5, "t", ["c"], { timeoutMs: 10_000 }))).toMatchObject({
    ok: false,
  });
}
