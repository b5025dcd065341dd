// Keeps the partitions' replicas closed that this node may have forgotten something of, as after a restore from an older copy.
//
// The rule: such a replica is neither opened nor created until it was compared with the replicas that the current metadata
// names, or has been replaced. That the node has lost something is durable all the way:
//
//   a peer's warning --> the metadata's replica here is marked damaged        on this disk (consensus/recollection.ts)
//                    --> it is replaced, and the node marked `quarantined`    one committed command
//                    --> each replica is admitted or replaced                 done again after a crash
//                    --> endQuarantine                                        committed last
//
// A first join that is repeated enters at the second step, without a warning (member-service.ts).
//
// Why that is enough: the metadata names a replica before it enters a configuration and until it has left it, so whatever
// was committed with this node's help is on a node that is asked. A stored voter among three or more was marked damaged by
// the warning itself. Without that mark it is kept here if it has a successor: the peers that could have warned may have restarted.
// A replica that the mark silences is kept here if its log may need its vote to replace it, as one of two voters or during a
// move: until it has left the log, or all others have told how it can vote safely (consensus/vote-floor.ts).
//
// Until the peers have answered, such replicas stay closed too. And a warning may never come. So after every start a sole
// voter, which needs nobody to acknowledge, also waits for current metadata, and one or two voters are compared if that names
// further replicas. Left to others: the comparison (replica-verdict.ts), removing what was replaced (reconciler.ts),
// records that are lost all the same (stranded-records.ts).

import { endsBeforeCommit } from "../consensus/committed-index.ts";
import {
  encodeConfiguration,
  initialConfiguration,
  votersOf,
  type KnownConfiguration,
} from "../consensus/configuration.ts";
import { raftIdOf, replicaOf, type ReplicaIdentity } from "../consensus/identity.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import { isSilenced } from "../consensus/replica-faults.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault, granted } from "../errors.ts";
import type { ReplicaState } from "../journal/journal.ts";
import { term } from "../quantities.ts";
import type { Timer } from "../world.ts";
import type { Controller } from "./controller.ts";
import {
  initialMembersOf,
  isGone,
  logIdOf,
  placeOf,
  replicasElsewhere,
} from "./initial-members.ts";
import type { StrandedRecords } from "./stranded-records.ts";
import type { StartingNode } from "./older-metadata.ts";
import { askForCopies, copyOf, type PeerCopy } from "./peer-copies.ts";
import {
  floorFor,
  hasLostState,
  isAlone,
  isVoter,
  newestConfiguration,
  verdictOn,
  type LogCopy,
  type Verdict,
} from "./replica-verdict.ts";
import { includes, mayStay } from "./topic-state.ts";

/** Between two rounds while something is in doubt. */
const pauseMs = 250;
const barrierMsMax = 1_000;
/** Outlasts the way from a recovery's last survey to its orders. */
const silenceMs = 60_000;
/** Verdicts that are carried out together. */
const verdictsAtOnce = 100;

export interface QuarantineParts extends StartingNode {
  readonly host: ReplicaHost;
  readonly controller: Controller;
  readonly stranded: StrandedRecords;
  /** A recovery of the cluster has not ended here. */
  readonly isRecovering?: () => boolean;
}

/** The replica of a log that this node would open or create, and what the metadata says of that log. */
interface Candidate {
  readonly logId: string;
  readonly own: LogCopy;
  /** Null: it would be created. */
  readonly stored: ReplicaState | null;
  /** The metadata names a later replica on this node. */
  readonly hasSuccessor: boolean;
  /** The partition's assignment was ever changed. */
  readonly wasMoved: boolean;
  /** Assigned or leaving, on other members. */
  readonly others: readonly ReplicaIdentity[];
  /** The log's voters; null: they are being changed. */
  readonly settled: readonly ReplicaIdentity[] | null;
}

/** By node id; null: no answer. */
type Answers = ReadonlyMap<number, ReadonlyMap<string, PeerCopy> | null>;

export class Quarantine {
  readonly #parts: QuarantineParts;
  /** Raft ids of the replicas in doubt, by log id. */
  #held = new Map<string, number>();
  /** Incarnation of the metadata's replica by whose current state #held was chosen; 0: none yet. */
  #chosenBy = 0;
  /** Logs whose replica is being put on the disk: the host does not know of it yet, and would create another. */
  readonly #creating = new Set<string>();
  /** Set until the round that it starts is over. */
  #timer: Timer | null = null;
  /** Monotonic ms. */
  #silentUntil = -Infinity;
  #closed = false;

  private constructor(parts: QuarantineParts) {
    this.#parts = parts;
  }

  /** Before any partition is opened. Waits for one round if the metadata is current; the rest goes on in the background.
   *  Cost: O(partitions). */
  static async open(parts: QuarantineParts): Promise<Quarantine> {
    const quarantine = new Quarantine(parts);
    if (parts.controller.hasCaughtUp) await quarantine.#round();
    parts.controller.onChange(() => quarantine.#schedule());
    quarantine.#schedule();
    return quarantine;
  }

  /** Whether the log's replica must be neither opened nor created now. Cost as a rule: O(1). */
  holds(logId: string): boolean {
    const { host, isRecovering } = this.#parts;
    if (this.#creating.has(logId)) return true;
    // With another that is created as a voter it would elect a leader beside the copy that the recovery has chosen.
    if (isRecovering?.() === true && host.incarnationOf(logId) === null) return true;
    const isUnsure = host.recollection?.isWaiting === true || (!this.#isChosen && this.#hasLost);
    if (isUnsure && this.#mayHaveBecomeVoter(logId)) return true;
    if (this.#isChosen && !this.#held.has(logId)) return false;
    const candidate = this.#candidate(logId);
    if (candidate === null) return false;
    if (this.#isChosen) return this.#held.get(logId) === candidate.own.raftId;
    if (this.#mayBeMissed(candidate)) return true;
    const isSole = votersOf(candidate.own.configuration.state).length === 1;
    return isSole || (this.#hasLost && this.#isInDoubt(candidate));
  }

  /** holds(), for a better reason than that the node has just started. */
  doubts(logId: string): boolean {
    return this.#isChosen ? this.#held.has(logId) : this.#hasLost && this.holds(logId);
  }

  /** A recovery counts on the silence of the replicas with a lost vote: they would elect a leader beside the copy that it chooses. */
  keepSilent(): void {
    this.#silentUntil = this.#parts.world.monotonic() + silenceMs;
  }

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
  }

  get #keepsSilent(): boolean {
    return this.#parts.world.monotonic() < this.#silentUntil;
  }

  get #isChosen(): boolean {
    const { replica } = this.#parts.controller;
    return this.#chosenBy === replica.identity.incarnation && !replica.damaged;
  }

  get #hasLost(): boolean {
    const { controller, nodeId } = this.#parts;
    return controller.isBeingReplaced || controller.state.nodes.get(nodeId)?.quarantined === true;
  }

  /** Stored voters among three or more wait for the warning, and are stopped by it (consensus/recollection.ts). Any other replica
   *  may have become one of those since its folder was copied, which only current metadata tells. */
  #mayHaveBecomeVoter(logId: string): boolean {
    const candidate = this.#candidate(logId);
    if (candidate === null) return false;
    const { own, stored, others } = candidate;
    const voters = votersOf(own.configuration.state);
    if (!isVoter(own)) return true;
    return voters.length > 1 ? stored === null || voters.length === 2 : others.length > 0;
  }

  #schedule(): void {
    const isOver = this.#isChosen && this.#held.size === 0 && !this.#hasLost;
    if (isOver || this.#closed) return;
    this.#timer ??= this.#parts.world.setTimer(pauseMs, () => {
      void this.#round().finally(() => {
        this.#timer = null;
        this.#schedule();
      });
    });
  }

  async #round(): Promise<void> {
    const { controller } = this.#parts;
    const { replica } = controller;
    const isCurrent = controller.hasCaughtUp || (await replica.readBarrier(barrierMsMax)).ok;
    const isValid = (): boolean =>
      !this.#closed && controller.replica === replica && !controller.isBeingReplaced;
    if (!isCurrent || !isValid()) return;
    controller.noteCaughtUp();
    if (!this.#isChosen) this.#choose();
    const held = this.#stillHeld();
    const answers = await this.#ask(held);
    for (let at = 0; at < held.length && isValid(); at += verdictsAtOnce)
      await Promise.all(
        held.slice(at, at + verdictsAtOnce).map((one) => this.#settle(one, answers)),
      );
    if (isValid() && this.#hasLost && this.#stillHeld().length === 0)
      await controller.submit({ kind: "endQuarantine", ...replica.identity });
  }

  #choose(): void {
    const { state, replica } = this.#parts.controller;
    this.#chosenBy = replica.identity.incarnation;
    this.#held = new Map();
    for (const name of state.names) {
      const { topicId, assignments, moves } = state.topic(name)!;
      for (const partition of (this.#hasLost ? assignments : moves).keys()) {
        const candidate = this.#candidate(logIdOf({ topicId, partition }));
        if (candidate !== null && this.#isInDoubt(candidate))
          this.#held.set(candidate.logId, candidate.own.raftId);
        else if (candidate !== null) this.#tellIfAlone(candidate);
      }
    }
    this.#parts.stranded.findUnknown(this.#parts.controller);
  }

  /** Also if there are more voters by now: a leader that inherits a promotion commits behind it alone (vote-floor.ts). */
  #tellIfAlone({ logId, own }: Candidate): void {
    const { controller, stranded } = this.#parts;
    if (this.#hasLost && isAlone(own)) stranded.tellAlone(logId, controller.state);
  }

  /** Once open it would take no part, and so never hear that its log has come to need its vote. */
  #mayBeMissed({ own, stored, others, settled }: Candidate): boolean {
    if (stored === null || !isSilenced(stored, this.#parts.nodeId)) return false;
    return others.length > 0 && (!isVoter(own) || settled === null || settled.length < 3);
  }

  #isInDoubt(candidate: Candidate): boolean {
    if (this.#mayBeMissed(candidate)) return true;
    const { own, stored, hasSuccessor, wasMoved, others } = candidate;
    const voters = votersOf(own.configuration.state);
    const votes = isVoter(own);
    // A third may have come and gone: catching up through that time, it could be elected without the other.
    if (votes && voters.length === 2 && wasMoved && this.#hasLost) return true;
    if (votes && voters.length <= 2) return others.some((one) => !voters.includes(raftIdOf(one)));
    if (votes && hasSuccessor && !hasLostVote(stored)) return this.#hasLost;
    if (!this.#hasLost || (votes && stored !== null && own.lastIndex > 0)) return false;
    // Both come from one counter: a later one was assigned after the loss.
    const { controller } = this.#parts;
    const isLater = replicaOf(own.raftId).incarnation > controller.replica.identity.incarnation;
    return controller.isBeingReplaced || !isLater;
  }

  /** Forgets those that are gone, or have a successor. */
  #stillHeld(): readonly Candidate[] {
    return [...this.#held].flatMap(([logId, raftId]) => {
      const candidate = this.#candidate(logId);
      if (candidate?.own.raftId === raftId) return [candidate];
      this.#held.delete(logId);
      return [];
    });
  }

  async #ask(held: readonly Candidate[]): Promise<Answers> {
    const questions = held.flatMap(({ logId, others }) =>
      others.map(({ nodeId }) => ({ nodeId, logId })),
    );
    const answers = [...Map.groupBy(questions, ({ nodeId }) => nodeId)].map(async ([to, asked]) => {
      const logIds = asked.map(({ logId }) => logId);
      return [to, await askForCopies(this.#parts, to, logIds)] as const;
    });
    return new Map(await Promise.all(answers));
  }

  #verdict(candidate: Candidate, answers: Answers): Verdict {
    const { logId, own, stored, others, settled } = candidate;
    if (this.#keepsSilent && hasLostVote(stored)) return { kind: "wait" };
    // A recovery that has left this node alone with the metadata has accepted the loss.
    const isWarned = this.#hasLost && !this.#parts.controller.alone;
    const copies = others.flatMap(({ nodeId }) => answers.get(nodeId)?.get(logId) ?? []);
    const isSilent = others.some(({ nodeId }) => answers.get(nodeId) === null);
    const isComplete = !isSilent || copies.some(({ leads }) => leads);
    const onLostVote = (): Verdict =>
      isComplete ? this.#verdictOnLostVote(candidate, copies) : { kind: "wait" };
    if (stored !== null && isSilenced(stored, this.#parts.nodeId) && others.length > 0)
      return onLostVote();
    const verdict = verdictOn(own, copies, others.length > 1) ?? onLostVote();
    if (isWarned) {
      if (settled !== null && settled.length >= 3) return { kind: "replace" };
      return isComplete ? verdict : { kind: "wait" };
    }
    // Of one or two voters each has a change before it commits, so one that the log here lacks proves a loss. Not behind a
    // promotion whose commit it has missed; but a copy from that moment looks the same, and would lose what it has acknowledged since.
    const isProven = copies.some(
      (one) => one.configuration.index > own.lastIndex || hasLostState(one, own),
    );
    if (isProven) return verdict;
    if (hasForgottenElection(candidate, copies)) return verdict;
    // Without any sign of a loss, a node that is down must not stop a partition that is only being moved to it.
    const isContradicted = settled !== null && own.configuration.changes.length === 0;
    // A recovery contradicts the metadata on purpose.
    const isAnswered = others.some(({ nodeId }) => answers.get(nodeId) !== null);
    return { kind: isContradicted && isSilent && !isAnswered ? "wait" : "admit" };
  }

  #verdictOnLostVote({ logId, own: copy, stored }: Candidate, told: readonly PeerCopy[]): Verdict {
    const { controller, host, isRecovering } = this.#parts;
    const configuration = newestConfiguration([copy, ...told]);
    // One that is open when it is marked stays silent until the next start.
    if (host.replica(logId) !== null) return { kind: "replace" };
    if (stored === null) return { kind: "create" };
    if (told.some(({ leads }) => leads)) return { kind: "replace" };
    // It takes no part, whatever its floor.
    if (endsBeforeCommit(stored)) return { kind: "replace" };
    // A recovery has counted on its silence. A warning would take the floor away.
    if (isRecovering?.() === true || host.recollection?.isWaiting === true) return { kind: "wait" };
    const own = { ...copy, isEndUnsure: stored.lossesAtEnd > 0 || this.#hasLost };
    // An older version does not tell of its quarantine.
    const copies = told.map((one) => {
      const node = controller.state.nodes.get(replicaOf(one.raftId).nodeId);
      return node?.quarantined === true ? { ...one, remembers: false } : one;
    });
    const floor = floorFor(own, copies);
    return floor === null ? { kind: "replace" } : { kind: "vote", floor, configuration };
  }

  /** What fails is tried again in the next round. */
  async #settle(candidate: Candidate, answers: Answers): Promise<void> {
    const { logId, own } = candidate;
    const verdict = this.#verdict(candidate, answers);
    if (this.#candidate(logId)?.own.raftId !== own.raftId) return;
    try {
      if (verdict.kind === "admit") await this.#admit(candidate, verdict);
      else if (verdict.kind === "create") await this.#adopt(candidate, own.configuration);
      else if (verdict.kind !== "wait") await this.#giveUp(candidate);
      if (verdict.kind === "vote") await this.#letVote(candidate, verdict);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
    }
  }

  async #admit(
    candidate: Candidate,
    { configuration, ahead = [] }: Verdict & { kind: "admit" },
  ): Promise<void> {
    if (configuration !== undefined) {
      const { incarnation } = replicaOf(candidate.own.raftId);
      // It votes only to let its successor in.
      if (hasLostVote(candidate.stored)) await this.#giveUp(candidate);
      await this.#adopt(candidate, configuration);
      if (this.#parts.host.incarnationOf(candidate.logId) !== incarnation) return;
    }
    const { logId, own, stored } = candidate;
    // They may have the only whole copy of what is damaged here.
    const lost = stored?.damage.flatMap((one) => one.index ?? []) ?? [];
    const index = Math.min(own.lastIndex + 1, ...lost);
    for (const replica of ahead.map(replicaOf)) {
      await this.#parts.stranded.askToSetAside({ logId, replica, index });
      await this.#replace(logId, replica);
    }
    // The newer configuration may have silenced it.
    if (this.#mayBeMissed(candidate)) return;
    this.#tellIfAlone(candidate);
    this.#held.delete(logId);
  }

  async #letVote(
    candidate: Candidate,
    { floor, configuration }: Verdict & { kind: "vote" },
  ): Promise<void> {
    const { logId, stored } = candidate;
    const { journal } = this.#parts;
    if (stored === null || this.#storedOf(logId) !== stored) return;
    const { replica, hardState } = stored;
    const above = term(Math.max(hardState.term, floor.term) + 1);
    await journal.enqueue({ replica, hardState: { ...hardState, term: above, vote: 0 } });
    if (this.#storedOf(logId) !== stored) return;
    // Else it would catch up through former configurations, and lead in one in which it was alone.
    await this.#adopt(candidate, configuration);
    if (this.#storedOf(logId) !== stored || this.#keepsSilent) return;
    journal.setVoteFloor(replica, floor);
    this.#held.delete(logId);
  }

  /** Stores the configuration, in an empty replica if there is none yet. Not while an earlier one awaits its removal. */
  async #adopt({ logId, own }: Candidate, newer: KnownConfiguration): Promise<void> {
    const { host, journal } = this.#parts;
    const { incarnation } = replicaOf(own.raftId);
    const known = { ...newer, changes: own.configuration.changes.filter((at) => at > newer.index) };
    const stored = host.stored(logId);
    if (stored === null) return await this.#create(logId, incarnation, known);
    const isNews = newer.index > own.configuration.index || stored.configuration === null;
    if (isNews && stored.incarnation === incarnation && host.replica(logId) === null)
      await journal.enqueue({ replica: stored.replica, configuration: encodeConfiguration(known) });
  }

  async #create(logId: string, incarnation: number, known: KnownConfiguration): Promise<void> {
    const { host } = this.#parts;
    this.#creating.add(logId);
    try {
      await host.createClosed(logId, incarnation, known);
      // Whoever has called it gone meanwhile found nothing to remove.
      if (!this.#candidate(logId)?.stored) await host.remove(logId);
    } finally {
      this.#creating.delete(logId);
    }
  }

  async #giveUp({ logId, own, stored }: Candidate): Promise<void> {
    const { host, journal } = this.#parts;
    // A damaged record is no such mark: that replica still votes, and may be mended.
    if (stored !== null && (!hasLostVote(stored) || stored.voteFloor !== null)) {
      const why = "it may have forgotten votes. Did its folder come back from an older copy?";
      await journal.noteLoss(stored.replica, why);
      // It is open if the warning came late.
      host.replica(logId)?.lookForDamage();
    }
    await this.#replace(logId, replicaOf(own.raftId));
  }

  async #replace(logId: string, replica: ReplicaIdentity): Promise<void> {
    const { controller } = this.#parts;
    const place = placeOf(logId)!;
    const topic = controller.state.topicById(place.topicId);
    if (!includes(mayStay(topic, place.partition), replica)) return;
    granted(await controller.submit({ kind: "replaceReplica", ...place, replica }));
  }

  #candidate(logId: string): Candidate | null {
    const { controller, nodeId } = this.#parts;
    const { state } = controller;
    const initial = initialMembersOf(state, logId, nodeId);
    if (initial === null) return null;
    const { topicId, partition } = placeOf(logId)!;
    const { assignments, moves } = state.topicById(topicId)!;
    const move = moves.get(partition);
    const others = replicasElsewhere(state, logId, nodeId);
    const stored = this.#storedOf(logId);
    const raftId = raftIdOf({ nodeId, incarnation: initial.incarnation });
    const configuration = { state: initialConfiguration(initial), index: 0, changes: [] };
    const empty = { raftId, lastTerm: 0, lastIndex: 0, configuration };
    const own = stored === null ? empty : copyOf(stored, nodeId);
    const settled = move?.settled === false ? null : assignments[partition];
    const hasSuccessor = own.raftId < raftId;
    return { logId, own, stored, hasSuccessor, wasMoved: move !== undefined, others, settled };
  }

  #storedOf(logId: string): ReplicaState | null {
    const { controller, host, nodeId } = this.#parts;
    const stored = host.stored(logId);
    if (stored === null || stored.configuration === null) return null;
    const { incarnation } = stored;
    return isGone(controller.state, logId, { nodeId, incarnation }) ? null : stored;
  }
}

/** It is about to give the only other replica a vote, and that one has an entry of a term unknown here. Nobody is elected without
 *  this replica, so its folder is older. It would commit alone behind the promotion, where the other has committed entries already. */
function hasForgottenElection(
  { own, stored, others }: Candidate,
  copies: readonly LogCopy[],
): boolean {
  const { changes } = own.configuration;
  if (stored === null || !isAlone(own) || changes.length === 0 || others.length !== 1) return false;
  return copies.some(({ lastTerm }) => lastTerm > stored.hardState.term);
}
