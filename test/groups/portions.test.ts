import { expect, test } from "bun:test";

import { refuse } from "../../src/errors.ts";
import { offsetsState } from "../../src/groups/group-state.ts";
import { groupMachine } from "../../src/groups/machine.ts";
import { askInPortions } from "../../src/groups/portions.ts";
import type { RequestOf } from "../../src/groups/requests.ts";
import { limits } from "../../src/limits.ts";
import { noUuid } from "../../src/schema/field.ts";
import { CoordinatorBench } from "../coordinator/bench.ts";
import { TrialTopics } from "./club.ts";

type Commit = RequestOf<"commitOffsets">;

const commit = (groupId: string, topics: Commit["topics"]): Commit => ({
  kind: "commitOffsets",
  groupId,
  memberId: "",
  generation: -1,
  instanceId: null,
  knowsEpochs: true,
  topics,
});

const offsetsOf = (topic: string, partitions: number, metadata: string): Commit["topics"][0] => ({
  topic,
  topicId: noUuid,
  partitions: Array.from({ length: partitions }, (_, partition) => {
    return { partition, offset: partition, leaderEpoch: -1, metadata };
  }),
});

test("a commit with megabytes of metadata goes in steps, and others are answered between", async () => {
  const topics = new TrialTopics({ orders: 2_000, audit: 3, empty: 1 });
  const bench = new CoordinatorBench(groupMachine({ topics }));
  await bench.ask(commit("others", [offsetsOf("audit", 1, "")]));
  const { coordinator } = bench;
  let [steps, stepsBefore, charsMax] = [0, Infinity, 0];
  const whole = commit("large", [
    offsetsOf("audit", 3, ""),
    offsetsOf("orders", 2_000, "m".repeat(4_096)),
    offsetsOf("empty", 0, ""),
    offsetsOf("nobody's", 2, ""),
  ]);
  const large = askInPortions(whole, (portion) => {
    steps += 1;
    const chars = portion.topics.flatMap(({ partitions }) => partitions.map((p) => p.metadata));
    charsMax = Math.max(charsMax, chars.join("").length);
    return coordinator.ask(portion) as never;
  });
  void coordinator
    .ask(commit("others", [offsetsOf("audit", 2, "")]))
    .then(() => (stepsBefore = steps));
  const answer = await bench.world.until(large);
  expect(steps).toBeGreaterThan(20);
  expect(charsMax).toBeLessThan(300_000);
  expect(stepsBefore).toBeLessThan(5);
  if (!answer.ok) throw new Error(answer.detail);
  const outcomes = answer.topics.map(({ topic, partitions }) => [topic, partitions.length]);
  expect(outcomes).toEqual([
    ["audit", 3],
    ["orders", 2_000],
    ["empty", 0],
    ["nobody's", 2],
  ]);
  const [, orders, , strange] = answer.topics;
  expect(orders.partitions.every(({ partition, code }, at) => partition === at && !code)).toBe(
    true,
  );
  expect(strange.partitions[1].code).toBe("unknown_topic_or_partition");
});

test("what one decision writes goes in batches that fit into an entry, and a restart reads them all", async () => {
  const topics = new TrialTopics({ orders: 9_000 });
  const bench = new CoordinatorBench(groupMachine({ topics }));
  await bench.ask(commit("others", []));
  const submit = bench.partition.submit.bind(bench.partition);
  const sizes: number[] = [];
  bench.partition.submit = (request, answer) => {
    sizes.push(request.batch.bytes.length);
    submit(request, answer);
  };
  await bench.ask(commit("large", [offsetsOf("orders", 9_000, "m".repeat(300))]));
  expect(sizes.length).toBeGreaterThan(2);
  expect(Math.max(...sizes)).toBeLessThan(1.2 * limits.entryBytesMax);
  const before = offsetsState(bench.coordinator.states, "large");
  await bench.restart();
  await bench.ask(commit("others", []));
  const after = offsetsState(bench.coordinator.states, "large");
  // Compared as a whole: a difference would print megabytes.
  expect(Bun.deepEquals(after, before)).toBe(true);
  expect(after?.topics.get("orders")?.metadata?.length).toBe(9_000);
});

test("a commit that is refused behind its first step does not say that nothing was written", async () => {
  const answers = [
    { ok: true, topics: [] },
    refuse("not_leader_or_follower", "elsewhere"),
  ] as const;
  let step = 0;
  const whole = commit("large", [offsetsOf("orders", 1_001, "")]);
  const answer = await askInPortions(whole, () => Promise.resolve(answers[step++]));
  expect(answer).toMatchObject({ code: "not_leader_or_follower", sideEffects: "unknown" });
});
