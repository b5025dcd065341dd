// Moving the log from the leader to everybody, and finding out what is committed (paper 5.3, 5.4.2).
//
// Promise: a leader acknowledges its own entries through the same durable path as a follower; it commits by counting
// only entries of its own term; a follower never replaces a committed entry, never follows a leader that lacks one, and
// never acknowledges what is not durable (core.ts keeps the answer back). A refused append moves the probe back by
// whole terms, not by entries. Left to others: what may be proposed (step.ts, membership.ts), who leads (election.ts).

import { PartedLog } from "./bug.ts";
import { releasePostponedReads, confirmReads } from "./reads.ts";
import { broadcastAppend, sendAppend, sendNewEntries } from "./sending.ts";
import type { Core } from "./core.ts";
import type { EntryId, Log } from "./log.ts";
import type { Progress } from "./progress.ts";
import type { Entry, EntryType, Message, NodeId } from "./types.ts";

/** An entry before it has a place in the log. */
export interface EntryDraft<P> {
  readonly type: EntryType;
  readonly data: P | null;
  readonly change: Entry<P>["change"];
  readonly bytes: number;
}

/** The leader's own append. False when the uncommitted tail is too large already; one that carries no bytes always
 *  fits, so that a leader can begin its term and leave a joint configuration. */
export function appendAsLeader<P>(core: Core<P>, drafts: readonly EntryDraft<P>[]): boolean {
  let bytes = 0;
  for (const draft of drafts) bytes += draft.bytes;
  const total = core.uncommittedBytes + bytes;
  if (bytes > 0 && core.uncommittedBytes > 0 && total > core.settings.maxUncommittedBytes) {
    return false;
  }
  core.uncommittedBytes = total;
  let index = core.log.lastIndex();
  const entries: Entry<P>[] = [];
  for (const { type, data, change, bytes } of drafts) {
    index++;
    entries.push({ index, term: core.term, type, data, change, bytes });
  }
  core.log.append(entries);
  // To itself, after the write: the leader's vote for its own entries counts once they are durable.
  const message = core.draft("MsgAppResp", core.id);
  message.index = index;
  core.send(message);
  return true;
}

/** An entry without bytes that the core makes itself; the host may give it a payload. */
export function ownEntry<P>(core: Core<P>, type: EntryType, ahead: number): EntryDraft<P> {
  const index = core.log.lastIndex() + 1 + ahead;
  const data = core.settings.ownData({ index, term: core.term, type });
  return { type, data, change: null, bytes: 0 };
}

/** Entries were applied: room for further proposals. */
export function releaseUncommitted<P>(core: Core<P>, bytes: number): void {
  core.uncommittedBytes = Math.max(0, core.uncommittedBytes - bytes);
}

/** Advances the commit index to what a quorum has; true when it moved. */
export function maybeCommit<P>(core: Core<P>): boolean {
  const stored = core.tracker.committed();
  return core.log.maybeCommit(Math.min(stored, core.commitMax ?? stored), core.term);
}

/** Leader: a follower (or this node's own disk) answered an append. True when a transfer may be completed. */
export function handleAppendResponse<P>(
  core: Core<P>,
  progress: Progress,
  message: Message<P>,
): boolean {
  progress.recentActive = true;
  // Entries that this log does not have: it has lost them, or they were never committed by its majority.
  if (message.index > core.log.lastIndex()) return false;
  if (message.reject) {
    handleRejection(core, progress, message);
    return false;
  }
  const isClaim = message.logTerm > 0 && message.index > progress.match;
  if (isClaim && differs(core.log, { index: message.index, term: message.logTerm })) {
    // It has committed another entry there, and so is no copy of this one. An append behind it shows it that.
    progress.forget(message.index);
    sendAppend(core, message.from);
    return false;
  }
  // A probed follower that only repeats its match goes back to replicating too: it had been reported unreachable.
  const recovers = progress.state === "probe" && progress.match === message.index;
  if (!progress.maybeUpdate(message.index) && !recovers) return false;
  resumeReplication(core, progress, message.index);
  if (maybeCommit(core)) {
    releasePostponedReads(core);
    broadcastAppend(core);
  } else if (message.from !== core.id && progress.canBumpCommit(core.log.committed)) {
    // Otherwise this follower would learn the commit index a heartbeat late.
    sendAppend(core, message.from);
  }
  if (message.from !== core.id) sendNewEntries(core, message.from);
  return message.from === core.leadTransferee && progress.match === core.log.lastIndex();
}

function resumeReplication<P>(core: Core<P>, progress: Progress, index: number): void {
  if (progress.state === "probe") {
    progress.becomeReplicate();
  } else if (progress.state === "replicate") {
    progress.inflights.freeTo(index);
  } else if (progress.match + 1 >= core.log.firstIndex()) {
    // Whatever snapshot it got, from whomever: its log now reaches ours.
    progress.becomeProbe();
    progress.becomeReplicate();
  }
}

/** The follower's log is shorter or differs. Its hint is the last entry of its own that may match ours, with its term;
 *  every entry of ours after the last one of that term or less must differ, so the next probe goes there: one probe a
 *  term. Going back entry by entry took etcd's users hours. */
function handleRejection<P>(core: Core<P>, progress: Progress, message: Message<P>): void {
  let hint = message.rejectHint;
  if (message.logTerm > 0) hint = core.log.findConflictByTerm(hint, message.logTerm).index;
  if (!progress.maybeDecrease(message.index, hint)) return;
  if (progress.state === "replicate") progress.becomeProbe();
  sendAppend(core, message.from);
}

/** Leader: a follower answered a heartbeat. Whoever is behind, or probed, gets an append: perhaps an empty one, which
 *  is how lost messages are found out. */
export function handleHeartbeatResponse<P>(
  core: Core<P>,
  progress: Progress,
  message: Message<P>,
): void {
  progress.recentActive = true;
  progress.flowPaused = false;
  if (progress.match < core.log.lastIndex() || progress.state === "probe") {
    sendAppend(core, message.from);
  }
  confirmReads(core, message);
}

/** Leader: the host says how sending a snapshot went. Either way the next append waits for a sign of life. */
export function handleSnapshotStatus<P>(progress: Progress, message: Message<P>): void {
  if (progress.state !== "snapshot") return;
  // A snapshot that never arrived is no place to go on from.
  if (message.reject) progress.pendingSnapshot = 0;
  progress.becomeProbe();
  progress.flowPaused = true;
}

/** Leader: the host could not reach the follower; appends under way are likely lost. */
export function handleUnreachable(progress: Progress): void {
  if (progress.state === "replicate") progress.becomeProbe();
}

/** Leader: the storage has the entries that were "unavailable". */
export function resumeFetched<P>(core: Core<P>, to: NodeId): void {
  const progress = core.tracker.progress(to);
  if (progress === undefined || !progress.awaitingEntries) return;
  progress.awaitingEntries = false;
  if (core.role === "leader" && to !== core.id) sendNewEntries(core, to);
}

/** Follower: entries, or a probe. */
export function handleAppend<P>(core: Core<P>, message: Message<P>): void {
  const response = core.draft("MsgAppResp", message.from);
  const { log } = core;
  if (message.index <= log.committed) checkCommitted(core, message);
  const known = core.hasParted ? 0 : log.committed - message.index;
  if (known > 0 && known >= message.entries.length) {
    // What is committed should match: say so instead of comparing entries that may be compacted.
    response.index = acknowledge(core, message, log.committed);
    response.logTerm = claimMatch(core, response.index);
    core.send(response);
    return;
  }
  const last =
    known > 0
      ? appendBehindCommitted(core, message, known)
      : log.maybeAppend(
          { index: message.index, term: message.logTerm },
          message.entries,
          message.commit,
        );
  if (last === null) {
    // Skip all of the own tail whose terms the leader's log cannot hold at or below its index.
    const guess = Math.min(message.index, log.lastIndex());
    const hint = log.findConflictByTerm(guess, message.logTerm);
    response.index = message.index;
    response.reject = true;
    response.rejectHint = hint.index;
    response.logTerm = hint.term;
  } else {
    response.index = acknowledge(core, message, last);
  }
  core.send(response);
}

/** A log that ends with an entry of the leader's term equals the leader's up to there (paper 5.3), and a probe is told so.
 *  etcd repeats the probe's index, and finds out by sending the entries again; here the storage may withhold those, and a
 *  follower whose acknowledgements were lost would never get what comes behind them. The leader takes its commit index for
 *  told, and may come to rest: so that counts as far as the answer reaches. Returns the index of the answer. */
function acknowledge<P>({ log, term }: Core<P>, message: Message<P>, matched: number): number {
  const { entries, commit } = message;
  const index = entries.length === 0 && log.lastTerm() === term ? log.lastIndex() : matched;
  log.commitTo(Math.min(commit, index));
  return index;
}

/** Follower: it acknowledges `index` without having compared it. Returns the term by which the leader does that, for one that a
 *  restored node has elected may have another entry there; 0 for an entry of the leader's own. etcd tells none. */
export function claimMatch<P>(core: Core<P>, index: number): number {
  core.hasClaimedMatch = true;
  const term = core.log.term(index) ?? 0;
  return term === core.term ? 0 : term;
}

/** Throws PartedLog where the leader has another entry than the committed one here. Entries that are compacted away
 *  cannot be compared: then the leader finds out, by the acknowledgement (claimMatch). If the entry before the append
 *  differs, earlier ones may too, and the host keeps records from the first one on: so that append is only refused. */
function checkCommitted<P>(core: Core<P>, message: Message<P>): void {
  const { log } = core;
  const { index, logTerm, entries } = message;
  if (differs(log, { index, term: logTerm })) {
    // The leader would take a refusal for a loss here, and have this log replaced with nothing kept.
    if (core.hasClaimedMatch) throw partedFrom(message, log.firstIndex());
    core.hasParted = true;
    return;
  }
  for (const entry of entries) {
    if (entry.index > log.committed) break;
    if (differs(log, entry)) throw partedFrom(message, entry.index);
  }
  if (core.hasParted) throw partedFrom(message, index + 1);
}

/** Throws PartedLog where the sender of this snapshot lacks an entry that is committed here. Nothing tells from where on. */
export function checkSnapshot<P>(core: Core<P>, message: Message<P>, snapshot: EntryId): void {
  const { log } = core;
  if (core.hasParted || (snapshot.index <= log.committed && differs(log, snapshot)))
    throw partedFrom(message, log.firstIndex());
}

function differs<P>(log: Log<P>, { index, term }: EntryId): boolean {
  return (log.term(index) ?? term) !== term;
}

function partedFrom<P>({ from, term }: Message<P>, index: number): PartedLog {
  const found = `it lacks what is committed here, from entry ${index} or a later one on`;
  return new PartedLog(`Cannot follow ${from} in term ${term}: ${found}`, index);
}

/** An append that begins below the commit index and reaches beyond it: its front matches for certain, the rest counts,
 *  and so does its commit index. etcd answers with the own commit index and drops it; here a log that then rests has no
 *  heartbeat that would make up for it, and the follower stayed one entry behind. */
function appendBehindCommitted<P>(
  core: Core<P>,
  message: Message<P>,
  known: number,
): number | null {
  const { log } = core;
  const previous = { index: log.committed, term: log.term(log.committed) ?? 0 };
  return log.maybeAppend(previous, message.entries.slice(known), message.commit);
}

/** Follower: the leader lives. It never tells more than was acknowledged here: a commit index beyond the log means that
 *  this log was shortened, which the leader is told where that does no harm. Unlike in etcd, the index counts only for a log that ends
 *  in the leader's term: one from an older copy may have other entries than it acknowledged, and only an append compares them. */
export function handleHeartbeat<P>(core: Core<P>, message: Message<P>): void {
  // A leader that counts on a match here does not go back behind it.
  if (core.hasParted && message.commit > 0) throw partedFrom(message, core.log.firstIndex());
  const last = core.log.lastIndex();
  if (message.commit > last && core.tracker.isExpendable(core.id)) {
    const refusal = core.draft("MsgAppResp", message.from);
    refusal.index = message.commit;
    refusal.reject = true;
    refusal.rejectHint = last;
    refusal.logTerm = core.log.lastTerm();
    core.send(refusal);
    return;
  }
  if (message.commit > last || core.log.lastTerm() === core.term) core.log.commitTo(message.commit);
  const response = core.draft("MsgHeartbeatResp", message.from);
  response.context = message.context;
  core.send(response);
}
