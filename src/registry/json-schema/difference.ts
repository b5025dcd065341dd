// The changes between two nodes, with paths relative to them. The difference of a pair is worked out once and shared by all
// that reach the pair, so thirty definitions that each use the next one twice cost thirty comparisons, not 2^30.

import type { CompareOptions, Pair as Sides } from "../format.ts";
import type { WorkLimit } from "../work-limit.ts";
import { isBreaking, type Change } from "./changes.ts";
import type { Patterns } from "./patterns.ts";
import type { Node } from "./schema.ts";

export type Pair<Side = Node> = Sides<Side>;

/** What all the differences of one comparison share. */
export interface Comparison {
  readonly policy: CompareOptions["policy"];
  readonly limit: WorkLimit;
  readonly patterns: Patterns;
  between(pair: Pair): Difference;
}

interface Nested {
  readonly path: string;
  readonly difference: Difference;
}

export class Difference {
  readonly comparison: Comparison;
  /** The first change that breaks the reader, or its cause; undefined while there is none. */
  firstBreak: Change | undefined;
  /** How many there are. */
  breaks = 0;
  readonly #entries: (Change | Nested)[] = [];

  constructor(comparison: Comparison) {
    this.comparison = comparison;
  }

  get isCompatible(): boolean {
    return this.breaks === 0;
  }

  add(type: Change["type"], details: Partial<Omit<Change, "type">> = {}): void {
    // A change is kept until the comparison ends, so this also bounds memory.
    this.comparison.limit.spend(3);
    const change = { type, path: "", ...details };
    this.#entries.push(change);
    if (!isBreaking(type, this.comparison.policy)) return;
    this.breaks += 1;
    this.firstBreak ??= change.cause ?? change;
  }

  /** Adds the changes between two subschemas; true if they are compatible. */
  include(pair: Pair, path = ""): boolean {
    const difference = this.comparison.between(pair);
    if (difference.#entries.length > 0) this.#entries.push({ path, difference });
    this.breaks += difference.breaks;
    this.firstBreak ??= difference.firstBreak && under(path, difference.firstBreak);
    return difference.isCompatible;
  }

  /** With whole paths. What a shared definition changes is listed once, at the first path that leads to it. */
  changes(): Change[] {
    const changes: Change[] = [];
    const seen = new Set<Difference>();
    const stack: (Change | Nested)[] = [{ path: "#", difference: this }];
    for (let entry = stack.pop(); entry !== undefined; entry = stack.pop()) {
      this.comparison.limit.spend(entry.path.length / 10);
      if ("type" in entry) changes.push(entry.path === "#" ? { ...entry, path: "#/" } : entry);
      else if (!seen.has(entry.difference)) {
        seen.add(entry.difference);
        for (const inner of entry.difference.#entries.toReversed())
          stack.push(under(entry.path, inner));
      }
    }
    return changes;
  }
}

/** The entry as seen from further out. */
export function under<Entry extends { readonly path: string; readonly cause?: Change }>(
  path: string,
  entry: Entry,
): Entry {
  return { ...entry, path: path + entry.path, cause: entry.cause && under(path, entry.cause) };
}
