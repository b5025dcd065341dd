// This node's part in the recovery of its cluster (cluster/recovery.ts), while it runs and over its restart.
//
//   halt --> expect: the notice is on the disk --> obey: the order is on the disk --> restart --> end: the order is forgotten
//
// Promise: a node that has a notice obeys it whenever another survivor calls, however long it was down or cut off. Until it
// knows whether the recovery takes place it stays halted, over restarts too. A recovery that breaks off before its notices
// costs haltMs. Left to others: the files (recovering.ts), what an order does.

import type { Controller } from "../cluster/controller.ts";
import { endOrder, type RecoveryOrder } from "../cluster/recovery-order.ts";
import type { Outcome, Survivor } from "../cluster/recovery.ts";
import { Fault } from "../errors.ts";
import { sleep, type Timer, type World } from "../world.ts";
import { forgetOrder, readNotice, readOrder, writeNotice, writeOrder } from "./recovering.ts";

/** Outlasts the calls of a recovery, of which each may take five seconds. */
const haltMs = 30_000;
const againMs = 1_000;

export interface SurvivingNodeParts {
  readonly world: World;
  readonly dir: string;
  /** Of this node's cluster, from 0. */
  readonly recovery: number;
  /** The replicas may speak again. */
  readonly onResume: () => void;
  readonly restart: (why: Fault) => void;
}

export class SurvivingNode implements Survivor {
  readonly #parts: SurvivingNodeParts;
  #order: RecoveryOrder | null;
  #halt: Timer | null = null;
  /** The notice of a recovery that may or may not take place. */
  #inDoubt: RecoveryOrder | null = null;
  /** The latest recovery of which this node has said that it has no notice. */
  #denied = 0;
  outcomeOf = (_notice: RecoveryOrder): Promise<Outcome> => Promise.resolve("unknown");
  /** The folder may belong to the next start by now. */
  #closed = false;

  constructor(parts: SurvivingNodeParts) {
    this.#parts = parts;
    this.#order = readOrder(parts.dir);
    const notice = readNotice(parts.dir);
    if (notice?.survivors === undefined || notice.recovery <= parts.recovery) return;
    this.#inDoubt = notice;
    this.#haltFor(againMs);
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
    if (this.#closed) throw new Fault("shutting_down", "Cannot recover: a survivor is stopping");
    if (!this.isHalted || order.recovery <= this.#denied)
      throw new Fault(
        "policy_violation",
        "Cannot recover: a survivor has gone on meanwhile; run the command again",
      );
    writeNotice(this.#parts.dir, order);
    this.#inDoubt = order;
  }

  hasNotice(recovery: number): boolean {
    if (this.#inDoubt?.recovery === recovery) return true;
    this.#denied = Math.max(this.#denied, recovery);
    return false;
  }

  #haltFor(ms: number): void {
    this.#halt?.cancel();
    this.#halt = this.#parts.world.setTimer(ms, () => void this.#endHalt());
  }

  async #endHalt(): Promise<void> {
    const [halt, notice] = [this.#halt, this.#inDoubt];
    try {
      if (notice !== null) {
        const outcome = await this.outcomeOf(notice);
        if (this.#closed || this.#halt !== halt) return;
        if (outcome === "unknown" || this.#inDoubt !== notice) return this.#haltFor(againMs);
        if (outcome === "takes place") return this.obey(notice);
        // Still to be obeyed if a survivor calls that has obeyed its own.
        writeNotice(this.#parts.dir, { ...notice, survivors: undefined });
      }
    } catch {
      // The disk takes no file now.
      return this.#haltFor(againMs);
    }
    this.#inDoubt = null;
    this.#halt = null;
    this.#parts.onResume();
  }

  /** Obeys the notice of that recovery. False: there is none. */
  follow(recovery: number): boolean {
    const notice = readNotice(this.#parts.dir);
    if (notice?.recovery === recovery) this.obey(notice);
    return notice?.recovery === recovery;
  }

  /** The answer to who asked for it leaves before the restart. */
  obey(order: RecoveryOrder): void {
    if (this.#closed) return;
    writeOrder(this.#parts.dir, order);
    // The order of this start must not be forgotten in the new one's place.
    this.#closed = true;
    this.#parts.restart(
      new Fault("shutting_down", "The cluster goes on without those that it lost"),
    );
  }

  /** Does the second half of this start's order, again and again until it succeeds or the node stops. Never rejects. */
  async end(controller: Controller): Promise<void> {
    while (this.#order !== null && !this.#closed)
      try {
        await endOrder(this.#order, controller);
        if (!this.#closed) forgetOrder(this.#parts.dir);
        this.#order = null;
      } catch {
        await sleep(this.#parts.world, againMs);
      }
  }

  close(): void {
    this.#closed = true;
    this.#halt?.cancel();
  }
}
