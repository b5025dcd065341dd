// Waits that a signal ends, on the World's timers.

import { RivuletError } from "../../../edge/client/client.ts";
import type { World } from "../../world.ts";

/** Aborts the signal of `work` after `ms`. The reason names the failure that the client was trying again, if any. */
export async function withDeadline<T>(
  world: World,
  { ms, signal }: { readonly ms: number; readonly signal: AbortSignal },
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const own = new AbortController();
  const passOn = (): void => own.abort(signal.reason);
  let last: Error | null = null;
  const onRetry = (error: Error): void => void (last = error);
  const timer = world.setTimer(ms, () => own.abort(timedOut(ms, last)));
  signal.addEventListener("abort", passOn);
  try {
    return await work(Object.assign(own.signal, { onRetry }));
  } finally {
    timer.cancel();
    signal.removeEventListener("abort", passOn);
  }
}

function timedOut(ms: number, last: Error | null): RivuletError {
  const why = last === null ? "" : `; the last failure: ${last.message}`;
  return new RivuletError(`No answer came within ${Math.round(ms)} ms${why}`, {
    code: "attempt_timed_out",
    retryable: true,
    sideEffects: "unknown",
  });
}

/** Wakes those who wait now; a ring that nobody hears is forgotten. */
export class Bell {
  readonly #world: World;
  readonly #waiters = new Set<() => void>();

  constructor(world: World) {
    this.#world = world;
  }

  /** Resolves at the next ring, after `ms`, or when the signal aborts. */
  wait(ms: number, signal: AbortSignal): Promise<void> {
    if (signal.aborted) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        signal.removeEventListener("abort", wake);
        this.#waiters.delete(wake);
        resolve();
      };
      const timer = this.#world.setTimer(ms, wake);
      signal.addEventListener("abort", wake);
      this.#waiters.add(wake);
    });
  }

  ring(): void {
    for (const wake of this.#waiters) wake();
  }
}
