// Why copies stand still, from the partitions' leaders, which know it, to the supervisor, which reports it.
//
// Promise: a failure that passes at the next try is not written, and a node writes once in five seconds at most. What a dead node
// has left behind is not told once the copy has moved, or another node has a newer reason. Before level 4 only the log has it.

import type { RowChange } from "../cluster/security-state.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { refusalOf } from "../errors.ts";
import type { Link } from "./ownership.ts";
import { changeRows, type MirrorParts } from "./site.ts";
import { mirrorTable, stallTable, type Stall } from "./tables.ts";

export type Place = Pick<Stall, "topicId" | "partition">;

const everyMs = { write: 5_000, newWords: 60_000 } as const;
/** A partition that was not tried for so long is no longer this node's to copy. */
const untriedMs = 120_000;
const stallsMax = 100;

/** Of one mirror at one node. */
export class Stalls {
  readonly #link: Link;
  readonly #failures = new Map<string, { stall: Stall; isRepeated: boolean; at: number }>();
  #writtenAt = -Infinity;

  constructor(link: Link) {
    this.#link = link;
  }

  failed(stall: Stall): void {
    const isRepeated = this.#failures.get(keyOf(stall))?.stall.offset === stall.offset;
    this.#failures.set(keyOf(stall), { stall, isRepeated, at: this.#link.world.monotonic() });
  }

  passed(place: Place): void {
    this.#failures.delete(keyOf(place));
  }

  /** Brings this node's row up to date, if that is due. Never rejects: the next one tries again. */
  async write(): Promise<void> {
    const { world, broker, security, mirror } = this.#link;
    for (const [key, { at }] of this.#failures)
      if (world.monotonic() - at > untriedMs) this.#failures.delete(key);
    const ageMs = world.monotonic() - this.#writtenAt;
    if (ageMs < everyMs.write || broker.levels.refusal("a mirror's stalls", 4) !== null) return;
    const stalls = [...this.#failures.values()]
      .flatMap(({ stall, isRepeated }) => (isRepeated ? stall : []))
      .slice(0, stallsMax);
    const key = `${mirror.name}/${broker.internals.nodeId}`;
    const written = security.rows(stallTable).get(key)?.stalls ?? [];
    const fields = [
      "topicId",
      "partition",
      "offset",
      ...(ageMs < everyMs.newWords ? [] : ["detail"]),
    ];
    if (JSON.stringify(stalls, fields) === JSON.stringify(written, fields)) return;
    this.#writtenAt = world.monotonic();
    await changeRows(this.#link, [
      mirrorTable.replace(mirror.name, mirror, mirror),
      stalls.length > 0
        ? stallTable.put(key, { mirror: mirror.name, at: world.now(), stalls })
        : stallTable.remove(key),
    ]).catch(refusalOf);
  }
}

/** Why a partition of the copy gets nothing though the source has more, for a person; null: no node knows of such a one. */
export function stallOf(
  { security }: MirrorParts,
  copy: { topic: TopicState; ends: readonly number[]; sourceEnds: readonly number[] | null },
): string | null {
  const newestFirst = [...security.rows(stallTable).values()].sort((a, b) => b.at - a.at);
  for (const { stalls } of newestFirst)
    for (const { topicId, partition, offset, detail } of stalls)
      if (
        topicId === copy.topic.topicId &&
        offset === copy.ends[partition] &&
        offset < (copy.sourceEnds?.[partition] ?? Infinity)
      )
        return `Partition ${partition} stands still at offset ${offset}: ${detail}`;
  return null;
}

export function stallRemovals({ security }: MirrorParts, mirror: string): RowChange[] {
  return [...security.rows(stallTable)].flatMap(([key, row]) =>
    row.mirror === mirror ? stallTable.remove(key) : [],
  );
}

const keyOf = ({ topicId, partition }: Place): string => `${topicId}/${partition}`;
