// Replicas that lose rows without a trace while their node is down: found out by the others' knowledge, and replaced.

import { expect, test } from "bun:test";
import { MemoryCluster } from "./memory-cluster.ts";

const words = Array.from({ length: 10 }, (_, i) => `word ${i}`);

test("a partition's replica that lost what it had acknowledged gets a successor on the same node", async () => {
  const cluster = await MemoryCluster.of(3);
  await cluster.members("1 2 3");
  const topicId = await cluster.topic("a");
  const group = `${topicId}/0`;
  for (const word of words) await cluster.say(group, word);
  const leader = cluster.leading(group)!;
  const victim = cluster.living.find((node) => node !== leader)!;
  victim.crashAndLose(group, 4);
  await cluster.world.until(victim.start());
  const successor = () =>
    cluster.any.state
      .topicById(topicId)!
      .assignments[0].find(({ nodeId }) => nodeId === victim.nodeId)!.incarnation;
  await cluster.eventually("a successor", () => successor() > 1, 60_000);
  await cluster.members("1 2 3", group);
  await cluster.eventually("settled", () => cluster.any.state.unsettled === 0, 60_000);
  await cluster.say(group, "and one more");
  await cluster.eventually(
    "all words",
    () => cluster.heard(victim, group).join() === [...words, "and one more"].join(),
  );
  expect(victim.host.replica(group)?.damaged).toBe(false);
});

test("a node whose folder came back from an older copy learns the metadata anew, and nobody sees topics go", async () => {
  const cluster = await MemoryCluster.of(3);
  await cluster.members("1 2 3");
  await cluster.topic("before");
  const victim = cluster.living.find((node) => !node.controller.leads)!;
  // Its replica has heard of the topics that come: the copy is older than that.
  const lost = ["later", "latest"];
  const [topicId] = [await cluster.topic(lost[0]), await cluster.topic(lost[1])];
  await cluster.say(`${topicId}/0`, "a word");
  await cluster.eventually("its metadata", () => victim.state.topic("latest") !== null);
  victim.crashAndLose("controller", 2);
  await cluster.world.until(victim.start());
  const gone: string[] = [];
  victim.controller.onChange((change) => {
    if (change.kind === "topicDeleted") gone.push(change.topic.name);
  });
  const names = (): string => victim.state.names.join(" ");
  await cluster.eventually("the later topics", () => names() === "before later latest", 10_000);
  const { incarnation } = victim.controller.replica.identity;
  expect(incarnation).toBe(cluster.any.state.nodes.get(victim.nodeId)!.controllerIncarnation);
  expect(incarnation).toBeGreaterThan(1);
  expect(gone).toEqual([]);
  // Its replica of a later topic has voted, and forgot it with the rest.
  const here = cluster.any.state
    .topicById(topicId)!
    .assignments[0].find(({ nodeId }) => nodeId === victim.nodeId)!;
  expect(here.incarnation).toBeGreaterThan(1);
  // Two of three go on, the restored one among them.
  await cluster.members("1 2 3");
  // While the followers are in the joint configuration, the replaced voter still counts as one failure.
  await cluster.eventually("the end of the change at every node", () =>
    cluster.living.every(({ controller }) => !controller.replica.members.joint),
  );
  cluster.living.find((node) => node !== victim)!.crash();
  await cluster.topic("last", {}, victim);
  expect(names()).toBe("before last later latest");
});

test("a node whose replica of the metadata was given up while it was down begins anew when it is spoken to", async () => {
  const cluster = await MemoryCluster.of(3);
  await cluster.members("1 2 3");
  const victim = cluster.living.find((node) => !node.controller.leads)!;
  const { identity } = victim.controller.replica;
  victim.crash();
  await cluster.submit(cluster.any, { kind: "replaceControllerReplica", ...identity });
  await cluster.topic("a");
  await cluster.world.until(victim.start());
  const successor = cluster.any.state.nodes.get(victim.nodeId)!.controllerIncarnation;
  // Not that one itself: the node cannot tell whether a newer folder of its own has used it.
  const current = () => victim.controller.replica.identity.incarnation > successor;
  await cluster.eventually("its successor", current, 10_000);
  await cluster.eventually("the topic", () => victim.state.topic("a") !== null, 10_000);
  await cluster.members("1 2 3");
});
