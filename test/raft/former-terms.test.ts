// What belongs to a former term and comes late: each is believed by one of the mutants, and seeds seldom draw the course
// of events that it takes.

import { expect, test } from "bun:test";
import {
  appendThread,
  RawNode,
  type Entry,
  type Message,
  type MessageType,
} from "../../raft/index.ts";
import { MemoryStorage, noMembers } from "./memory-storage.ts";
import { newMessage } from "../../raft/message.ts";

function entry(index: number, term: number): Entry<string> {
  return { index, term, type: "normal", data: null, change: null, bytes: 0 };
}

function from(
  sender: number,
  type: MessageType,
  fields: Partial<Message<string>>,
): Message<string> {
  return { ...newMessage<string>(type, 1, sender), ...fields };
}

/** Node 1 of so many voters, whose log holds entries of these terms behind a snapshot of index 1. */
function nodeOf(voters: number, terms: readonly number[] = []) {
  const confState = { ...noMembers, voters: Array.from({ length: voters }, (_, i) => i + 1) };
  const storage = new MemoryStorage<string>({ index: 1, term: 1, confState, data: null });
  storage.append(terms.map((term, at) => entry(at + 2, term)));
  storage.hardState = { term: 1, vote: 0, commit: 1 };
  const node = new RawNode<string>({ id: 1, seed: 7, applied: 1, preVote: false }, storage);
  return { node, storage };
}

type Held = ReturnType<typeof nodeOf>;

/** Writes what the core wants written, and lets it know; returns what it knows of reads, and tells peers. */
function settle({ node, storage }: Held) {
  const sent: Message<string>[] = [];
  const reads: number[] = [];
  while (node.hasReady()) {
    const { messages, readStates } = node.ready();
    reads.push(...readStates.map(({ request }) => request));
    for (const message of messages) {
      if (message.to === appendThread) storage.append(message.entries);
      for (const response of message.responses)
        if (response.to === 1) node.step(response);
        else sent.push(response);
    }
  }
  return { sent, reads };
}

/** Elected by 2 and 3, who also have its first entry. */
function lead(held: Held): number {
  const { node, storage } = held;
  node.campaign();
  settle(held);
  const { term } = node.core;
  for (const voter of [2, 3]) node.step(from(voter, "MsgVoteResp", { term }));
  settle(held);
  const index = storage.lastIndex();
  for (const voter of [2, 3]) node.step(from(voter, "MsgAppResp", { term, index }));
  settle(held);
  return term;
}

test("a follower's answer to a read round of a former term confirms none of this one", () => {
  const held = nodeOf(5);
  const { node } = held;
  const first = lead(held);
  node.readIndex();
  node.step(from(2, "MsgHeartbeatResp", { term: first, context: 1 }));
  expect(settle(held).reads).toEqual([]);
  node.step(from(5, "MsgHeartbeat", { term: first + 1 }));
  settle(held);
  const second = lead(held);
  const asked = node.readIndex();
  node.step(from(4, "MsgHeartbeatResp", { term: second, context: 1 }));
  expect(settle(held).reads).toEqual([]);
  node.step(from(5, "MsgHeartbeatResp", { term: second, context: 1 }));
  expect(settle(held).reads).toEqual([asked.ok ? asked.request : 0]);
});

test("a refused snapshot acknowledges what is committed, and not the tail of a former term", () => {
  const held = nodeOf(3, [1, 1, 1, 1]);
  const { node } = held;
  node.step(from(2, "MsgApp", { term: 2, index: 2, logTerm: 1, commit: 2 }));
  settle(held);
  const { confState } = held.storage.initialState();
  const snapshot = { index: 2, term: 1, confState, data: null };
  node.step(from(2, "MsgSnap", { term: 2, snapshot }));
  expect(settle(held).sent).toMatchObject([{ type: "MsgAppResp", index: 2, reject: false }]);
  expect(node.core.log.lastIndex()).toBe(5);
});

test.each([0, 2])(
  "a probe is told of a tail of the leader's term, and not of a former one's: commit index %d",
  (commit) => {
    const held = nodeOf(3, [1, 1, 1]);
    const { node } = held;
    const probe = from(2, "MsgApp", { term: 2, index: 1, logTerm: 1 });
    node.step(from(2, "MsgApp", { term: 2, index: Math.max(1, commit), logTerm: 1, commit }));
    settle(held);
    node.step(probe);
    expect(settle(held).sent).toMatchObject([{ index: Math.max(1, commit), reject: false }]);
    node.step(from(2, "MsgApp", { term: 2, index: 3, logTerm: 1, entries: [entry(4, 2)] }));
    settle(held);
    node.step(probe);
    expect(settle(held).sent).toMatchObject([{ index: 4, reject: false }]);
  },
);

test.each([0, 2])("a probe commits as far as its answer reaches: commit index %d", (commit) => {
  const { node } = nodeOf(3, [1, 1, 1]);
  const probe = from(2, "MsgApp", { term: 2, index: 1, logTerm: 1, commit: 9 });
  node.step(from(2, "MsgApp", { term: 2, index: Math.max(1, commit), logTerm: 1, commit }));
  node.step(probe);
  expect(node.core.log.committed).toBe(Math.max(1, commit));
  node.step(from(2, "MsgApp", { term: 2, index: 3, logTerm: 1, entries: [entry(4, 2)] }));
  node.step(probe);
  expect(node.core.log.committed).toBe(4);
});

test("a write of a former term does not attest an entry that was replaced and came back", () => {
  const { node } = nodeOf(3);
  const written = (leader: number, term: number, of: number): Message<string> => {
    const entries = [entry(2, of)];
    node.step(from(leader, "MsgApp", { term, index: 1, logTerm: 1, entries }));
    const append = node.ready().messages.find(({ to }) => to === appendThread)!;
    return append.responses.find(({ type }) => type === "MsgStorageAppendResp")!;
  };
  const first = written(2, 2, 2);
  written(3, 3, 3);
  const last = written(2, 4, 2);
  // The disk holds the entry of term 2 now, will hold that of term 3, and then the first one again.
  node.step(first);
  expect(node.core.log.unstable.entries).toMatchObject([{ index: 2, term: 2 }]);
  node.step(last);
  expect(node.core.log.unstable.entries).toEqual([]);
});

test("a write that kept entries of a former term does not attest those that took their places since", () => {
  const { node } = nodeOf(3);
  const written = (message: Message<string>): Message<string> => {
    node.step(message);
    const append = node.ready().messages.find(({ to }) => to === appendThread)!;
    return append.responses.find(({ type }) => type === "MsgStorageAppendResp")!;
  };
  const at = { index: 1, logTerm: 1 };
  written(from(2, "MsgApp", { term: 2, ...at, entries: [entry(2, 2), entry(3, 2)] }));
  const first = written(from(3, "MsgHeartbeat", { term: 3 }));
  const entries = [entry(2, 3), entry(3, 3)];
  written(from(3, "MsgApp", { term: 3, ...at, entries, commit: 3 }));
  // The disk still holds those of term 2, and what it holds would be applied.
  node.step(first);
  expect(node.core.log.unstable.entries).toMatchObject(entries);
  expect(node.hasReady()).toBe(false);
});

test("a vote for entries that a crash took does not elect the shorter log", () => {
  const { storage } = nodeOf(3);
  const voter = new RawNode<string>({ id: 2, seed: 7, applied: 1 }, nodeOf(3, [1]).storage);
  const started = () => new RawNode<string>({ id: 1, seed: 7, applied: 1 }, storage);
  /** What node 2 grants of that which leaves before any write is done. */
  const answers = (node: RawNode<string>): Message<string>[] => {
    for (const message of node.ready().messages) if (message.to === 2) voter.step(message);
    const responses = voter.ready().messages.flatMap(({ responses }) => responses);
    return responses.filter(({ to, reject }) => to === 1 && !reject);
  };
  // Nodes 2 and 3 have entry 2, so it is committed. Node 1 is still writing it.
  const before = started();
  before.step(from(3, "MsgApp", { term: 1, index: 1, logTerm: 1, entries: [entry(2, 1)] }));
  before.campaign();
  before.campaign();
  const [timely, late] = answers(before);
  before.step(timely);
  before.step({ ...timely, from: 3 });
  expect(before.core.role).toBe("candidate");
  const votes = answers(before);
  const node = started();
  node.campaign();
  for (const message of [late, ...votes]) {
    settle({ node, storage });
    node.step(message);
  }
  expect(node.core.role).toBe("candidate");
});
