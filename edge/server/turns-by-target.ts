// Turns (turns.ts) of which the requests for one target, such as the writes to one topic, get half the room at most.
//
// Why: a write keeps its turn while it waits for a partition without a leader, for up to half a minute. 65 of them took all the
// room, and the consumers of every other wide topic stood still.
//
// Promise: all targets share one bound on what waits; a target for which nobody asks holds no memory.

import { Crowd, lessWhenShort } from "../../src/sockets/crowd.ts";
import type { World } from "../../src/world.ts";
import { largeBytesMin, Turns, type Size, type Turn } from "./turns.ts";

export interface Asker {
  readonly address: string;
  readonly target: string;
}

export class TurnsByTarget {
  readonly #bytesMax: number;
  readonly #waiting: Crowd;
  readonly #all: Turns;
  /** `users`: who has a turn there, or waits for one. */
  readonly #targets = new Map<string, { readonly turns: Turns; users: number }>();

  constructor(bytesMax: number, world: World) {
    const waiting = new Crowd(lessWhenShort(world, bytesMax));
    this.#bytesMax = bytesMax;
    this.#waiting = waiting;
    this.#all = new Turns(bytesMax, { world, waiting, spareBytes: 2 * largeBytesMin });
  }

  /** As Turns.now(). */
  now({ address, target }: Asker, bytes: number): Turn | null {
    const { turns, use } = this.#enter(target);
    const own = turns.now(address, bytes);
    return joined([own && this.#all.now(address, bytes), own, use]);
  }

  /** As Turns.take(). */
  async take({ address, target }: Asker, size: Size, left: AbortSignal): Promise<Turn | null> {
    const { turns, use } = this.#enter(target);
    const own = await turns.take(address, size, left);
    return joined([own && (await this.#all.take(address, size, left)), own, use]);
  }

  /** The target's turns are kept until `use` is ended. */
  #enter(target: string): { readonly turns: Turns; readonly use: Turn } {
    const options = { waiting: this.#waiting, spareBytes: largeBytesMin / 2 };
    const entry = this.#targets.get(target) ?? {
      turns: new Turns(this.#bytesMax / 2, options),
      users: 0,
    };
    this.#targets.set(target, entry);
    entry.users += 1;
    const end = (): void => {
      entry.users -= 1;
      if (entry.users === 0) this.#targets.delete(target);
    };
    return { turns: entry.turns, use: { end } };
  }
}

/** All as one. null: one is missing, and the others are ended. */
function joined(turns: readonly (Turn | null)[]): Turn | null {
  const end = (): void => turns.forEach((turn) => turn?.end());
  if (!turns.includes(null))
    return { end, weigh: (bytes) => turns.forEach((turn) => turn?.weigh?.(bytes)) };
  end();
  return null;
}
