// Mutants of committed offsets that take one exact course of events, and faults that rebalances once had.

import type { Mutant } from "./mutant-list.ts";

const ofRebalances = [
  {
    id: "a refused member converts a classic group",
    file: "src/groups/consumer/conversion.ts",
    find: "if (fault !== null) return fault;",
    replace: "",
    test: "test/groups/conversion.test.ts",
  },
  {
    id: "a new coordinator knows only the chosen protocol",
    file: "src/groups/classic/classic-group.ts",
    find: "protocols.length > 0 ? protocols : [chosen]",
    replace: "[chosen]",
  },
  {
    id: "new ids of static members are not written",
    file: "src/groups/classic/rebalance.ts",
    find: "writeNewIds(turn, group);",
    replace: "",
  },
  {
    id: "a rebalance that begins anew forgets assignments",
    test: "test/groups/conversion.test.ts",
    file: "src/groups/classic/rebalance.ts",
    find: "if (member.syncing === null) continue;",
    replace: "member.assignment = new Uint8Array(0); if (member.syncing === null) continue;",
  },
  {
    id: "librdkafka's user data prevents a conversion",
    file: "src/groups/consumer/conversion.ts",
    find: " && !stockAssignors.has(group.protocol)",
    replace: "",
  },
  {
    id: "a static member's other topics are not heard",
    file: "src/groups/classic/join-group.ts",
    find: " && readsSame",
    replace: "",
  },
  {
    id: "kafka-go's subscription is not read",
    file: "src/groups/consumer-protocol.ts",
    find: " ?? readUpTo(0)",
    replace: "",
  },
  {
    id: "the last new member turns classic, and its group does not",
    file: "src/groups/consumer/classic-members.ts",
    find: "if (canBecomeClassic(joined))",
    replace: "if (false)",
    test: "test/groups/conversion.test.ts",
  },
  {
    id: "a pattern gets no share of what others read",
    file: "src/groups/consumer/patterns.ts",
    find: 'hasFound ? "the topics of a pattern changed" : null',
    replace: "null",
  },
  {
    id: "a static member inherits a pattern",
    file: "src/groups/consumer/consumer-heartbeat.ts",
    find: "request.memberEpoch === epochs.join ? blankMember.metadata : before",
    replace: "before",
  },
  {
    id: "a sync after a conversion to classic is fatal",
    file: "src/groups/classic/sync-group.ts",
    find: 'if (group.phase === "PreparingRebalance") return',
    replace:
      'if (group.phase === "PreparingRebalance" && request.protocol === group.protocol) return',
  },
  {
    id: "a sync after a conversion from classic is fatal",
    file: "src/groups/consumer/classic-members.ts",
    find: "({ name }) => name === (protocol ?? name)",
    replace: "({ name }, at) => at === 0 && name === (protocol ?? name)",
  },
  {
    id: "a static member's restart loses the second cooperative round",
    file: "src/groups/classic/join-group.ts",
    find: " && !pendingRevocations(group).has(replaced.memberId)",
    replace: "",
  },
  {
    id: "a conversion hands out what is still to be revoked",
    file: "src/groups/consumer/conversion.ts",
    find: "withIds(turn, revoked)",
    replace: "withIds(turn, [])",
  },
  {
    id: "a conversion reads a subscription under a protocol that was dropped",
    file: "src/groups/consumer/conversion.ts",
    find: "member.protocols[0].metadata",
    replace: "group.metadataOf(member)",
  },
  {
    id: "user data of the former assignor prevents a conversion",
    test: "test/groups/conversion.test.ts",
    file: "src/groups/consumer/conversion.ts",
    find: "!stockAssignors.has(group.protocol)",
    replace: 'group.protocol !== "cooperative-sticky"',
  },
  {
    id: "offsets expire while a member is told its id",
    file: "src/groups/sweep.ts",
    find: "state === undefined || hasMembers(turn, groupId)",
    replace: "state === undefined || turn.memory.classic.has(groupId) || hasMembers(turn, groupId)",
  },
  {
    id: "an empty group that turns classic forgets when it was left",
    file: "src/groups/machine.ts",
    find: ", group.record(consumer.group.rebalanceTime)",
    replace: "",
  },
];

export const groupMutants: readonly Mutant[] = [
  ...ofRebalances.map((one) => ({ test: "test/groups/rebalances.test.ts", ...one })),
  {
    id: "a deposed coordinator answers a commit that it has stored already",
    file: "src/groups/machine.ts",
    find: "if (changes.has(request.kind)) turn.confirm();",
    replace: "",
    test: "test/broker/groups.test.ts",
  },
  {
    id: "a coordinator that lags behind the metadata drops a poll's commit",
    file: "src/groups/machine.ts",
    find: "turn.memory.unheard = findUnheard(turn);",
    replace: "",
    test: "test/groups/poll.test.ts",
  },
  {
    id: "a candidate leaves its part of a list to the former leader",
    file: "src/broker/coordinators.ts",
    find: 'if (scope === "here") await awaitOwnElection(log);',
    replace: "",
    test: "test/broker/moving-lists.test.ts",
  },
];
