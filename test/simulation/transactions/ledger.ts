// What transactions may not do, whoever dies: show a part, show what was not committed, lose what was, do a step twice.
//
// Each transactional id counts: a transaction reads step n from its groups' offsets, writes records that name it, and
// commits n + 1. Promise: told what clients asked and heard, it throws at the first broken promise. Left to others: the
// clients (clients.ts).

import { Violation } from "../cluster/violation.ts";

export interface Attempt {
  readonly name: string;
  readonly transactionalId: string;
  readonly step: number;
  /** Records that were acknowledged. */
  records: number;
  commit: "not asked" | "asked" | "acknowledged";
}

export class TransactionLedger {
  readonly attempts = new Map<string, Attempt>();

  begin(transactionalId: string, step: number): Attempt {
    const name = `${transactionalId}.${this.attempts.size}`;
    const attempt: Attempt = { name, transactionalId, step, records: 0, commit: "not asked" };
    this.attempts.set(name, attempt);
    return attempt;
  }

  /** A committed reader was shown a record of that attempt. */
  shown(name: string): void {
    if (this.attempts.get(name)?.commit === "not asked")
      throw new Violation("only committed", `${name} is shown, and nobody asked to commit it`);
  }

  /** `shown`: every record of every partition; `offsets`: of each id's groups. Returns how many committed. */
  judge(shown: readonly string[], offsets: ReadonlyMap<string, readonly number[]>): number {
    const found = Map.groupBy(shown, (name) => name);
    for (const { name, records, commit } of this.attempts.values()) {
      const count = found.get(name)?.length ?? 0;
      if (count !== records && (count > 0 || commit === "acknowledged"))
        throw new Violation(
          "all or nothing",
          `${count} of ${records} records of ${name} are shown; its commit was ${commit}`,
        );
    }
    const committed = [...this.attempts.values()].filter(({ name }) => found.has(name));
    for (const [id, own] of offsets) {
      const steps = committed.filter((one) => one.transactionalId === id).map(({ step }) => step);
      if (steps.some((step, i) => step !== i) || own.some((offset) => offset !== steps.length))
        throw new Violation(
          "exactly once",
          `${id} did steps ${steps.join()}; its groups are at ${own.join()}`,
        );
    }
    return committed.length;
  }
}
