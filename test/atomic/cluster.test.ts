// Atomic commits through whole brokers in virtual time: crashes, and what others may do between two steps.

import { expect, test } from "bun:test";
import { AtomicCommits } from "../../src/broker/atomic/atomic-commits.ts";
import type { TransactionVerbs } from "../../src/broker/transactions.ts";
import { refuse } from "../../src/errors.ts";
import type { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { topic } from "../transactions/writer.ts";
import { clusterWithTopic, commitOfNumber, committedBy, flushesInRow, keyOf } from "./crashes.ts";

type Step = "begin" | "end";

/** Commits of which the first `step` is done by `instead`, which is given the real one. */
function intercepted(
  cluster: BrokerCluster,
  step: Step,
  instead: (real: () => Promise<unknown>) => Promise<unknown>,
): AtomicCommits {
  const { broker, slabs } = cluster.node(1);
  const { topics, records, groups } = broker;
  let calls = 0;
  const transactions: TransactionVerbs = {
    ...broker.transactions,
    [step](request: never) {
      const real = () => broker.transactions[step](request);
      return calls++ === 0 ? instead(real) : real();
    },
  };
  const verbs = { topics, records, groups, transactions, cluster: broker.cluster };
  return new AtomicCommits({ world: cluster.world, slabs, broker: verbs });
}

async function started() {
  const cluster = await clusterWithTopic(1);
  const { atomic } = cluster.broker(1);
  const raise = () => atomic.raiseFence("job", 30_000);
  const fenced = { ...commitOfNumber("w", 1), fence: must(await cluster.until(raise())) };
  return { cluster, atomic, raise, fenced };
}

test("a writer that is fenced with its records written commits nothing", async () => {
  const { cluster, raise, fenced } = await started();
  const slow = intercepted(cluster, "end", (real) => raise().then(real));
  expect(await cluster.until(slow.commit(fenced))).toMatchObject({
    code: "producer_fenced",
    sideEffects: "none",
  });
  expect(await committedBy(cluster, "w")).toEqual([]);
});

test("a writer that is fenced after a lost answer is not told that nothing was committed", async () => {
  const { cluster, raise, fenced } = await started();
  const lost = refuse("node_unreachable", "", { sideEffects: "unknown" });
  const unlucky = intercepted(cluster, "end", (real) =>
    real()
      .then(raise)
      .then(() => lost),
  );
  expect(await cluster.until(unlucky.commit(fenced))).toMatchObject({ sideEffects: "unknown" });
  expect(await committedBy(cluster, "w")).toEqual([1]);
});

test.each(["begin", "end"] as const)(
  "a request that its repeat overtakes at its %s counts once",
  async (step) => {
    const { cluster, atomic } = await started();
    const request = { ...commitOfNumber("w", 1), idempotency: keyOf("k") };
    const repeat = () => atomic.commit(request);
    const slow = intercepted(cluster, step, (real) =>
      step === "begin" ? real().then((begun) => repeat().then(() => begun)) : repeat().then(real),
    );
    expect(await cluster.until(slow.commit(request))).toMatchObject({ duplicate: true });
    expect(await committedBy(cluster, "w")).toEqual([1]);
  },
);

test("a topic that is made anew in between gets no record that would wait for a marker", async () => {
  const { cluster, fenced } = await started();
  const { topics } = cluster.broker(1);
  const anew = () => topics.delete(topic).then(() => topics.create({ name: topic, partitions: 3 }));
  const slow = intercepted(cluster, "begin", (real) =>
    real().then((begun) => anew().then(() => begun)),
  );
  expect(await cluster.until(slow.commit(fenced))).toMatchObject({ sideEffects: "none" });
  expect(await cluster.until(cluster.read(1, topic, { isolation: "uncommitted" }))).toEqual([]);
});

test("a commit takes four flushes in a row, and one if it has one partition", async () => {
  expect(Object.values(await flushesInRow(1))).toEqual([1, 4, 4, 4, 4]);
}, 60_000);

const endsAt = (currentOffset: number) => ({ sideEffects: "none", members: { currentOffset } });

test.each([
  [2, "commits", { ok: true }],
  [2, "hangs", { code: "request_timed_out", sideEffects: "none" }],
  [1, "commits", endsAt(2)],
  [0, "hangs", endsAt(1)],
])(
  "a condition on end %d goes by what is committed, when the second record %s",
  async (expectedOffset, fate, answer) => {
    const cluster = await clusterWithTopic(3);
    const { atomic, topics } = cluster.broker(1);
    must(await cluster.until(atomic.commit(commitOfNumber("w", 1))));
    const holder = await cluster.join();
    must(await cluster.until(topics.create({ name: "guard", replicas: [[holder.nodeId]] })));
    must(await cluster.until(cluster.append(1, "guard", ["a"])));
    await cluster.world.run(2_000);
    holder.diskMs.append = fate === "commits" ? 500 : 600_000;
    void cluster.append(1, "guard", ["b"]);
    await cluster.world.run(50);
    const conditions = [{ topic: "guard", partition: 0, expectedOffset }];
    const commit = atomic.commit({ ...commitOfNumber("w", 2), conditions, timeoutMs: 3_000 });
    expect(await cluster.until(commit)).toMatchObject(answer);
  },
  60_000,
);

test("a fenced commit with a condition counts once, however often it arrives", async () => {
  const { cluster, atomic, fenced } = await started();
  const conditions = [{ topic, partition: 0, expectedOffset: 0 }];
  const commit = () => atomic.commit({ ...fenced, conditions });
  await cluster.until(Promise.all([commit(), commit()]));
  expect(await cluster.until(commit())).toMatchObject({ code: "expected_offset_mismatch" });
  expect(await committedBy(cluster, "w")).toEqual([1]);
});
