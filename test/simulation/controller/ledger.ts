// What clients were promised, and which of those promises the simulation itself has broken.
//
// When folders are destroyed, all disks are read before and after. A record is excused only if a voter of its log had it before
// and none has it after.

import { logIdOf } from "../../../src/cluster/initial-members.ts";
import { copyOf } from "../../../src/cluster/peer-copies.ts";
import { votersOf } from "../../../src/consensus/configuration.ts";
import { Violation } from "../cluster/violation.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export interface Place {
  readonly topic: string;
  readonly topicId: string;
  readonly partition: number;
}

export interface Receipt extends Place {
  /** Also its idempotency key. */
  readonly value: string;
  readonly offset: number;
  readonly term: number;
  readonly sentAt: number;
}

interface Loss {
  readonly logId: string;
  readonly at: number;
  /** Next offset before the loss. */
  readonly end: number;
  /** Of the best copy that is left. */
  readonly nextOffset: number;
  readonly lastTerm: number;
}

export class Ledger {
  readonly receipts: Receipt[] = [];
  /** Names of topics that somebody tried to delete. */
  readonly deleted = new Set<string>();
  /** By log id: records before it were to be deleted. */
  readonly logStarts = new Map<string, number>();
  /** Logs that were well, and have neither lost their quorum nor been moved since: they must not need `cluster recover`. */
  readonly sturdy = new Set<string>();
  readonly #site: Site;
  readonly #losses: Loss[] = [];

  constructor(site: Site) {
    this.#site = site;
  }

  isExcused(receipt: Receipt): boolean {
    const { topic, offset, term, sentAt } = receipt;
    const isHit = ({ logId, at, nextOffset, lastTerm }: Loss): boolean =>
      logId === logIdOf(receipt) && sentAt <= at && (offset >= nextOffset || term > lastTerm);
    const isCut = offset < (this.logStarts.get(logIdOf(receipt)) ?? 0);
    return isCut || this.deleted.has(topic) || this.#losses.some(isHit);
  }

  /** A destroyed record had its offset, which a learner shows until it is replaced (docs/cluster.md). */
  isReused(receipt: Receipt): boolean {
    const { offset } = receipt;
    return this.#losses.some(
      (loss) => loss.logId === logIdOf(receipt) && loss.nextOffset <= offset && offset < loss.end,
    );
  }

  /** Kills the victims, and notes what `destroy` takes from them. Left out: all that they have is given up.
   *  What was sent after `at` is not excused. */
  lose(victims: readonly Machine[], destroy?: () => void, at = this.#site.time.now): void {
    for (const victim of victims) victim.kill();
    const others = this.#site.machines.filter((one) => !victims.includes(one)).flatMap(copiesOn);
    const before = [...others, ...victims.flatMap(copiesOn)];
    destroy?.();
    const restored = destroy === undefined ? [] : victims.flatMap((one) => this.#restoredOn(one));
    for (const [logId, copies] of Map.groupBy(before, (copy) => copy.logId)) {
      // A new learner that has heard nothing knows no voters, at the index of the first configuration.
      const [newest] = copies.toSorted(
        (a, b) => b.configuration.index - a.configuration.index || b.lastIndex - a.lastIndex,
      );
      const surviving = copies.filter((copy) => others.includes(copy));
      const voters = committedVoters(newest, surviving);
      const voting = copies.filter(({ raftId }) => voters.includes(raftId));
      const left = voting.filter((copy) => others.includes(copy));
      if (left.length * 2 <= voters.length) this.sturdy.delete(logId);
      const isSame = (copy: Copy): boolean =>
        copy.logId === logId && copy.raftId === voters[0] && copy.recovery === newest.recovery;
      const { nextOffset, lastTerm } = endOf(
        voters.length === 1 ? [...left, ...restored.filter(isSame)] : left,
      );
      if (nextOffset >= endOf(voting).nextOffset && lastTerm >= endOf(voting).lastTerm) continue;
      this.#site.trace(`${logId} is lost from offset ${nextOffset}`);
      this.#losses.push({ logId, at, end: endOf(voting).nextOffset, nextOffset, lastTerm });
    }
  }

  /** A log that has lost its end since the copy was made went on from there with other records: what the copy has behind is not those. */
  #restoredOn(machine: Machine): Copy[] {
    return copiesOn(machine).map((copy) => {
      const forks = this.#losses
        .filter(({ logId, at }) => logId === copy.logId && at >= machine.copiedAt)
        .map(({ nextOffset }) => nextOffset);
      return { ...copy, nextOffset: Math.min(copy.nextOffset, ...forks) };
    });
  }

  /** A recovery was told to go on without the nodes that have this record, and has lost no other. */
  giveUp(receipt: Receipt): void {
    const { offset, term } = receipt;
    const at = receipt.sentAt;
    this.#losses.push({
      logId: logIdOf(receipt),
      at,
      end: offset,
      nextOffset: offset,
      lastTerm: term,
    });
  }

  /** `records`: values by offset, all of the partition. */
  check(place: Place, records: ReadonlyMap<number, string>, receipts = this.receipts): void {
    const name = `${place.topic}-${place.partition}`;
    if (new Set(records.values()).size < records.size)
      throw new Violation("written once", `${name} has ${[...records.values()].join()}`);
    for (const receipt of receipts) {
      const { value, offset } = receipt;
      if (logIdOf(receipt) !== logIdOf(place) || this.isExcused(receipt)) continue;
      if (records.get(offset) === value) continue;
      const detail = `${name} must have ${value} at ${offset}, has ${records.get(offset)}`;
      throw new Violation("acknowledged records", detail);
    }
  }
}

function copiesOn(machine: Machine) {
  const stored = machine.replicas().filter(({ configuration }) => configuration !== null);
  return stored.map((state) => {
    const { logId } = state;
    const nextOffset: number = state.nextOffset;
    return { ...copyOf(state, machine.nodeId), logId, nextOffset, recovery: machine.recovery };
  });
}

type Copy = ReturnType<typeof copiesOn>[number];

/** A sole voter's change to two is not committed before the second has it, and is destroyed with the first one's disk. */
function committedVoters(newest: Copy, surviving: readonly Copy[]): readonly number[] {
  const voters = votersOf(newest.configuration.state);
  const isUnheard =
    voters.length === 2 &&
    surviving.some(({ raftId }) => voters.includes(raftId)) &&
    surviving.every(({ raftId, configuration }) => {
      const known = votersOf(configuration.state);
      return raftId !== newest.raftId && known.length === 1 && known[0] === newest.raftId;
    });
  return isUnheard ? [newest.raftId] : voters;
}

/** Of the copy that would win an election. */
function endOf(copies: readonly Copy[]) {
  const sorted = copies.toSorted((a, b) => a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex);
  return sorted.at(-1) ?? { nextOffset: 0, lastTerm: 0 };
}
