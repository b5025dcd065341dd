// Keeps what a page shows up to date by asking again.
//
// Promise: one request at a time for each answer; a slow node is asked less often; a hidden tab asks nothing. Why not
// event streams: a browser has six connections to a node, and three tabs with two streams each would take them all.

import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { send, type ApiRequest, type Problem } from "./request.ts";

export interface Answer<T> {
  /** The last that came; null: none yet, or it is refused for good. */
  readonly value: T | null;
  readonly problem: Problem | null;
}

/** Counts the changes that were made from this page: each has everything asked again at once. */
export const changes = signal(0);

/** The answer to a GET of `path`, again every `everyMs` (Infinity: only after a failure). A null path asks nothing. */
export function useAnswer<T>(path: string | null, everyMs = 2_000): Answer<T> {
  const request = path === null ? null : ({ method: "GET", path } as const);
  return useRequest(request, { everyMs, refresh: changes.value });
}

/** The same for any request that changes nothing. A new `refresh` asks again at once; a new `version` also drops the last answer. */
export function useRequest<T>(
  request: ApiRequest | null,
  { everyMs = Infinity, refresh = 0, version = 0 },
): Answer<T> {
  const key = JSON.stringify([request, version]);
  const [held, hold] = useState<(Answer<T> & { readonly key: string }) | null>(null);
  useEffect(() => {
    const leaving = new AbortController();
    const poll = async (request: ApiRequest): Promise<void> => {
      let value = held?.key === key ? held.value : null;
      while (!leaving.signal.aborted) {
        const began = performance.now();
        let problem: Problem | null = null;
        try {
          value = await send<T>(request, leaving.signal);
        } catch (thrown) {
          problem = thrown as Problem;
          if (!problem.retryable) value = null;
        }
        if (leaving.signal.aborted) return;
        hold({ key, value, problem });
        if (everyMs === Infinity && !problem?.retryable) return;
        const restMs = Math.min(4 * (performance.now() - began), 20_000);
        await pause(problem === null ? Math.max(everyMs, restMs) : 1_000);
      }
    };
    if (request !== null) void poll(request);
    return () => leaving.abort();
  }, [key, refresh]);
  return held?.key === key ? held : { value: null, problem: null };
}

/** Resolves after `ms`, and not while the tab is hidden. */
export async function pause(ms: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, ms));
  if (document.hidden)
    await new Promise((resolve) => addEventListener("visibilitychange", resolve, { once: true }));
}

/** `value`, once it has not changed for a moment: what is being typed is not asked letter by letter. */
export function useDebounced<T>(value: T): T {
  const [settled, settle] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => settle(value), 180);
    return () => clearTimeout(timer);
  }, [value]);
  return settled;
}
