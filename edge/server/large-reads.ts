// Reads that wait for a turn (turns.ts), by their address and what they read: the next of that kind is likely to be large too.
//
// Why: a read is known to be large only when it was fetched, and is thrown away if it must wait. From the disk each has a copy of
// its own, so 200 callers made 800 MB of garbage in a second. Only while memory is short: the guess may be wrong.

import type { World } from "../../src/world.ts";
import type { HttpRequest } from "../http/message.ts";
import type { Turn, Turns } from "./turns.ts";

export interface Read {
  readonly request: Pick<HttpRequest, "address" | "signal">;
  /** A path, or names of topics. */
  readonly source: string;
}

export class LargeReads {
  readonly #world: World;
  readonly #turns: Turns;
  /** `bytes`: of the one that came last. */
  readonly #waiting = new Map<string, { count: number; bytes: number }>();

  constructor(world: World, turns: Turns) {
    this.#world = world;
    this.#turns = turns;
  }

  /** For how many bytes it had better wait before it fetches; 0: it need not. */
  likelyBytes(read: Read): number {
    return this.#world.memoryShortage?.() ? (this.#waiting.get(kindOf(read))?.bytes ?? 0) : 0;
  }

  /** A turn for a read that holds nothing meanwhile; null: its caller has left. */
  async wait(read: Read, bytes: number): Promise<Turn | null> {
    const { address, signal } = read.request;
    const kind = kindOf(read);
    const alike = this.#waiting.get(kind) ?? { count: 0, bytes };
    this.#waiting.set(kind, Object.assign(alike, { count: alike.count + 1, bytes }));
    const turn = await this.#turns.take(address, { bytes, heldBytes: 0 }, signal);
    if (--alike.count === 0) this.#waiting.delete(kind);
    return turn;
  }
}

const kindOf = ({ request, source }: Read): string => `${request.address} ${source}`;
