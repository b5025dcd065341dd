// A leader whose log lacks what a member has committed: possible only after replicas lost what they had acknowledged.

import { expect, test } from "bun:test";
import { PartedLog, RawNode, type Message } from "../../raft/index.ts";
import { MemoryStorage, noMembers } from "./memory-storage.ts";
import { newMessage } from "../../raft/message.ts";
import type { Entry, MessageType } from "../../raft/types.ts";

const confState = { ...noMembers, voters: [1, 2, 3] };
const entry = (index: number, term: number): Entry<string> => {
  return { index, term, type: "normal", data: null, change: null, bytes: 0 };
};
const from = (
  sender: number,
  type: MessageType,
  fields: Partial<Message<string>>,
): Message<string> => ({ ...newMessage<string>(type, 1, sender), ...fields });

/** Node 1 with entries 2 to 6 of term 1 behind a snapshot of index 1, committed up to 5. */
function node(): RawNode<string> {
  const storage = new MemoryStorage<string>({ index: 1, term: 1, confState, data: null });
  storage.append([2, 3, 4, 5, 6].map((index) => entry(index, 1)));
  storage.hardState = { term: 1, vote: 0, commit: 5 };
  return new RawNode<string>({ id: 1, seed: 7, applied: 5, preVote: false }, storage);
}

const appends: readonly [string, Partial<Message<string>>, number | null][] = [
  ["of another entry", { index: 3, logTerm: 1, entries: [entry(4, 2)] }, 4],
  [
    "that differs in its midst and goes on behind the commit index",
    { index: 3, logTerm: 1, entries: [entry(4, 1), entry(5, 2), entry(6, 2), entry(7, 2)] },
    5,
  ],
  ["that replaces the uncommitted tail", { index: 5, logTerm: 1, entries: [entry(6, 2)] }, null],
  ["that repeats what is there", { index: 2, logTerm: 1, entries: [entry(3, 1)] }, null],
  ["that begins where the log is compacted", { index: 0, entries: [entry(1, 1)] }, null],
];
for (const [which, fields, partedAt] of appends)
  test(`an append ${which} ${partedAt === null ? "is taken" : "parts the logs"}`, () => {
    const append = from(2, "MsgApp", { term: 2, commit: 2, ...fields });
    let thrown: unknown = null;
    try {
      node().step(append);
    } catch (error) {
      thrown = error;
    }
    expect(thrown instanceof PartedLog ? thrown.index : thrown).toBe(partedAt);
  });

const snapshotOf = (index: number, term: number) => ({ index, term, confState, data: null });
const sequels: readonly [string, MessageType, Partial<Message<string>>, number][] = [
  ["an append behind a common entry", "MsgApp", { index: 2, logTerm: 1 }, 3],
  ["an append that cannot be compared", "MsgApp", { index: 0 }, 1],
  ["an earlier snapshot", "MsgSnap", { snapshot: snapshotOf(3, 2) }, 2],
  ["a later snapshot", "MsgSnap", { snapshot: snapshotOf(9, 2) }, 2],
  ["a leader that counts on a match", "MsgHeartbeat", { commit: 4 }, 2],
];
for (const [which, type, fields, index] of sequels)
  test(`appends behind other entries than the committed ones are refused, and ${which} parts the logs`, () => {
    const follower = node();
    for (const at of [5, 4]) follower.step(from(2, "MsgApp", { term: 2, index: at, logTerm: 2 }));
    follower.step(from(2, "MsgHeartbeat", { term: 2 }));
    const sent = follower.ready().messages.flatMap(({ responses }) => responses);
    const answers = sent.filter((one) => one.type === "MsgAppResp");
    expect(answers.map(({ reject }) => reject)).toEqual([true, true]);
    expect(() => follower.step(from(2, type, { term: 2, ...fields }))).toThrow(
      expect.objectContaining({ index }),
    );
  });

test("a later leader that has the committed entries is followed", () => {
  const follower = node();
  follower.step(from(2, "MsgApp", { term: 2, index: 5, logTerm: 2 }));
  follower.step(from(3, "MsgApp", { term: 3, index: 5, logTerm: 1, entries: [entry(6, 3)] }));
  expect(follower.core.log.lastTerm()).toBe(3);
});

test("a snapshot of another entry than the committed one parts the logs", () => {
  const snapshot = snapshotOf(4, 2);
  expect(() => node().step(from(2, "MsgSnap", { term: 3, snapshot }))).toThrow(PartedLog);
});

/** Its disk answers. Returns what it sends to others. */
function settle(raw: RawNode<string>): Message<string>[] {
  const sent: Message<string>[] = [];
  while (raw.hasReady())
    for (const message of raw.ready().messages.flatMap((one) => [one, ...one.responses]))
      if (message.to === raw.core.id) raw.step(message);
      else sent.push(message);
  return sent;
}

const uncompared: readonly [string, MessageType, Partial<Message<string>>][] = [
  ["an empty append", "MsgApp", { index: 4, logTerm: 1 }],
  ["an append that cannot be compared", "MsgApp", { index: 0, entries: [entry(1, 1)] }],
  ["an earlier snapshot", "MsgSnap", { snapshot: snapshotOf(3, 1) }],
];
for (const [which, type, fields] of uncompared)
  test(`a commit index that answers ${which} is no copy of the leader's other entry there`, () => {
    const storage = new MemoryStorage<string>(snapshotOf(4, 1));
    storage.hardState = { term: 1, vote: 0, commit: 4 };
    const leader = new RawNode<string>({ id: 2, seed: 7, applied: 4, preVote: false }, storage);
    leader.campaign();
    settle(leader);
    leader.step({ ...from(3, "MsgVoteResp", { term: 2 }), to: 2 });
    storage.append([entry(5, 2)]);
    settle(leader);
    const holder = node();
    holder.step(from(2, type, { term: 2, ...fields }));
    leader.step(settle(holder).find((one) => one.type === "MsgAppResp")!);
    expect([leader.core.log.lastIndex(), leader.core.log.committed]).toEqual([5, 4]);
    const probe = settle(leader).find(({ to }) => to === 1)!;
    expect(() => holder.step(probe)).toThrow(PartedLog);
  });

test("an acknowledgement beyond the leader's log counts for nothing", () => {
  const leader = node();
  leader.campaign();
  settle(leader);
  leader.step(from(2, "MsgVoteResp", { term: 2 }));
  expect(leader.core.log.lastIndex()).toBe(7);
  leader.step(from(2, "MsgAppResp", { term: 2, index: 9 }));
  expect(leader.core.tracker.progress(2)).toMatchObject({ match: 0, next: 7 });
  expect(leader.core.log.committed).toBe(5);
});

test("a follower of one other voter refuses a commit index beyond its log; one of two others stops", () => {
  const heartbeat = from(2, "MsgHeartbeat", { term: 2, commit: 9 });
  expect(() => node().step(heartbeat)).toThrow("was the log shortened?");
  const pair = { ...noMembers, voters: [1, 2] };
  const storage = new MemoryStorage<string>({ index: 1, term: 1, confState: pair, data: null });
  const follower = new RawNode<string>({ id: 1, seed: 7, applied: 1, preVote: false }, storage);
  follower.step(heartbeat);
  const refusal = { type: "MsgAppResp", reject: true, index: 9, rejectHint: 1, logTerm: 1 };
  const sent = follower.ready().messages.flatMap(({ responses }) => responses);
  expect(sent).toContainEqual(expect.objectContaining(refusal));
});

test("a follower that waits to be led back to where the logs part serves no read", () => {
  const follower = node();
  follower.step(from(2, "MsgApp", { term: 2, index: 5, logTerm: 2 }));
  follower.step(from(2, "MsgReadIndexResp", { term: 2, index: 5, context: 1 }));
  expect(follower.ready().readStates).toEqual([]);
});

test("a late answer with a guessed term takes back no match that was compared", () => {
  const leader = node();
  leader.campaign();
  settle(leader);
  leader.step(from(2, "MsgVoteResp", { term: 2 }));
  leader.step(from(2, "MsgAppResp", { term: 2, index: 7 }));
  leader.step(from(2, "MsgAppResp", { term: 2, index: 5, logTerm: 9 }));
  expect(leader.core.tracker.progress(2)!.match).toBe(7);
});
