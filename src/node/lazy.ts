// A part of a node that is loaded when somebody asks for it, or when the cluster begins to use it.
//
// Promise: it is loaded once, and not after close(); until then it has no topic, file, socket or timer.

import { Fault } from "../errors.ts";

export interface Loader<Part> {
  /** `closed` is aborted by close(). */
  load(closed: AbortSignal): Promise<Part>;
  /** Whether it has work though nobody asks, and how to hear that this may have changed. Left out: never. */
  readonly use?: { readonly exists: () => boolean; readonly onChange: (look: () => void) => void };
  close?(part: Part, graceMs: number): void | Promise<void>;
}

export class Lazy<Part> {
  readonly #loader: Loader<Part>;
  readonly #closing = new AbortController();
  #loading: Promise<Part> | null = null;

  constructor(loader: Loader<Part>) {
    this.#loader = loader;
  }

  /** null: nobody has needed it yet. */
  get loading(): Promise<Part> | null {
    return this.#loading;
  }

  /** Rejects as loading does, and the next call tries again; with shutting_down when it is too late to load. */
  readonly open = (): Promise<Part> => {
    const { signal } = this.#closing;
    if (this.#loading === null && signal.aborted)
      return Promise.reject(new Fault("shutting_down", "The node is stopping"));
    return (this.#loading ??= this.#loader.load(signal).catch((fault: unknown) => {
      this.#loading = null;
      throw fault;
    }));
  };

  /** From now on the cluster's use of it loads it. */
  start(): void {
    const { use } = this.#loader;
    if (use === undefined) return;
    const look = (): void => {
      if (this.#loading === null && !this.#closing.signal.aborted && use.exists()) void this.open();
    };
    use.onChange(look);
    look();
  }

  async close(graceMs: number): Promise<void> {
    this.#closing.abort();
    const part = await this.#loading?.catch(() => undefined);
    if (part !== undefined) await this.#loader.close?.(part, graceMs);
  }
}
