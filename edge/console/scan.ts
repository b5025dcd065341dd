// Goes through all pages of a list and keeps the few rows that matter: partitions in trouble, groups that are behind.
//
// Promise: the node is given as much rest after each page as it took for it, and four times that after each round.

import { useEffect, useState } from "preact/hooks";
import { changes, pause } from "./polling.ts";
import { get, type Problem } from "./request.ts";
import type { List } from "./shapes.ts";

export interface Scan<T> {
  /** Of the first round as it goes, later of the last whole one. */
  readonly items: readonly T[];
  /** Rows that were looked at. */
  readonly seen: number;
  readonly isComplete: boolean;
  readonly problem: Problem | null;
}

const nothing: Scan<never> = { items: [], seen: 0, isComplete: false, problem: null };

/** `path` has a query. `keep` gets what it has kept so far and the next page, together. */
export function useScan<T>(path: string, keep: (rows: readonly T[]) => readonly T[]): Scan<T> {
  const [scan, setScan] = useState<Scan<T>>(nothing);
  useEffect(() => {
    const leaving = new AbortController();
    const round = async (): Promise<void> => {
      let found: Scan<T> = nothing;
      for (let after = ""; !found.isComplete;) {
        const began = performance.now();
        const { items, next } = await get<List<T>>(path + after, leaving.signal);
        const seen = found.seen + items.length;
        found = {
          items: keep([...found.items, ...items]),
          seen,
          isComplete: next === null,
          problem: null,
        };
        setScan((last) => (last.isComplete && next !== null ? last : found));
        after = `&after=${encodeURIComponent(next ?? "")}`;
        await pause(performance.now() - began);
      }
    };
    const repeat = async (): Promise<void> => {
      while (!leaving.signal.aborted) {
        const began = performance.now();
        await round().catch(
          (problem: Problem) => leaving.signal.aborted || setScan((last) => ({ ...last, problem })),
        );
        await pause(Math.max(2_000, 2 * (performance.now() - began)));
      }
    };
    setScan(nothing);
    void repeat();
    return () => leaving.abort();
  }, [path, changes.value]);
  return scan;
}
