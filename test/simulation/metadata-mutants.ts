// Mutants of what keeps the controller's only voter and its learners together where its disk is damaged.

import type { Mutant } from "./mutant-list.ts";

const test = "test/broker/damaged-metadata.test.ts";
const singleNode = "test/simulation/damaged-single-node.test.ts";
const wholeNodes = "test/simulation/damaged-voter.test.ts";

export const metadataMutants: readonly (Mutant & { readonly test: string })[] = [
  {
    id: "a newcomer that never came keeps a damaged voter from starting",
    file: "src/cluster/damaged-metadata.ts",
    find: "if (!alone) return",
    replace: "if (alone) return",
    test,
  },
  {
    id: "a learner gets nothing in place of a lost command",
    file: "src/consensus/durable-log.ts",
    find: "if (machine.cutLog !== undefined) {",
    replace: "if (machine.cutLog !== undefined && lo < 0) {",
    test,
  },
  {
    id: "a replay passes over a command that a learner has",
    file: "src/consensus/lost-commands.ts",
    find: "holders.length === 0) {",
    replace: "holders.length >= 0) {",
    test,
  },
  {
    id: "a replay waits for a command that no learner has",
    file: "src/consensus/lost-commands.ts",
    find: "?? Infinity) > index",
    replace: "?? Infinity) > 0",
    test,
  },
  {
    id: "a replay takes no command from a learner that lacks a later damaged one",
    file: "src/consensus/lost-commands.ts",
    find: "if (entries.length > 0) return entries;",
    replace: "if (entries.length < 0) return entries;",
    test,
  },
  {
    id: "a learner keeps its metadata after an accepted loss",
    file: "src/cluster/recovery-order.ts",
    find: "return await replaceOthersMetadata(controller, used);",
    replace: "return;",
    test,
  },
  {
    id: "--accept-loss replaces a learner without need",
    file: "src/node/accept-loss.ts",
    find: "notGiven === null && waiting === null",
    replace: "false",
    test: wholeNodes,
  },
  {
    id: "a voter that has lost its last command passes for an older copy",
    file: "src/broker/create-broker.ts",
    find: "await host.fetchLastCommands();",
    replace: "",
    test: wholeNodes,
  },
  {
    id: "a lost tail is fetched only if it was known to be committed",
    file: "src/consensus/lost-tail.ts",
    find: "hasLostVote(state) || ",
    replace: "",
    test: wholeNodes,
  },
  {
    id: "a restored voter takes the tail of its former life",
    file: "src/consensus/lost-tail.ts",
    find: "time >= state.lastTime",
    replace: "true",
    test: wholeNodes,
  },
  {
    id: "a start passes over a damaged command unasked",
    file: "src/node/metadata-loss.ts",
    find: "options.acceptLoss !== true && !isOrdered",
    replace: "false",
    test: singleNode,
  },
  {
    id: "a command that was given up ends the next start too",
    file: "src/node/node.ts",
    find: "if (core.loss.hasPassedOver) broker.controller.cutLog();",
    replace: "",
    test: singleNode,
  },
  {
    id: "retention goes by configs that may lack a change",
    file: "src/broker/cleanup-hold.ts",
    find: "if (isHeld) return",
    replace: "if (false) return",
    test: singleNode,
  },
  {
    id: "retention goes on after the disk has lost its last write",
    file: "src/node/metadata-loss.ts",
    find: " || mayBeShort",
    replace: "",
    test: singleNode,
  },
  {
    id: "a learner deletes while its voter holds cleanup",
    file: "src/broker/cleanup-hold.ts",
    find: "head === true",
    replace: "false",
    test: wholeNodes,
  },
  {
    id: "a voter that is starting passes for an older program, which holds no cleanup",
    file: "src/broker/create-broker.ts",
    find: "= serveHold(calls);",
    replace: "= (isHeld: boolean) => serveHold(calls)(isHeld);",
    test: wholeNodes,
  },
  {
    id: "a damaged state is not taken from its copy",
    file: "src/consensus/applier.ts",
    find: "machine.readCopy?.() ?? null",
    replace: "null",
    test: singleNode,
  },
  {
    id: "a copy of the state is taken that the log does not continue",
    file: "src/consensus/applier.ts",
    find: "journal.term(replica, index) !== copy.start.prevTerm",
    replace: "false",
    test: singleNode,
  },
  {
    id: "a node that has lost its auth mode comes up open",
    file: "src/node/security.ts",
    find: "controller.alone && mayHaveLostMode",
    replace: "false && mayHaveLostMode",
    test: singleNode,
  },
  {
    id: "a learner that was given up refuses its voter's folder",
    file: "src/cluster/older-metadata.ts",
    find: "learner < incarnationMin",
    replace: "learner < 0",
    test: wholeNodes,
  },
  {
    id: "the voter of two asks to be let in anew",
    file: "src/cluster/damaged-metadata.ts",
    find: "isOnlyVoter: true",
    replace: "isOnlyVoter: false",
    test: wholeNodes,
  },
  {
    id: "a read hears of damage while the metadata is replaced",
    file: "src/cluster/refresh-metadata.ts",
    find: "!barrier.ok && controller.isBeingReplaced",
    replace: "false",
    test: "test/simulation/copied-folders.test.ts",
  },
];
