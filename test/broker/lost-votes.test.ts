// A replica with the mark of a lost vote, in a log that cannot replace it without that vote (consensus/vote-floor.ts).

import { expect, test } from "bun:test";

import { hasLostVote } from "../../src/consensus/recollection.ts";
import { isSilenced } from "../../src/consensus/replica-faults.ts";
import { refuse } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move, runLostVote, writeToLose, type LostVoteCase } from "./lost-vote-sweep.ts";

test.each<LostVoteCase>([
  { from: [1, 2], to: [1, 3], loser: 3, loss: "at the restart", step: 7 },
  { from: [1, 2], to: [1, 3], loser: 1, loss: "at the restart", step: 10 },
  { from: [1, 2], to: [1, 3], loser: 2, loss: "at the restart", step: 1 },
  { from: [1, 2], to: [2, 3], loser: 2, loss: "before the move", step: 9 },
  { from: [1, 2], to: [1, 3, 4], loser: 2, loss: "before the move", step: 6 },
  { from: [1], to: [1, 2, 3], loser: 1, loss: "before the move", step: 5 },
  { from: [1], to: [2, 3], loser: 3, loss: "at the restart", step: 16 },
])("a lost write and a restart stop no move: %j", async (row) => {
  expect(await runLostVote(row)).toBe(true);
});

test("a look for damage does not silence one of two voters that hears of a third", async () => {
  const cluster = await BrokerCluster.of(3);
  const [{ broker }, loser] = cluster.nodes;
  const loseWrite = await writeToLose(cluster, loser);
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 2]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(500);
  loser.crash();
  loseWrite();
  await cluster.until(loser.start());
  await cluster.world.run(3_000);
  await move(cluster, 1, [1, 2, 3]);
  const replica = loser.host.replica(`${broker.topics.named("t")!.topicId}/0`)!;
  await cluster.eventually("the third voter", () => replica.members.voters.length === 3);
  await cluster.world.run(100);
  replica.lookForDamage();
  expect([hasLostVote(loser.journal.state(replica.number)), replica.damaged]).toEqual([
    true,
    false,
  ]);
});

/** The voters are `holder` and `loser`, which is down and has lost "b". `former` lacks it too, and has missed its removal. */
async function lostBesideFormerVoter() {
  const cluster = await BrokerCluster.of(5);
  const [{ broker }, , holder, former, loser] = cluster.nodes;
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[3, 5]] })));
  await move(cluster, 1, [3, 4, 5]);
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  must(await cluster.until(cluster.append(3, "t", ["a"])));
  await cluster.world.run(1_000);
  const logId = `${broker.topics.named("t")!.topicId}/0`;
  const copy = loser.store.copy();
  former.crash();
  must(await cluster.until(cluster.append(3, "t", ["b"])));
  // Unreported, so that the former voter keeps its replica.
  const leader = holder.host.replica(logId)!;
  leader.confirmMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  await move(cluster, 1, [3, 5]);
  await cluster.eventually("two voters", () => leader.members.voters.length === 2);
  await cluster.world.run(1_000);
  loser.crash();
  loser.store = copy;
  await cluster.until(former.start());
  const stored = () => [...loser.journal.replicas()].find((one) => one.logId === logId)!;
  const expectNoLoss = async (): Promise<void> => {
    const writes = [4, 5].map((via) => cluster.append(via, "t", ["x"], { timeoutMs: 6_000 }));
    expect(await cluster.until(Promise.all(writes))).toMatchObject([{ ok: false }, { ok: false }]);
    await cluster.until(holder.start());
    must(await cluster.until(cluster.append(3, "t", ["c"])));
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
  };
  return { cluster, holder, former, loser, term: leader.role.term, stored, expectNoLoss };
}

test("a replica that votes again does so in a new term, and for no log that lacks what it lost", async () => {
  const { cluster, holder, loser, term, stored, expectNoLoss } = await lostBesideFormerVoter();
  await cluster.until(loser.start());
  await cluster.eventually("the floor", () => stored().voteFloor);
  holder.crash();
  expect(stored().hardState.term).toBeGreaterThan(term);
  await expectNoLoss();
});

test("a replica does not vote again before all others have answered", async () => {
  const { cluster, holder, former, loser, stored, expectNoLoss } = await lostBesideFormerVoter();
  former.crash();
  await cluster.until(loser.start());
  await cluster.world.run(6_000);
  expect(stored().voteFloor).toBeNull();
  holder.crash();
  await cluster.until(former.start());
  await expectNoLoss();
});

test("a replica that has voted again is silent after a restart, until it has caught up", async () => {
  const { cluster, holder, loser, stored, expectNoLoss } = await lostBesideFormerVoter();
  await cluster.until(loser.start());
  await cluster.eventually("the floor", () => stored().voteFloor);
  holder.crash();
  await cluster.world.run(5_000);
  loser.crash();
  await cluster.until(loser.start());
  expect(isSilenced(stored(), loser.nodeId)).toBe(true);
  await expectNoLoss();
});
