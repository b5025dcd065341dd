// A replica host in a few lines: one voter, entries commit in a microtask unless a test holds them. For the edges that
// the real host reaches only by chance; everything else is tested over the real one.

import { soleVoter } from "../../src/consensus/configuration.ts";
import type {
  EntryDraft,
  Proposed,
  Replica,
  ReplicaHost,
  StateMachine,
} from "../../src/consensus/replica.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { Levels } from "../../src/levels.ts";
import { logIndex, offset, localReplicaId, term } from "../../src/quantities.ts";

class ScriptedReplica implements Replica {
  readonly states = { unsaved: false, save: () => Promise.resolve() };
  readonly number = localReplicaId(0);
  readonly identity = { nodeId: 1, incarnation: 1 };
  readonly members = { voters: [this.identity], learners: [], joint: false };
  readonly configuration = { state: soleVoter(1), index: 0, changes: [] };
  readonly damaged = false;
  readonly isHalted = false;
  readonly isLoading = false;
  readonly role = { leader: true, term: term(1), leaderId: 1 };
  /** A test makes it false; lead() makes it true again. */
  ready = true;
  readonly nextOffset = offset(0);
  readonly logStart = { index: logIndex(1), prevTerm: term(0), offset: offset(0) };
  readonly logId: string;
  readonly log: LogEntry[];
  readonly host: ScriptedHost;
  machine: StateMachine;
  applied = 0;
  cuts = 0;

  constructor(host: ScriptedHost, logId: string, machine: StateMachine, log: LogEntry[]) {
    this.host = host;
    this.logId = logId;
    this.machine = machine;
    this.log = log;
    this.commit();
  }
  get commitIndex() {
    return logIndex(this.applied);
  }
  get appliedIndex() {
    return logIndex(this.applied);
  }
  get highWatermark() {
    return offset(0);
  }
  get confirmedTerm() {
    return term(this.applied === 0 ? 0 : 1);
  }
  get acks(): never {
    throw new Error("A scripted replica has no peers");
  }
  clock() {
    return this.host.now();
  }
  lookForDamage(): void {}
  readFailed(): void {}
  wake(): void {
    queueMicrotask(() => this.machine.onTurn?.());
  }
  admit(): Refusal | null {
    return this.host.refusal;
  }
  leave(): void {}
  get lastIndex() {
    return logIndex(this.log.length);
  }
  propose(draft: EntryDraft): Proposed | Refusal {
    if (this.host.refusal !== null) return this.host.refusal;
    const index = logIndex(this.log.length + 1);
    const time = this.host.now();
    this.log.push({ ...draft, index, term: term(1), time });
    queueMicrotask(() => {
      if (!this.host.held) this.commit();
    });
    return { ok: true, index, term: term(1), time };
  }
  commit(): void {
    const entries = this.log.slice(this.applied);
    this.applied = this.log.length;
    if (entries.length > 0) this.machine.apply(entries);
  }
  lose(refusal: Refusal): void {
    const at = logIndex(this.applied + 1);
    this.log.length = this.applied;
    this.machine.onLost(at, refusal);
  }
  lead() {
    this.ready = true;
    return Promise.resolve(term(1));
  }
  leader() {
    return Promise.resolve(1);
  }
  load() {
    return Promise.resolve(null);
  }
  readBarrier() {
    return Promise.resolve({ ok: true } as const);
  }
  progress() {
    return [];
  }
  changeMembers() {
    return Promise.resolve(refuse("policy_violation", "This status has one member"));
  }
  confirmMembers() {
    return Promise.resolve({ ok: true } as const);
  }
  transferLeadership() {
    return Promise.resolve(refuse("invalid_request", "This status has one member"));
  }
  advanceLogStart() {
    this.cuts += 1;
    return Promise.resolve({ ok: true } as const);
  }
}

export class ScriptedHost implements ReplicaHost {
  readonly ignoreCandidates = (): void => undefined;
  readonly peers = () => [];
  readonly awaitedLearners = () => [];
  readonly fetchLastCommands = () => Promise.resolve();
  readonly createLost = () => Promise.reject(new Error("No write is lost here"));
  readonly createClosed = this.createLost;
  readonly setAside = () => Promise.resolve();
  readonly unkept = () => [];
  readonly keepUnconfirmed = () => null;
  readonly stored = () => null;
  readonly levels = new Levels();
  readonly logs: Map<string, LogEntry[]>;
  readonly replicas = new Map<string, ScriptedReplica>();
  /** Entries stay uncommitted while true. */
  held = false;
  /** What propose() answers, or null. */
  refusal: Refusal | null = null;
  now = (): number => 1_000;
  unfit: string | null = null;
  readonly isUnfit = () => this.unfit !== null;
  readonly bootIdOf = () => null;
  readonly tripMs = () => null;
  readonly tripBetween = () => null;
  readonly clock = {
    now: () => this.now(),
    fault: null,
    wall: () => this.now(),
    passed: () => this.now(),
    unconfirmedMs: 0,
    close: () => undefined,
    aheadMs: 0,
    peerAheadMs: () => null,
    countBy: () => undefined,
    compare: () => undefined,
    isCompared: true,
    defers: () => false,
    defersForOthers: () => false,
    disowns: () => false,
  };

  /** `logs` of an earlier host: a restart. */
  constructor(logs = new Map<string, LogEntry[]>()) {
    this.logs = logs;
  }
  create(logId: string, machine: StateMachine): Replica {
    this.logs.set(logId, []);
    return this.#replica(logId, machine);
  }
  open(logId: string, machine: StateMachine): Promise<Replica> {
    return Promise.resolve(this.#replica(logId, machine));
  }
  incarnationOf(logId: string): number | null {
    return this.logIds().includes(logId) ? 1 : null;
  }

  logIds(): readonly string[] {
    return [...this.logs.keys()];
  }
  replica(logId: string): Replica | null {
    return this.replicas.get(logId) ?? null;
  }
  led(): Iterable<Replica> {
    return this.replicas.values();
  }
  onDamage() {
    return () => undefined;
  }
  onPacket(): void {}
  onUp(): void {}
  onBroken(): void {}
  onDown(): void {}
  replace(logId: string, machine: StateMachine): Promise<Replica> {
    return this.remove(logId).then(() => this.create(logId, machine));
  }
  remove(logId: string): Promise<void> {
    this.logs.delete(logId);
    return Promise.resolve();
  }
  metrics(): Readonly<Record<string, number>> {
    return {};
  }
  close(): Promise<void> {
    return Promise.resolve();
  }
  release(): void {
    this.held = false;
    for (const replica of this.replicas.values()) replica.commit();
  }
  #replica(logId: string, machine: StateMachine): Replica {
    const replica = new ScriptedReplica(this, logId, machine, this.logs.get(logId)!);
    this.replicas.set(logId, replica);
    return replica;
  }
}
