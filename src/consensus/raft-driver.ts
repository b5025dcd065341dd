// Runs a replica's Raft core: starts it from the journal's state, steps what arrives, does what each Ready asks for.
//
//   start() --(former writes settle, changes of configuration are read)--> node
//   step, tick, tell --> turn(): one Ready --> messages leave --> log: write, apply --> responses, once durable
//                                                                 a failed write, a broken invariant: the core is gone
//
// Promise: one Ready a turn; a batch is held from the call that brought it until the journal has it, and a page until the
// messages made of it have left; a response leaves, or is stepped, when everything that it speaks of is durable; nothing
// is told to a core from within its own calls. Left to others: what a role means to callers (role-keeper.ts), the log
// (durable-log.ts), lanes (message-sender.ts).

import { isStorageThread, leaveJointChange, payloadBytes } from "../../raft/index.ts";
import { PartedLog, RaftBug, RawNode } from "../../raft/index.ts";
import type {
  ConfChange,
  Message,
  OwnEntry,
  Proposed,
  ReadState,
  Snapshot,
} from "../../raft/types.ts";
import { Fault, faultOf, refusalOf } from "../errors.ts";
import { entryAt } from "../journal/entry-at.ts";
import { entryKinds, type Journal, type ReplicaWrite } from "../journal/journal.ts";
import { batchBytesOf } from "../journal/own-batches.ts";
import { limits } from "../limits.ts";
import { termsToSkipMax, type LocalReplicaId, type LogIndex } from "../quantities.ts";
import { Acknowledgements } from "./acknowledgements.ts";
import { AwaitedReads } from "./awaited-reads.ts";
import { CatchUpReads } from "./catch-up.ts";
import type { DurableLog } from "./durable-log.ts";
import { controllerLogId, nodeOf, raftIdOf, replicaOf } from "./identity.ts";
import { flushMsMax } from "./liveness/node-health.ts";
import { isMajority } from "./configuration.ts";
import { decodeChange } from "./membership-change.ts";
import { changePayload, draftBytes, noopPayload, releaseBatches, type Payload } from "./payload.ts";
import { RelayRoutes } from "./relay-routes.ts";
import type { ReplicaParts } from "./replica-context.ts";
import { failover } from "./replica-faults.ts";
import { ReplicaStorage } from "./replica-storage.ts";
import type { Replica } from "./replica.ts";
import { SnapshotSource } from "./snapshot-source.ts";
import { StateSendings } from "./state-sending.ts";
import { asksBelowFloor, isBelowFloor, keepVoting } from "./vote-floor.ts";
import { isSameAnswer, latestAcknowledgements, mergedAppends } from "./wire/message-merging.ts";

const seedRange = 2 ** 31;
/** With so many on their way from this node only urgent snapshots are taken: each is one replica's whole state in memory. Those
 *  that are taken in one turn do not count for each other. */
const snapshotsMax = 8;
/** Appends under way to one follower: a flush each millisecond over the longest link, and a far lane's window. */
const inflight = { maxInflightMessages: 512, maxInflightBytes: limits.laneWindowBytesMax };

export interface DriverParts extends ReplicaParts {
  readonly log: DurableLog;
  /** The replica has work for the host's next turn. */
  readonly changed: () => void;
  readonly mayStart: () => boolean;
  /** Asked before each campaign. */
  readonly mayLead: () => boolean;
  readonly termBase: number;
  readonly progress: Replica["progress"];
  readonly onStarted: (node: RawNode<Payload>) => void;
  /** A Ready was taken, nothing of it is done: the role may be another. */
  readonly onReady: (node: RawNode<Payload>, reads: readonly ReadState[]) => void;
  /** Committed entries, or a leader's snapshot, are in the log and in the state, if that follows. */
  readonly onApplied: () => void;
  readonly onFlushed: (index: LogIndex) => void;
  /** A write failed, or the read for a start: what is not committed is lost, or may be. */
  readonly onFailed: (fault: Fault) => void;
  /** Nothing is in the way of a start that was put off. */
  readonly onMayStart: () => void;
  /** The replica cannot go on. */
  readonly onHalted: (fault: Fault) => void;
}

export class RaftDriver {
  readonly #parts: DriverParts;
  #acks: Acknowledgements | null = null;
  #awaitedReads: AwaitedReads | null = null;
  #snapshots: SnapshotSource | null = null;
  #routes: RelayRoutes | null = null;
  #run: { readonly node: RawNode<Payload>; readonly storage: ReplicaStorage } | null = null;
  /** Changes of configuration are being read before the core can start. */
  #starting = false;
  #startWanted = false;
  /** What the last core left of Config.termsToSkip; null before the first. */
  #termsToSkip: number | null = null;
  /** States on their way to followers; null before the first. */
  sendings: StateSendings | null = null;
  /** What the core is told in the next turn. */
  #later: ((node: RawNode<Payload>) => void)[] = [];
  /** What rests on the newest write under way; null: none is. */
  #resting: Message<Payload>[] | null = null;

  constructor(parts: DriverParts) {
    this.#parts = parts;
  }

  /** Null while cold. */
  get node(): RawNode<Payload> | null {
    return this.#run?.node ?? null;
  }

  /** Made when first needed. */
  get acks(): Acknowledgements {
    const { context, changed } = this.#parts;
    return (this.#acks ??= new Acknowledgements({
      world: context.world,
      node: () => this.node,
      isFull: (nodeId) => context.liveness?.fullDisks.has(nodeId) === true,
      changed,
    }));
  }

  /** Made when first needed. */
  get #awaited(): AwaitedReads {
    return (this.#awaitedReads ??= new AwaitedReads(this.#parts.context.world));
  }

  /** As CatchUpReads tells it. */
  get awaitedRead(): number {
    return this.#run?.storage.awaitedRead ?? 0;
  }

  /** A start was put off, and can still come. */
  get startWanted(): boolean {
    return this.#startWanted && this.#parts.mayStart();
  }

  get busy(): boolean {
    return this.#later.length > 0 || (this.#run?.node.hasReady() ?? false);
  }

  /** The core, if it can run now: not while writes of a former one are under way, nor while changes of configuration are
   *  being read that it has to apply; then it starts as soon as it can. */
  start(): RawNode<Payload> | null {
    if (this.#run !== null) return this.#run.node;
    const { log, mayStart } = this.#parts;
    if (this.#starting || !mayStart()) return null;
    this.#startWanted = true;
    if (log.writing) return null;
    if (log.configurations.changes.length === 0) return this.#launch(new Map());
    this.#starting = true;
    void this.#readAndLaunch();
    return null;
  }

  /** The core is gone; its log ends where the journal says. */
  end(): void {
    this.#termsToSkip = this.node?.core.termsToSkip ?? this.#termsToSkip;
    this.#run?.storage.end();
    this.#run = null;
    this.#resting = null;
    this.sendings?.stop();
    this.#later = [];
    this.#parts.log.fallBack();
    this.#acks?.look();
  }

  /** Appends at a leader that runs. */
  propose(data: Payload): Proposed {
    const { node, storage } = this.#run!;
    const proposed = node.propose(data, draftBytes(data));
    if (proposed.ok && data.batch !== null) storage.hold(data.batch.retain());
    return proposed;
  }

  /** The number of a new ReadIndex request; null: nobody can be asked now. */
  readIndex(): number | null {
    const asked = this.#parts.log.configurations.unknown ? null : this.node?.readIndex();
    return asked?.ok === true ? asked.request : null;
  }

  /** A peer's message to a core that runs; the holds of its batches pass to it. */
  step(message: Message<Payload>): void {
    const { node, storage } = this.#run!;
    const { received, journal } = this.#parts.context;
    if (asksBelowFloor(journal.state(this.#parts.number), message)) return;
    const { entries } = message;
    if (entries.length > 0) {
      const bytes = payloadBytes(entries);
      received.bytes += bytes;
      storage.hold({
        release() {
          received.bytes -= bytes;
          releaseBatches(entries);
        },
      });
    }
    this.guarded(() => node.step(message));
  }

  /** To be told outside of the core's own calls. Dropped where no core is to come: the replica would stay busy. */
  inTurn(tell: (node: RawNode<Payload>) => void): void {
    if (this.#run === null && !this.startWanted) return;
    this.#later.push(tell);
    this.#parts.changed();
  }

  /** A broken invariant of the core, or what the log cannot take, ends this replica and no other. */
  guarded(work: () => void): void {
    try {
      work();
    } catch (thrown) {
      this.#halt(thrown);
    }
  }

  turn(): void {
    const run = this.#run;
    if (run === null) return;
    const { node, storage } = run;
    if (this.#later.length > 0)
      for (const tell of this.#later.splice(0))
        if (this.#run === run) this.guarded(() => tell(node));
    if (this.#run !== run) return;
    const held = storage.takeHeld();
    if (node.hasReady()) this.guarded(() => this.#handle(node));
    for (const one of held) one.release();
    this.#acks?.look();
  }

  reportUnreachable(to: number): void {
    this.sendings?.broken(to);
    this.inTurn((node) => node.reportUnreachable(to));
  }

  /** No write is under way. */
  onIdle(): void {
    if (this.#run === null && this.#startWanted) this.#parts.onMayStart();
  }

  async #readAndLaunch(): Promise<void> {
    const { context, number, log, mayStart } = this.#parts;
    try {
      const changes = await readChanges(context.journal, number, log.configurations.changes);
      this.#starting = false;
      // A snapshot of the state may be on its way meanwhile: then it all begins once more when that has settled.
      if (mayStart() && !log.writing) this.#launch(changes);
    } catch (thrown) {
      this.#starting = false;
      // A read may work at the next use or message, and nobody would replace a replica that has ended without damage.
      if (!(thrown instanceof Fault) || thrown.code === "storage_damaged") this.#halt(thrown);
      else if (mayStart()) this.#tellFailed(thrown);
    }
  }

  #launch(changes: ReadonlyMap<number, ConfChange>): RawNode<Payload> {
    const { context, number, logId, raftId, log, onStarted, changed } = this.#parts;
    const { journal, world } = context;
    const { commitIndex, configurations } = log;
    const unapplied = configurations.changes.find((index) => index <= commitIndex);
    // A former core's last write may have brought a commit index that nobody applied. Without it this core could campaign
    // among the members of two changes ago.
    const { hardState } = journal.state(number);
    const commit = Math.max(hardState.commit, commitIndex);
    const storage: ReplicaStorage = new ReplicaStorage({
      journal,
      replica: number,
      changes,
      hardState: { ...hardState, commit },
      confState: configurations.state,
      reads: new CatchUpReads(
        { ...context, awaited: this.#awaited, isThrottled: (to) => this.#isThrottled(to) },
        (to) => this.inTurn((node) => storage.fetched(to, node)),
        (range) => log.fillIn(range),
      ),
      refusesRecords: (to, lastIndex) => this.#refusesRecords(to, lastIndex),
      isProbed: (to) => this.node?.core.tracker.progress(to)?.state === "probe",
      snapshot: (to) => this.#takeSnapshot(to),
    });
    const seed = Math.floor(world.random() * seedRange);
    this.#termsToSkip ??=
      context.recollection?.mayRepeatTerm(number) === true ? 1 + (seed % termsToSkipMax) : 0;
    const config = {
      ...inflight,
      id: raftId,
      seed,
      commitsStopAtChange: true,
      termsToSkip: this.#termsToSkip,
      termBase: this.#parts.termBase,
      electable: () => this.#parts.mayLead() && !isBelowFloor(journal.state(number)),
      applied: unapplied === undefined ? commitIndex : unapplied - 1,
      ownData: (entry: OwnEntry) => this.#ownData(entry),
    };
    keepVoting(context, journal.state(number));
    const node = new RawNode<Payload>(config, storage);
    this.#run = { node, storage };
    this.#startWanted = false;
    journal.applied(number, commitIndex);
    context.onCore(logId, replicaOf(raftId).incarnation, node);
    onStarted(node);
    changed();
    return node;
  }

  /** A full follower takes only a page whose commit waits for it (DurableLog.writeOf). */
  #refusesRecords(to: number, lastIndex: number): boolean {
    const { liveness, journal, nodeId } = this.#parts.context;
    if (liveness?.fullDisks.has(nodeOf(to)) !== true) return false;
    const { log } = this.node!.core;
    if (Math.min(lastIndex, log.lastIndex()) <= log.committed) return true;
    const leader = { nodeId, isFull: journal.healthState === "full" };
    return !liveness.fullDisks.needsFull(this.#parts.log.configurations.state, leader);
  }

  /** The metadata waits for no other snapshot, an urgent one only for its like: copies may take hours. */
  #takeSnapshot(to: number): Snapshot | "unavailable" {
    const { context, number, logId, log } = this.#parts;
    const parts = { journal: context.journal, replica: number, log, awaited: this.#awaited };
    const source = (this.#snapshots ??= new SnapshotSource(parts));
    if (logId === controllerLogId) return source.take();
    if (!this.#isUrgent(to))
      return context.counters.snapshotsUnderWay < snapshotsMax ? source.take() : "unavailable";
    const wanted = {
      isHeard: () => context.liveness?.live(nodeOf(to)) !== false,
      isUnderWay: () => this.#awaitsSnapshot(to),
    };
    return context.catchUp.urgentSnapshots.take(wanted, () => source.take());
  }

  #awaitsSnapshot(to: number): boolean {
    return this.node?.core.tracker.progress(to)?.state === "snapshot";
  }

  /** It votes in a half of the configuration that has no majority to commit with until a follower has caught up. */
  #isUrgent(to: number): boolean {
    // One that is silent, full or damaged, or whose disk hangs, is still being sent appends.
    const following = this.#parts
      .progress()
      .filter((one) => one.follows && one.behindMs <= flushMsMax);
    const { voters, votersOutgoing } = this.#parts.log.configurations.state;
    const follows = (id: number): boolean => following.some((one) => raftIdOf(one.identity) === id);
    return [voters, votersOutgoing].some((half) => half.includes(to) && !isMajority(half, follows));
  }

  #ownData({ type }: OwnEntry): Payload {
    const { log } = this.#parts;
    if (type === "confChange") return changePayload(leaveJointChange, log.nextOffset, log.clock());
    return noopPayload(log.nextOffset, log.clock());
  }

  #handle(node: RawNode<Payload>): void {
    const { context, number, log, onReady } = this.#parts;
    const { messages, readStates, mustSync, snapshot } = node.ready();
    onReady(node, readStates);
    for (const message of mergedAppends(messages))
      if (!isStorageThread(message.to)) this.#send(message);
    let due = nothing;
    for (const message of messages) {
      if (message.type === "MsgStorageApply") this.#apply(node, message);
      else if (message.type !== "MsgStorageAppend") continue;
      else if (mustSync || snapshot !== null) this.#write(node, message);
      else due = this.#join(message);
    }
    this.#deliver(node, due);
    context.journal.applied(number, log.commitIndex);
  }

  #write(node: RawNode<Payload>, message: Message<Payload>): void {
    const write = this.#parts.log.writeOf(message);
    const responses = [...message.responses];
    this.#resting = responses;
    void this.#follow(node, { write, responses, snapshot: message.snapshot });
  }

  /** Nothing is to be written but a commit index, if that: responses speak of earlier writes, and wait with the newest of
   *  those. Returns them when there is none. */
  #join(message: Message<Payload>): readonly Message<Payload>[] {
    this.#parts.log.noteCommit(message);
    if (this.#resting === null) return message.responses;
    // Each probe of the leader makes the same answers again, for as long as a write hangs.
    for (const response of message.responses)
      if (!this.#resting.some((one) => isSameAnswer(one, response))) this.#resting.push(response);
    return nothing;
  }

  async #follow(node: RawNode<Payload>, underWay: WriteUnderWay): Promise<void> {
    const { context, log } = this.#parts;
    const { write, responses } = underWay;
    const bytes = node.core.role === "leader" ? 0 : batchBytesOf(write.entries ?? []);
    context.received.bytes += bytes;
    const fault = await log.write(write).then(() => null, asFault);
    context.received.bytes -= bytes;
    if (this.#resting === responses) this.#resting = null;
    if (this.node !== node) return;
    if (fault === null) this.#written(node, underWay);
    else this.#failed(node, fault);
  }

  #written(node: RawNode<Payload>, { write, responses, snapshot }: WriteUnderWay): void {
    const { context, log, onApplied, onFlushed, changed } = this.#parts;
    this.guarded(() => {
      if (snapshot !== null) {
        context.counters.snapshotsInstalled += 1;
        log.installed(snapshot);
        onApplied();
      }
      this.#deliver(node, responses);
    });
    if (this.node !== node) return;
    const last = write.entries?.at(-1);
    if (last !== undefined) onFlushed(last.index);
    changed();
  }

  /** The core believes in entries that are not on the disk. What became durable before is applied, the rest is lost;
   *  the next core begins from the journal's state. */
  #failed(node: RawNode<Payload>, fault: Fault): void {
    this.guarded(() => {
      while (this.node === node && node.hasReady())
        for (const message of node.ready().messages)
          if (message.type === "MsgStorageApply") this.#apply(node, message);
    });
    if (this.node === node) this.#tellFailed(fault);
  }

  #tellFailed(fault: Fault): void {
    const { log, onFailed } = this.#parts;
    onFailed(faultOf(failover(refusalOf(fault), log)));
  }

  #apply(node: RawNode<Payload>, { entries, responses }: Message<Payload>): void {
    const { log, onApplied } = this.#parts;
    log.apply(node, entries);
    for (const response of responses) node.step(response);
    if (log.feed.loaded) log.starts.applyLogStart();
    onApplied();
  }

  /** Responses whose writes are durable. */
  #deliver(node: RawNode<Payload>, responses: readonly Message<Payload>[]): void {
    for (const response of latestAcknowledgements(responses)) {
      if (response.to === this.#parts.raftId) node.step(response);
      else this.#send(response);
    }
  }

  #send(message: Message<Payload>): void {
    const { context, logId } = this.#parts;
    const { type, to } = message;
    if (type === "MsgSnap") return this.#sendState(message);
    const behind = type === "MsgApp" && this.#run?.storage.isBehind(to, this.#run.node) === true;
    if (type === "MsgApp" && message.index === 0) this.#sendInitialConfiguration(to, behind);
    if (type === "MsgApp" && this.#relay(message)) return;
    const sent = context.sender.send(logId, message, behind);
    if (!sent && type === "MsgApp") this.reportUnreachable(to);
  }

  /** True: a replica nearer to the learner sends it. */
  #relay(append: Message<Payload>): boolean {
    const { context, logId } = this.#parts;
    const core = this.node?.core;
    if (core?.role !== "leader" || core.tracker.progress(append.to)?.isLearner !== true)
      return false;
    return (this.#routes ??= new RelayRoutes(context, logId)).send(core, append);
  }

  /** A voter that is behind may be needed for the next commit; a new node does nothing until it has the metadata. */
  #isThrottled(to: number): boolean {
    const { logId, log } = this.#parts;
    return logId !== controllerLogId && log.configurations.state.learners.includes(to);
  }

  #sendState(message: Message<Payload>): void {
    const { context, number, logId, log } = this.#parts;
    this.sendings ??= new StateSendings({
      context,
      replica: number,
      awaited: this.#awaited,
      learnersOfSoleVoter: () => (log.isSoleVoter ? log.configurations.state.learners : null),
      isThrottled: (to) => this.#isThrottled(to),
      isAwaited: (to) => this.#awaitsSnapshot(to),
      logId,
      onEnd: (to, outcome) => this.inTurn((node) => node.reportSnapshot(to, outcome)),
    });
    this.sendings.begin(message);
  }

  #sendInitialConfiguration(to: number, behind: boolean): void {
    const { context, logId, raftId, log } = this.#parts;
    const { index, state } = log.configurations;
    context.sender.sendInitialConfiguration(logId, { from: raftId, to, index, state }, behind);
  }

  #halt(thrown: unknown): void {
    const { logId, onHalted } = this.#parts;
    if (!(thrown instanceof RaftBug)) {
      if (!(thrown instanceof Fault)) throw thrown;
      onHalted(thrown);
      return;
    }
    const detail = `Replica ${logId} takes no further part: ${thrown.message}`;
    const partedAt = thrown instanceof PartedLog ? { partedAt: thrown.index } : {};
    const members = { logId, ...partedAt };
    onHalted(new Fault("storage_damaged", detail, { cause: thrown, members }));
  }
}

interface WriteUnderWay {
  readonly write: ReplicaWrite;
  /** To be stepped or sent when it is durable. */
  readonly responses: readonly Message<Payload>[];
  /** A leader's, which it installs. */
  readonly snapshot: Snapshot | null;
}

const nothing: readonly Message<Payload>[] = [];

/** What was thrown, as a fault whose effects are not known. */
function asFault(reason: unknown): Fault {
  if (reason instanceof Fault) return reason;
  const detail = "Cannot write: an unexpected error was met";
  return new Fault("storage_failed", detail, { cause: reason, sideEffects: "unknown" });
}

/** The changes of configuration at these indexes; those that are none any more are passed over. Rejects with
 *  storage_damaged. */
async function readChanges(
  journal: Journal,
  replica: LocalReplicaId,
  indexes: readonly number[],
): Promise<ReadonlyMap<number, ConfChange>> {
  const found = new Map<number, ConfChange>();
  for (const index of indexes) {
    const entry = await entryAt(journal, replica, index);
    if (entry?.kind === entryKinds.config) found.set(index, decodeChange(entry.meta));
  }
  return found;
}
