// Mutants: one-line bugs that consensus systems really had, each to be planted alone, to see that the simulators
// notice.
//
// Promise: `find` occurs exactly once in the file (mutants.test.ts checks that), so that a change of the source cannot
// leave a mutant behind in silence. `bug` is what it does, in the words of ../shared/reference/raft.md section 2 and 4.
// Left to others: planting and running (mutants.ts, mutant-verdict.ts).

import { atomicMutants } from "./atomic-mutants.ts";
import type { FaultKind, Scenario } from "./cluster/scenario.ts";
import { clientMutants } from "./client-mutants.ts";
import { compactionMutants } from "./compaction-mutants.ts";
import type { Episode } from "./controller/simulation.ts";
import { drawnMutants } from "./drawn-mutants.ts";
import { groupMutants } from "./group-mutants.ts";
import { interruptionMutants } from "./interruption-mutants.ts";
import { jobMutants } from "./job-mutants.ts";
import { journalMutants } from "./journal-mutants.ts";
import { lastCopyMutants } from "./last-copy-mutants.ts";
import { lineMutants } from "./line-mutants.ts";
import { lostWriteMutants } from "./lost-write-mutants.ts";
import { registryMutants } from "./registry-mutants.ts";
import { relayMutants } from "./relay-mutants.ts";
import { secondVoterMutants } from "./second-voter-mutants.ts";
import { readingMutants } from "./reading-mutants.ts";
import { deletionMutants } from "./deletion-mutants.ts";
import { mendedMutants } from "./mended-faults.ts";
import { metadataMutants } from "./metadata-mutants.ts";
import { restoreMutants } from "./restore-mutants.ts";
import { successorMutants } from "./successor-mutants.ts";
import { testedMutants } from "./tested-mutants.ts";
import { clockMutants } from "./clock-mutants.ts";
import { nodeMutants } from "./node-mutants.ts";
import { placementMutants } from "./placement-mutants.ts";
import { upkeepMutants } from "./upkeep-mutants.ts";
import { tierMutants } from "./tier-mutants.ts";
import { shareMutants } from "./share-mutants.ts";
import { transactionMutants } from "./transaction-mutants.ts";

export interface Edit {
  /** From the root. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
}

export interface Mutant extends Edit {
  readonly id: string;
  /** Takes out a second guard, in another file, that would keep the harm away by itself. */
  readonly also?: Edit;
  /** The faults under which it does harm; left out: the cluster's seeds say. */
  readonly faults?: readonly FaultKind[];
  /** The scenarios in which it does harm: other seeds are passed over, and not counted. */
  readonly where?: (scenario: Scenario) => boolean;
  /** It meets the seeds of whole nodes (controller/simulation.ts), drawn from these episodes. */
  readonly episodes?: readonly Episode[];
  /** The test that must fail with it: for harm that takes one exact course of events, which seeds seldom draw. */
  readonly test?: string;
}

const election = "raft/election.ts";
const log = "raft/log.ts";
const core = "raft/core.ts";
const replication = "raft/replication.ts";
const membership = "raft/membership.ts";
const durable = "src/consensus/durable-log.ts";
const driver = "src/consensus/raft-driver.ts";

export const coreMutants: readonly Mutant[] = [
  {
    id: "forgets its vote when it steps down",
    file: election,
    find: "  if (core.term !== term) {\n    core.term = term;",
    replace: "  if (core.term <= term) {\n    core.term = term;",
  },
  {
    id: "votes twice in a term",
    file: election,
    find: "const free = core.vote === 0 && core.lead === 0;",
    replace: "const free = core.lead === 0;",
  },
  {
    id: "forgets its vote in a restart",
    file: core,
    find: "this.vote = state?.vote ?? 0;",
    replace: "this.vote = 0;",
  },
  {
    id: "tells its vote before it is on disk",
    file: core,
    find: "if (messageTypes[message.type].afterAppend) {",
    replace:
      'if (messageTypes[message.type].afterAppend && (message.type !== "MsgVoteResp" || message.to === this.id)) {',
  },
  {
    id: "acknowledges entries before they are on disk",
    file: core,
    find: "if (messageTypes[message.type].afterAppend) {",
    replace:
      'if (messageTypes[message.type].afterAppend && (message.type !== "MsgAppResp" || message.to === this.id)) {',
  },
  {
    id: "leader counts its own entries before they are on disk",
    file: replication,
    find: "  message.index = index;\n  core.send(message);\n  return true;",
    replace:
      "  message.index = index;\n  core.send(message);\n  core.tracker.progress(core.id)?.maybeUpdate(index);\n  return true;",
  },
  {
    id: "leads by the votes of others alone",
    file: election,
    find: "return core.tracker.votes.get(core.id) === true;",
    replace: "return true;",
  },
  {
    id: "commits entries of former terms by counting",
    file: log,
    find: "if (index <= this.committed || !this.matches(index, term)) return false;",
    replace: "if (index <= this.committed || term === 0) return false;",
  },
  {
    id: "leader appends no entry of its own",
    file: election,
    find: '  appendAsLeader(core, [ownEntry(core, "normal", 0)]);',
    replace: "  void [appendAsLeader, ownEntry];",
  },
  {
    id: "heartbeat commits beyond the match",
    file: "raft/sending.ts",
    find: "message.commit = Math.min(progress.match, core.log.committed);",
    replace: "message.commit = core.log.committed;",
  },
  {
    id: "follower truncates entries that match",
    file: log,
    find: "while (at < entries.length && this.matches(entries[at].index, entries[at].term)) at++;",
    replace: "",
  },
  {
    id: "follower keeps a conflicting entry",
    file: log,
    find: "while (at < entries.length && this.matches(entries[at].index, entries[at].term)) at++;",
    replace: "while (at < entries.length && entries[at].index <= this.lastIndex()) at++;",
  },
  {
    id: "follower appends without the entry before",
    file: log,
    find: "if (!this.matches(previous.index, previous.term)) return null;",
    replace: "if (previous.index > this.lastIndex()) return null;",
  },
  {
    id: "votes for a shorter log",
    file: log,
    find: "return their.term > term || (their.term === term && their.index >= this.lastIndex());",
    replace: "return their.term >= term;",
  },
  {
    id: "votes for an older log",
    file: log,
    find: "return their.term > term || (their.term === term && their.index >= this.lastIndex());",
    replace: "return their.index >= this.lastIndex() || their.term > term;",
  },
  {
    id: "pre-vote raises the term",
    file: "raft/step.ts",
    find: 'if (type === "MsgPreVote" || (type === "MsgPreVoteResp" && !message.reject)) return true;',
    replace: 'if (type === "MsgPreVoteResp" && !message.reject) return true;',
  },
  {
    id: "counts a pre-vote as a vote",
    file: "raft/step.ts",
    find: '      if (core.role === "preCandidate") handleVoteResponse(core, message);',
    replace: "      handleVoteResponse(core, message);",
  },
  {
    id: "next falls to match",
    file: "raft/progress.ts",
    find: "this.next = Math.max(this.next, index + 1);",
    replace: "this.next = Math.max(this.next, index);",
  },
  {
    id: "window is never freed",
    file: replication,
    find: "    progress.inflights.freeTo(index);",
    replace: "    progress.inflights.freeTo(0);",
  },
  {
    id: "sends nothing when the window is full",
    file: "raft/sending.ts",
    find: 'if (progress.state === "replicate" && progress.inflights.full()) return noEntries;',
    replace:
      'if (progress.state === "replicate" && progress.inflights.full()) return "unavailable";',
  },
  {
    id: "an answer to an older heartbeat confirms a read",
    file: "raft/read-requests.ts",
    find: "this.#waiting.length === 0 ? 0 : this.#confirmed + this.#waiting.length;",
    replace: "this.#waiting.length === 0 ? 0 : 2 ** 40;",
  },
  {
    id: "reads before its own term has committed",
    file: "raft/reads.ts",
    find: "if (core.committedInTerm()) ask(core, message);\n  else",
    replace: "if (core.term > 0) ask(core, message);\n  else",
  },
  {
    id: "reads without asking anybody",
    file: "raft/reads.ts",
    find: 'return settings.readOnly === "leaseBased" && core.leadTransferee === 0;',
    replace: 'return settings.readOnly !== "leaseBased" || core.leadTransferee === 0;',
  },
  {
    id: "joint: commits by one majority",
    file: "raft/quorum.ts",
    find: "return Math.min(incoming, majorityCommitted(voters.outgoing, acked));",
    replace: "return incoming;",
  },
  {
    id: "joint: elects by one majority",
    file: "raft/quorum.ts",
    find: "if (incoming === outgoing) return incoming;",
    replace: "if (voters.incoming.length > 0) return incoming;",
  },
  {
    id: "half is a majority",
    file: "raft/quorum.ts",
    find: "return (n >>> 1) + 1;",
    replace: "return (n + 1) >>> 1;",
  },
  {
    id: "second change while one is pending",
    file: "raft/proposals.ts",
    find: "if (core.pendingConfIndex > core.log.applied) return false;",
    replace: "",
  },
  {
    id: "new leader does not look for a pending change",
    file: election,
    find: "core.pendingConfIndex = core.log.lastIndex();",
    replace: "core.pendingConfIndex = 0;",
  },
  {
    id: "campaigns over a change that is not applied",
    file: election,
    find: 'for (const entry of page) if (entry.type === "confChange") return true;',
    replace: "",
  },
  {
    id: "joint configuration forgets a voter of the former one",
    file: "raft/confchange.ts",
    find: "  working.outgoing = new Set(incoming);",
    replace: "  working.outgoing = new Set(incoming.slice(0, Math.max(1, incoming.length - 2)));",
  },
  {
    id: "joint configuration is never left",
    file: membership,
    find: "core.log.applied < core.pendingConfIndex) return;",
    replace: "core.log.applied >= core.pendingConfIndex) return;",
  },
  {
    id: "snapshot older than the commit is installed",
    file: "raft/snapshots.ts",
    find: "if (snapshot.index <= log.committed) return false;",
    replace: "",
    test: "test/raft/raw-node.test.ts",
  },
  {
    id: "configuration is lost in a snapshot",
    file: "raft/snapshots.ts",
    find: "  loadConfiguration(core, snapshot.confState);\n  return true;",
    replace: "  return true;",
  },
  {
    id: "replaced entries are not written again",
    file: "raft/unstable.ts",
    find: "      this.offsetInProgress = Math.min(this.offsetInProgress, from);",
    replace: "",
  },
  {
    id: "learns a commit of a log that differs",
    file: election,
    find: "if (known <= log.committed || !log.matches(known, knownTerm)) return false;",
    replace: "if (known <= log.committed || known > log.lastIndex()) return false;",
  },
  {
    id: "priority refuses for ever",
    file: election,
    find: "if (message.index > core.log.lastIndex() || core.priorityRefusals >= priorityRefusalsMax) {",
    replace: "if (message.index > core.log.lastIndex() + priorityRefusalsMax * 1e9) {",
  },
  {
    id: "room for proposals is never given back",
    file: "raft/step.ts",
    find: "  releaseUncommitted(core, payloadBytes(entries));",
    replace: "  releaseUncommitted(core, payloadBytes(entries) * 0);",
  },
  {
    id: "commit runs ahead of what is applied in order",
    file: log,
    find: "    this.applying = last;\n    this.#applyingBytes",
    replace: "    this.applying = last + 1;\n    this.#applyingBytes",
  },
];

/** Of the host, of the journal's promises to it, and of what stands on them. */
export const hostMutants: readonly Mutant[] = [
  {
    id: "hands back what rests on a write at once",
    file: driver,
    find: "else if (mustSync || snapshot !== null) this.#write(node, message);",
    replace:
      "else if (mustSync || snapshot !== null) {\n        this.#write(node, { ...message, responses: [] });\n        due = message.responses;\n      }",
  },
  {
    id: "a term is written without its vote",
    file: durable,
    find: "    if (hardState !== null) write.hardState = hardState;",
    replace: "    if (hardState !== null) write.hardState = { ...hardState, vote: 0 };",
  },
  {
    id: "term and vote are left out beside entries",
    file: durable,
    find: "    if (hardState !== null) write.hardState = hardState;",
    replace: "    if (hardState !== null && entries.length === 0) write.hardState = hardState;",
  },
  {
    id: "responses do not wait for earlier writes",
    file: driver,
    find: "if (this.#resting === null) return message.responses;",
    replace: "if (message.responses.length > 0) return message.responses;",
  },
  {
    id: "the log ends where the disk ends",
    file: durable,
    find: "return newest === null ? this.#stored.nextOffset : endOf(newest);",
    replace: "return newest === null ? this.#stored.nextOffset : this.#stored.nextOffset;",
  },
  {
    id: "entry time follows a clock that runs back",
    file: durable,
    find: "return Math.max(this.#parts.context.clock.now(), lastTime);",
    replace: "return this.#parts.context.clock.now();",
  },
  {
    id: "outcome of changes in a snapshot is not remembered",
    file: durable,
    find: "    this.configurations.told(installs.configurationIndex, snapshot.confState);",
    replace: "",
  },
  {
    id: "a removed and re-added replica keeps its identity",
    file: "src/consensus/identity.ts",
    find: "return nodeId + (incarnation - 1) * incarnationFactor;",
    replace: "return nodeId + (incarnation - 1) * 0 * incarnationFactor;",
  },
  {
    id: "high watermark runs to the log's end",
    file: durable,
    find: "const end = context.journal.offsetOf(number, logIndex(index + 1));",
    replace: "const end = context.journal.state(number).nextOffset;",
  },
  {
    id: "high watermark covers an uncommitted tail after a restart",
    file: durable,
    find: "this.highWatermark = this.#stored.logStart.offset;",
    replace: "this.highWatermark = this.#stored.nextOffset;",
  },
  {
    id: "a read passes before its index is applied",
    file: "src/consensus/read-barriers.ts",
    find: "asked.index !== null && asked.index <= index",
    replace: "asked.index !== null && asked.index <= index + 1e9",
  },
  {
    id: "a read passes without a word of the leader",
    file: "src/consensus/read-barriers.ts",
    find: "barriers: new Set(this.#asking), index: null });",
    replace: "barriers: new Set(this.#asking), index: 0 });",
  },
  {
    id: "a deposed leader does not tell its proposers",
    file: "src/consensus/role-keeper.ts",
    find: "    membership.lost(refusal);\n    machine.onLost(this.#undecided(), refusal);",
    replace: "    membership.lost(refusal);",
  },
  {
    id: "only what failed is told as lost",
    file: "src/consensus/role-keeper.ts",
    find: "(this.#role);\n    machine.onLost(this.#undecided(), refusal);",
    replace: "(this.#role);\n    machine.onLost(log.lastIndex, refusal);",
    test: "test/consensus/reads-and-votes.test.ts",
  },
  {
    id: "a leader rests while a member lacks entries",
    file: "src/consensus/liveness/quiescence.ts",
    find: "    if (lacks(progress, last)) return true;",
    replace: "    if (progress.match > last) return true;",
  },
  {
    id: "nobody campaigns where no leader is known",
    file: "src/consensus/liveness/quiescence.ts",
    find: "  return hasQuorum(node, (nodeId) => nodes.live(nodeId));",
    replace: "  return !hasQuorum(node, (nodeId) => nodes.live(nodeId));",
  },
  {
    id: "the log is cut before the fold is saved",
    file: "src/consensus/log-starts.ts",
    find: "        await this.#save(start.index);\n",
    replace: "",
  },
  {
    id: "a partition snapshot names too low an index",
    file: "src/consensus/snapshot-source.ts",
    find: "      stateIndex: feed.applied,",
    replace: "      stateIndex: logIndex(state.logStart.index - 1),",
  },
  {
    id: "a fold keeps its producers when it is restored",
    file: "src/partition/producers.ts",
    find: "    this.#states.clear();\n    let at = 0;",
    replace: "    let at = 0;",
  },
  {
    id: "an applied configuration is never written",
    file: "src/consensus/configurations.ts",
    find: "    if (!this.#dirty) return null;\n",
    replace: "    if (!this.#dirty || this.index > 0) return null;\n",
  },
  {
    id: "acks=all is answered when the leader has flushed",
    file: "src/partition/appender.ts",
    find: 'item.acks === "leader"',
    replace: 'item.acks !== "none"',
  },
  {
    id: "a state is restored from its first part alone",
    file: "src/consensus/applier.ts",
    find: "      last = part.last;\n",
    replace: "      last = true;\n",
  },
  {
    id: "the last part of a state does not wait for the others",
    file: "src/consensus/state-sending.ts",
    find: "if (sending.next.last && sending.next.number === taken)",
    replace: "if (sending.next.last)",
  },
  {
    id: "a producer's sequence is not remembered",
    file: "src/partition/partition-state.ts",
    find: "if (!hasProducer(bytes, at)) continue;",
    replace: "if (hasProducer(bytes, at)) continue;",
  },
];

export const mutants: readonly Mutant[] = [
  ...coreMutants,
  ...hostMutants,
  ...journalMutants,
  ...lostWriteMutants,
  ...tierMutants,
  ...placementMutants,
  ...upkeepMutants,
  ...nodeMutants,
  ...clockMutants,
  ...compactionMutants,
  ...drawnMutants,
  ...mendedMutants,
  ...relayMutants,
  ...lineMutants,
  ...secondVoterMutants,
  ...testedMutants,
  ...metadataMutants,
  ...successorMutants,
  ...lastCopyMutants,
  ...restoreMutants,
  ...deletionMutants,
  ...interruptionMutants,
  ...clientMutants,
  ...readingMutants,
  ...transactionMutants,
  ...shareMutants,
  ...groupMutants,
  ...atomicMutants,
  ...registryMutants,
  ...jobMutants,
];
