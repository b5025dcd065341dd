// A partition's only voter loses the first entries that a deletion has left, and the partition gets more replicas.

import { describe, expect, test } from "bun:test";

import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { granted } from "../../src/errors.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { valuesIn } from "./batches.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const topic = "t";

/** Node 3 alone has | a | b c | d | in one sealed block, and | e | behind it. The log starts at that offset. */
async function startingAt(start: number) {
  const cluster = await BrokerCluster.of(5);
  const [{ broker }, , voter, , late] = cluster.nodes;
  const done = async (step: Promise<unknown>) => must(await cluster.until(step, 60_000));
  const restart = async () => {
    voter.crash();
    await cluster.until(voter.start());
    await cluster.world.run(5_000);
  };
  cluster.journal.cacheBytesMax = 0;
  await done(broker.topics.create({ name: topic, replicas: [[3]] }));
  await restart();
  const before = voter.store.segments.files.list();
  for (const values of [["a"], ["b", "c"], ["d"]]) await done(cluster.append(1, topic, values));
  const logId = `${broker.topics.named(topic)!.topicId}/0`;
  const { number: log, lastIndex } = voter.host.replica(logId)!;
  await cluster.until(voter.journal.sync());
  await restart();
  await done(cluster.append(1, topic, ["e"]));
  await done(broker.records.deleteRecords(topic, 0, start));
  const lose = async (what: string) => {
    // An entry without a batch lies in the heads of the block.
    if (what === "block") return expect(voter.store.flip({ log, index: lastIndex - 3 })).toBe(true);
    const { files } = voter.store.segments;
    files.remove(files.list().filter((name) => !before.includes(name)));
    await restart();
  };
  const move = async (nodes: number[]) => {
    must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes }])))[0]);
  };
  const settle = async () => {
    const incarnations = new Set<number>();
    const isSettled = () => {
      for (const one of late.journal.replicas())
        if (one.logId === logId) incarnations.add(one.incarnation);
      // Once is to be expected where the voter meets its damage only after it has sent the snapshot.
      if (incarnations.size > 2) throw new Error("The new replica is replaced again and again");
      return broker.controller.state.unsettled === 0;
    };
    await cluster.eventually("the move", isSettled, 30_000);
    await cluster.world.run(2_000);
  };
  const read = async (node: BrokerNode) => {
    const values: string[] = [];
    for (let offset = start; ;) {
      const positions = [{ topic, partition: 0, offset, maxBytes: 1 << 20 }];
      const request = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0 };
      const got = await cluster.until(
        node.broker.records.fetch({ ...request, consistency: "local" }),
      );
      if ("ok" in got) throw new Error(got.detail);
      const page = granted(got.partitions[0]);
      if (page.batches.length === 0) return values.join(" ");
      values.push(...visibleBatches(page).flatMap(valuesIn));
      offset = nextOffsetAt(page.batches.at(-1)!, 0);
    }
  };
  return { cluster, late, lose, move, settle, read };
}

describe.each([
  ["block", 1],
  ["block", 2],
  ["file", 1],
  ["file", 2],
])("a %s is lost in which the log starts, at offset %d", (what, start) => {
  test("new replicas start there too", async () => {
    const { late, lose, move, settle, read } = await startingAt(start);
    await lose(what);
    await move([3, 4, 5]);
    await settle();
    expect(await read(late)).toBe("e");
  }, 60_000);

  test("also where the voter has sent a snapshot before", async () => {
    const { late, lose, move, settle, read } = await startingAt(start);
    for (const nodes of [[3, 4], [3]]) await move(nodes).then(settle);
    await lose(what);
    await move([3, 5]);
    await settle();
    expect(await read(late)).toBe("e");
  }, 60_000);

  test("a learner gets the entries from one that has them", async () => {
    const { cluster, late, lose, move, settle, read } = await startingAt(start);
    await move([3, 4, 5]);
    late.crash();
    await cluster.world.run(5_000);
    await lose(what);
    await cluster.until(late.start());
    await settle();
    expect(await read(late)).toBe("b c d e");
  }, 60_000);
});
