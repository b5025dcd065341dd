// A restored replica answers before it is marked. Only its node's quarantine tells that it may have forgotten.

import { expect, test } from "bun:test";

import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { backUp } from "./written-partition.ts";

test.each(["answer", "metadata"])(
  "a restored replica vouches for no other: late %s",
  async (late) => {
    const cluster = await BrokerCluster.of(5);
    const { world } = cluster;
    const [{ broker }, , lagging, holder, loser] = cluster.nodes;
    const restoreHolder = backUp(holder);
    const write = async (value: string): Promise<void> => {
      must(await cluster.until(cluster.append(1, "t", [value])));
      await world.run(1_000);
    };
    must(await cluster.until(broker.topics.create({ name: "t", replicas: [[5, 4, 3]] })));
    await write("a");
    const leader = loser.host.replica(`${broker.topics.named("t")!.topicId}/0`)!;
    loser.diskMs.append = 100;
    await cluster.until(lagging.loseVote(leader.logId));
    lagging.crash();
    await cluster.until(lagging.start());
    const hasSuccessor = () => (lagging.host.incarnationOf(leader.logId) ?? 0) > 1;
    await cluster.eventually(
      "the learner",
      () => hasSuccessor() && leader.members.learners.length === 1,
    );
    const { lastIndex } = leader;
    await cluster.eventually("the promotion", () => leader.lastIndex > lastIndex);
    // It does not hear of the commit.
    await world.run(50);
    lagging.crash();
    loser.diskMs.append = 1;
    await write("a");
    const restoreLoser = backUp(loser);
    await write("b");
    restoreLoser();
    restoreHolder();
    for (const node of [lagging, loser]) await cluster.until(node.start());
    await world.run(4_000);
    loser.crash();
    await cluster.until(loser.start());
    const call = loser.calls.call.bind(loser.calls);
    loser.calls.call = async (request) => {
      const answer = await call(request);
      const isWitness = request.to === holder.nodeId && request.verb === "log-ends";
      if (late === "answer" && isWitness && holder.host.stored(leader.logId) !== null)
        await sleep(world, 700);
      return answer;
    };
    await world.run(2_000);
    if (late === "metadata") cluster.network.isolate(5, [1, 2]);
    await cluster.until(holder.start());
    await world.run(4_000);
    cluster.network.heal();
    const refused = await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 5_000 }));
    expect(refused).toMatchObject({ ok: false });
  },
  60_000,
);
