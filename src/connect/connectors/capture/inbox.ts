// What a socket has delivered and the connector has not taken yet.
//
// Promise: bounded. When it is full the socket is paused, so that a table or a transaction of any size passes through a
// few megabytes. What came before a failure is handed out before the failure is.

import { within, type World } from "../../../world.ts";

export interface InboxOptions {
  readonly world: World;
  readonly socket: { pause(): unknown; resume(): unknown };
  /** After so long a wait for the server, take() throws. */
  readonly silenceMsMax: number;
}

const bytesMax = 2 ** 20;
const tickMs = 1_000;

export class Inbox<Item> {
  readonly #options: InboxOptions;
  #items: Item[] = [];
  #bytes = 0;
  #isPaused = false;
  #end: { readonly error: Error | null } | null = null;
  #wake: (() => void) | null = null;
  /** Counted in waits, not by the clock: a process that was itself stopped must not blame the server. */
  #silenceMs = 0;

  constructor(options: InboxOptions) {
    this.#options = options;
  }

  /** `bytes`: about what it weighs. */
  push(item: Item, bytes: number): void {
    if (this.#end !== null) return;
    this.#items.push(item);
    this.#bytes += bytes;
    if (this.#bytes >= bytesMax && !this.#isPaused) {
      this.#isPaused = true;
      this.#options.socket.pause();
    }
    this.#wake?.();
  }

  /** The server has sent something, if only what is of no interest. */
  hear(): void {
    this.#silenceMs = 0;
  }

  /** Nothing more comes. The first call counts. */
  end(error: Error | null = null): void {
    this.#end ??= { error };
    this.#wake?.();
  }

  /** All that waits, after up to a second: possibly nothing. null: it has ended. */
  async take(): Promise<Item[] | null> {
    if (this.#items.length === 0 && this.#end === null) await this.#arrival();
    const items = this.#items;
    if (items.length === 0 && this.#end !== null) {
      if (this.#end.error !== null) throw this.#end.error;
      return null;
    }
    this.#silenceMs = items.length === 0 ? this.#silenceMs + tickMs : 0;
    if (this.#silenceMs >= this.#options.silenceMsMax)
      throw new Error(`The database has said nothing for ${this.#silenceMs / 1_000} s`);
    this.#items = [];
    this.#bytes = 0;
    if (this.#isPaused) {
      this.#isPaused = false;
      this.#options.socket.resume();
    }
    return items;
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Item[]> {
    for (let items = await this.take(); items !== null; items = await this.take()) yield items;
  }

  async #arrival(): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    await within(this.#options.world, tickMs, promise);
    this.#wake = null;
  }
}
