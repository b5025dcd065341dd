// This node's part in the recovery of its cluster (cluster/recovery.ts), while it runs and over its restart.
//
//   halt --> expect: the notice is on the disk --> accept: the order is on the disk --> obey: restart --> end: the order is forgotten
//
// Promise: a node obeys when the running command tells it to, or when a survivor calls that has obeyed, however long it was down
// or cut off. It never decides so by itself: the nodes that counted as lost may be back by then, and have taken writes. Until it
// knows whether the recovery takes place it stays halted, over restarts too, and says so. A later notice is settled first,
// and takes no earlier one away: its recovery may break off. One that breaks off before its notices costs haltMs.
// Left to others: the files (recovering.ts), what an order does.

import { Bug } from "../assert.ts";
import type { Controller } from "../cluster/controller.ts";
import { endOrder, type RecoveryOrder } from "../cluster/recovery-order.ts";
import type { Survivor } from "../cluster/recovery.ts";
import { Fault } from "../errors.ts";
import type { Calls } from "../transport/calls.ts";
import { sleep, type Timer, type World } from "../world.ts";
import type { Log } from "./logs.ts";
import { forgetOrder, readNotices, readOrder, writeNotices, writeOrder } from "./recovering.ts";

/** Outlasts the calls of a recovery, of which each may take five seconds. */
const haltMs = 30_000;
const againMs = 1_000;
const askMs = 5_000;
const verb = "recovery-withdraw";

/** What a node answers when it has withdrawn from a recovery. */
interface Withdrawn {
  readonly hasNotice: boolean;
  readonly isLed: boolean;
}

const stopping = new Fault("shutting_down", "Cannot recover: a survivor is stopping");
const brokenOff = new Fault(
  "policy_violation",
  "Cannot recover: a survivor has gone on meanwhile, or another recovery is under way. If the cluster gets no leader, run the command again",
);

/** Its recovery may or may not take place. The release before names no survivors: its notice waits for a call. */
const isInDoubt = ({ survivors }: RecoveryOrder): boolean => survivors !== undefined;

export interface SurvivingNodeParts {
  readonly world: World;
  readonly log: Log;
  readonly dir: string;
  /** Of this node's cluster, from 0. */
  readonly recovery: number;
  readonly nodeId: number;
  readonly calls: Calls;
  /** Node ids that packets reach now. */
  readonly connected: () => readonly number[];
  /** Whether the controller's leader is reached from here. */
  readonly isLed: () => boolean;
  /** The replicas may speak again. */
  readonly onResume: () => void;
  readonly restart: (why: Fault) => void;
}

export class SurvivingNode implements Survivor {
  readonly #parts: SurvivingNodeParts;
  #order: RecoveryOrder | null;
  #halt: Timer | null = null;
  /** As on the disk, the latest first. */
  #notices: readonly RecoveryOrder[];
  #hasWarned = false;
  /** The latest recovery that it has heard of: it takes notices of later ones only. */
  #latest: number;
  /** The recovery whose order it would take. Not on the disk, so a restart withdraws too. */
  #expected: number | null = null;
  #accepted: number | null = null;
  /** The folder may belong to the next start by now. */
  #closed = false;

  constructor(parts: SurvivingNodeParts) {
    this.#parts = parts;
    this.#order = readOrder(parts.dir);
    this.#notices = readNotices(parts.dir).filter(({ recovery }) => recovery > parts.recovery);
    this.#latest = this.latestNotice;
    parts.calls.serve(verb, ({ head }) =>
      Promise.resolve({ head: this.#withdraw(head as number) }),
    );
    if (this.#inDoubt !== undefined) this.#haltFor(againMs);
  }

  get #inDoubt(): RecoveryOrder | undefined {
    return this.#notices.find(isInDoubt);
  }

  get latestNotice(): number {
    return this.#notices.at(0)?.recovery ?? 0;
  }

  /** For a person; null: it is not halted. */
  get haltReason(): string | null {
    if (!this.isHalted) return null;
    const survivors = this.#inDoubt?.survivors?.join(", ");
    if (survivors === undefined) return "this node is halted for a recovery of its cluster";
    return `this node is halted for a recovery of its cluster until all of nodes ${survivors} reach each other. If one is lost for good: rivulet cluster recover --accept-loss`;
  }

  get isRecovering(): boolean {
    return this.#order !== null;
  }

  keeps(logId: string): boolean {
    return this.#order?.alone.some(([chosen]) => chosen === logId) === true;
  }

  get isHalted(): boolean {
    return this.#halt !== null;
  }

  halt(): void {
    this.#haltFor(haltMs);
  }

  expect(order: RecoveryOrder): void {
    if (this.#closed) throw stopping;
    if (!this.isHalted || order.recovery <= this.#latest) throw brokenOff;
    this.#keep([order, ...this.#notices.filter(isInDoubt)]);
    this.#latest = order.recovery;
    this.#expected = order.recovery;
  }

  /** It takes neither notice nor order of that recovery any more. Throws Fault where it has obeyed, or stops. */
  #withdraw(recovery: number): Withdrawn {
    if (this.#closed) throw stopping;
    this.#latest = Math.max(this.#latest, recovery);
    if (this.#expected === recovery) this.#expected = null;
    const hasNotice = this.#notices.some((one) => one.recovery === recovery && isInDoubt(one));
    return { hasNotice, isLed: this.#parts.isLed() };
  }

  /** Nobody has obeyed or will if all survivors withdraw, or if one has no notice. A controller with a leader ends the doubt too:
   *  halted nodes elect none, so those that counted as lost are back and have gone on. This must not need the metadata here,
   *  which a halted node may be unable to get. */
  async #isCalledOff({ recovery, survivors = [] }: RecoveryOrder): Promise<boolean> {
    const { calls, connected, nodeId } = this.#parts;
    const answers = new Map([[nodeId, this.#withdraw(recovery)]]);
    const ask = async (to: number): Promise<void> => {
      const { head } = await calls.call({ to, verb, head: recovery, timeoutMs: askMs });
      answers.set(to, head as Withdrawn);
    };
    await Promise.allSettled(connected().map(ask));
    if ([...answers.values()].some(({ isLed }) => isLed)) return true;
    const notices = survivors.map((one) => answers.get(one)?.hasNotice);
    return notices.includes(false) || !notices.includes(undefined);
  }

  #keep(notices: readonly RecoveryOrder[]): void {
    writeNotices(this.#parts.dir, notices);
    this.#notices = notices;
  }

  /** They are still obeyed if a survivor calls that has obeyed its own. */
  #callOff(isOff: (notice: RecoveryOrder) => boolean): void {
    if (!this.#notices.some(isOff)) return;
    this.#keep(this.#notices.map((one) => (isOff(one) ? { ...one, survivors: undefined } : one)));
  }

  #haltFor(ms: number): void {
    this.#halt?.cancel();
    this.#halt = this.#parts.world.setTimer(ms, () => void this.#endHalt());
  }

  async #endHalt(): Promise<void> {
    if (this.#closed) return;
    const [halt, notice] = [this.#halt, this.#inDoubt];
    try {
      if (notice !== undefined) {
        const isOff = await this.#isCalledOff(notice);
        if (this.#closed || this.#halt !== halt) return;
        if (!isOff || this.#inDoubt !== notice) return this.#stayHalted();
        this.#callOff((one) => one === notice);
        if (this.#inDoubt !== undefined) return this.#haltFor(againMs);
      }
    } catch (thrown) {
      if (thrown instanceof Bug) throw thrown;
      // The disk takes no file now.
      return this.#stayHalted();
    }
    if (this.#hasWarned) this.#parts.log.write("info", "The recovery is off: this node goes on");
    this.#hasWarned = false;
    this.#halt = null;
    this.#parts.onResume();
  }

  #stayHalted(): void {
    const why = this.haltReason;
    if (!this.#hasWarned) this.#parts.log.write("warn", "A recovery is not finished", { why });
    this.#hasWarned = true;
    this.#haltFor(againMs);
  }

  /** That node has obeyed that recovery: so does this one, unless a later one is in doubt. False: it has no notice of it. */
  follow(recovery: number, nodeId: number): boolean {
    const notice = this.#notices.find((one) => one.recovery === recovery);
    if (notice === undefined) return false;
    if (this.#closed) return true;
    // It would not have obeyed with the notice of a later one.
    this.#callOff((one) => one.recovery > recovery && one.survivors?.includes(nodeId) === true);
    // Of two recoveries at once each would be obeyed by some.
    const isOvertaken = (this.#inDoubt?.recovery ?? 0) > recovery;
    if (isOvertaken) return true;
    this.#expected = recovery;
    this.obey(notice);
    return true;
  }

  accept(order: RecoveryOrder): void {
    const isWhole = order.othersStay !== true;
    if (isWhole && this.#accepted === order.recovery) return;
    if (this.#closed) throw stopping;
    if (isWhole && order.recovery !== this.#expected) throw brokenOff;
    writeOrder(this.#parts.dir, order);
    this.#accepted = order.recovery;
    // The order of this start must not be forgotten in the new one's place.
    this.#closed = true;
  }

  /** The answer to who asked for it leaves before the restart. */
  obey(order: RecoveryOrder): void {
    this.accept(order);
    this.#parts.restart(
      new Fault("shutting_down", "The cluster goes on without those that it lost"),
    );
  }

  /** Does the second half of this start's order, again and again until it succeeds or the node stops. Rejects only for a bug. */
  async end(controller: Controller): Promise<void> {
    while (this.#order !== null && !this.#closed)
      try {
        await endOrder(this.#order, controller);
        if (!this.#closed) forgetOrder(this.#parts.dir, this.#notices);
        this.#order = null;
      } catch (thrown) {
        if (thrown instanceof Bug) throw thrown;
        await sleep(this.#parts.world, againMs);
      }
  }

  close(): void {
    this.#closed = true;
    this.#halt?.cancel();
  }
}
