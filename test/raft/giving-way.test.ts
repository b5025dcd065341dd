// A pre-candidate gives way to one with a lower id (election.ts), which may be unable to win.

import { expect, test } from "bun:test";
import { RawNode } from "../../raft/index.ts";
import { newMessage } from "../../raft/message.ts";
import type { MessageType } from "../../raft/types.ts";
import { MemoryStorage, noMembers } from "./memory-storage.ts";

test.each([1, 2, 3])("a rival that asks at the same pace is soon out of step: seed %d", (seed) => {
  const confState = { ...noMembers, voters: [1, 2, 3, 4, 5] };
  const storage = new MemoryStorage<string>({ index: 1, term: 1, confState, data: null });
  storage.hardState = { term: 1, vote: 0, commit: 1 };
  const node = new RawNode<string>({ id: 5, seed, applied: 1, preVote: true }, storage);
  const hear = (type: MessageType, from: number) =>
    node.step({ ...newMessage<string>(type, 5, from), term: 2, index: 1, logTerm: 1 });
  const { core } = node;
  const rivalTicks = core.randomizedElectionTicks;
  for (let tick = 1; tick <= 5 * rivalTicks && core.role !== "candidate"; tick++) {
    node.tick();
    if (tick % rivalTicks === 0) hear("MsgPreVote", 3);
    if (core.electionElapsed === 0) for (const from of [5, 4, 3]) hear("MsgPreVoteResp", from);
  }
  expect(core.role).toBe("candidate");
});
