// A part of a node that is loaded when somebody asks for it, or when the cluster begins to use it.
//
// Promise: it is loaded once, and not after close(); until then it has no topic, file, socket or timer.

import { stoppingFault } from "../errors.ts";
import { loadLate } from "../late-load.ts";
import { forNobody } from "../leaving.ts";
import type { World } from "../world.ts";

export interface Loader<Part> {
  /** `closed` is aborted by close(). */
  load(closed: AbortSignal): Promise<Part>;
  /** Whether it has work though nobody asks, and how to hear that this may have changed. Left out: never. */
  readonly use?: { readonly exists: () => boolean; readonly onChange: (look: () => void) => void };
  close?(part: Part, graceMs: number): void | Promise<void>;
}

export class Lazy<Part> {
  readonly #world: World;
  readonly #loader: Loader<Part>;
  readonly #closing = new AbortController();
  #loading: Promise<Part> | null = null;

  constructor(world: World, loader: Loader<Part>) {
    this.#world = world;
    this.#loader = loader;
  }

  /** null: nobody has needed it yet. */
  get loading(): Promise<Part> | null {
    return this.#loading;
  }

  /** Waits for file descriptors. Rejects as loading does, and the next call tries again; with shutting_down when it is too late to load. */
  readonly open = (): Promise<Part> => {
    const { signal } = this.#closing;
    if (this.#loading === null && signal.aborted) return Promise.reject(stoppingFault());
    // The loops that it starts would be given up with the first caller, and their writes would count as its deciding step.
    const load = (): Promise<Part> => forNobody(() => this.#loader.load(signal));
    return (this.#loading ??= loadLate(this.#world, load, signal).catch((fault: unknown) => {
      this.#loading = null;
      throw fault;
    }));
  };

  /** From now on the cluster's use of it loads it. */
  start(): void {
    const { use } = this.#loader;
    if (use === undefined) return;
    const { signal } = this.#closing;
    const look = (): void => {
      if (this.#loading !== null || signal.aborted || !use.exists()) return;
      void this.open().catch((fault: unknown) => {
        // Nobody waits for it, so only a new process can make up for it.
        if (!signal.aborted) throw fault;
      });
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
