// One attempt at a request: its signal, its time, and what its failure means.
//
// Promise: nothing stays behind: neither a timer nor a listener on a signal that lives longer (AbortSignal.any would
// keep one for each request on a signal that never aborts).

import type { Environment } from "./environment.ts";
import { RivuletError } from "./errors.ts";

/** Several signals in one, which can be let go. */
export class LinkedSignal {
  readonly #controller = new AbortController();
  readonly #signals: readonly AbortSignal[];

  constructor(signals: readonly (AbortSignal | undefined)[]) {
    this.#signals = signals.filter((one) => one !== undefined);
    for (const one of this.#signals) {
      if (one.aborted) this.abort(one.reason);
      else one.addEventListener("abort", this.#aborted, { once: true });
    }
  }

  get signal(): AbortSignal {
    return this.#controller.signal;
  }

  abort(reason?: unknown): void {
    this.#controller.abort(reason);
  }

  release(): void {
    for (const one of this.#signals) one.removeEventListener("abort", this.#aborted);
  }

  readonly #aborted = (event: Event): void => this.abort((event.target as AbortSignal).reason);
}

const watchMs = 200;

export class Attempt {
  readonly #link: LinkedSignal;
  readonly #environment: Environment;
  readonly #cancel: () => void;
  isDisarmed = false;
  #unwatch: (() => void) | undefined;
  /** Why it was given up. */
  #late = "";

  constructor(environment: Environment, link: LinkedSignal, msMax: number) {
    this.#link = link;
    this.#environment = environment;
    this.#cancel = environment.setTimer(msMax, () => this.#giveUp(`no answer within ${msMax} ms`));
  }

  /** Gives it up early once its node is lost, which is asked from `afterMs` on, until it is over. */
  watch(afterMs: number, isLost: () => boolean): void {
    this.#unwatch = this.#environment.setTimer(afterMs, () => {
      if (this.signal.aborted) return;
      if (isLost()) this.#giveUp("the node is silent or not ready");
      else this.watch(watchMs, isLost);
    });
  }

  #giveUp(why: string): void {
    this.#late = why;
    this.#link.abort();
  }

  get signal(): AbortSignal {
    return this.#link.signal;
  }

  /** It has all the time from here on. */
  disarm(): void {
    this.isDisarmed = true;
    this.#cancel();
  }

  /** It is over. */
  end(): void {
    this.#cancel();
    this.#unwatch?.();
    this.#link.release();
  }

  /** It is over, and so is what it still reads. */
  close(): void {
    this.end();
    this.#link.abort();
  }

  /** What to reject with: RivuletError, or the reason of the abort that ended it. Called before end(). `action`: method and URL. */
  failure(thrown: unknown, action: string): unknown {
    if (thrown instanceof RivuletError) return thrown;
    if (this.#late) {
      return new RivuletError(`${action}: ${this.#late}`, {
        code: "attempt_timed_out",
        retryable: true,
        cause: thrown,
        sideEffects: "unknown",
      });
    }
    return this.signal.aborted ? this.signal.reason : connectionFailed(thrown, action);
  }
}

/** The error of a fetch that brought no answer. `action`: method and URL. */
export function connectionFailed(cause: unknown, action: string): RivuletError {
  return new RivuletError(`${action}: ${reasonOf(cause)}`, {
    code: "connection_failed",
    retryable: true,
    cause,
    sideEffects: neverConnected(cause) ? "none" : "unknown",
  });
}

/** With its causes: Node's own message is only "fetch failed". */
export function reasonOf(thrown: unknown): string {
  if (!(thrown instanceof Error)) return String(thrown);
  return thrown.cause ? `${thrown.message}: ${reasonOf(thrown.cause)}` : thrown.message;
}

/** The node's certificate was refused, as Node, Bun and Deno word it. Browsers do not say. */
export const isUntrusted = ({ cause }: RivuletError): boolean =>
  /(^| )(certificate|ERR_TLS_CERT_)/.test(reasonOf(cause));

/** Nobody listens there, or the name has no address: nothing was sent. Bun and Node give a code, Deno only words, browsers neither. */
export function neverConnected(thrown: unknown): boolean {
  if (!(thrown instanceof Error)) return false;
  const { code } = thrown as { readonly code?: string };
  const signs = /^(ConnectionRefused|ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$|: (tcp connect|dns) error/;
  return signs.test(code ?? thrown.message) || neverConnected(thrown.cause);
}
