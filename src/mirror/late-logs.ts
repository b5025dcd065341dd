// Logs whose page was not committed in time, and who must sit out for that.
//
// A leader keeps its term beside a full or hung disk. Each further page would cost all other copies the same wait, keep its answer
// in memory, and take of the room that the node has for all its appends. Promise: a late log gets no page until it has committed what
// it has, and no log does while `answersMax` answers wait for the nodes of its voters.

import type { PartitionLog } from "../broker/partition-log.ts";

/** More than one: a log may be stuck for a reason of its own. */
const answersMax = 3;

export class LateLogs {
  readonly #late = new Map<PartitionLog, { readonly detail: string; readonly answer: number }>();
  /** By nodesOf(): the answers that wait for them. */
  readonly #answers = new Map<string, Map<number, string>>();

  /** `answer`: the number of the one that has brought the page. */
  add(log: PartitionLog, late: { readonly detail: string; readonly answer: number }): void {
    this.#late.set(log, late);
  }

  /** Forgets those that have nothing under way any more, and counts the others. */
  review(): void {
    this.#answers.clear();
    for (const [log, { answer, detail }] of this.#late) {
      const replica = log.here?.replica;
      if (replica?.ready === true && replica.commitIndex < replica.lastIndex) {
        const nodes = nodesOf(log);
        this.#answers.set(nodes, (this.#answers.get(nodes) ?? new Map()).set(answer, detail));
      } else this.#late.delete(log);
    }
  }

  /** Why it sits out, as of the last review(); undefined: it does not. */
  reasonFor(log: PartitionLog): string | undefined {
    if (this.#late.size === 0) return undefined;
    const details = [...(this.#answers.get(nodesOf(log))?.values() ?? [])];
    return this.#late.get(log)?.detail ?? details.at(answersMax - 1);
  }
}

const nodesOf = ({ here }: PartitionLog): string =>
  (here?.replica.members.voters ?? [])
    .map(({ nodeId }) => nodeId)
    .sort((a, b) => a - b)
    .join();
