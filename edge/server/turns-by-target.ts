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

export interface TargetTurn extends Required<Turn> {
  /** What it takes of the room that all targets share. */
  readonly sharedBytes: number;
  /** Until stepBack() it takes only its own target's room. */
  stepAside(): void;
  stepBack(): void;
}

export class TurnsByTarget {
  readonly #bytesMax: number;
  readonly #waiting: Crowd;
  readonly #all: Turns;
  /** `users`: who has a turn there, or waits for one. */
  readonly #targets = new Map<string, { readonly turns: Turns; users: number }>();

  constructor(bytesMax: number, world: World) {
    const waiting = new Crowd(lessWhenShort(world, bytesMax), { world });
    this.#bytesMax = bytesMax;
    this.#waiting = waiting;
    this.#all = new Turns(bytesMax, { world, waiting, spareBytes: 2 * largeBytesMin });
  }

  /** As Turns.now(). */
  now({ address, target }: Asker, bytes: number): TargetTurn | null {
    const { turns, use } = this.#enter(target);
    const own = turns.now(address, bytes);
    return joined({ shared: own && this.#all.now(address, bytes), own, use }, bytes);
  }

  /** As Turns.take(). */
  async take(
    { address, target }: Asker,
    size: Size,
    left: AbortSignal,
  ): Promise<TargetTurn | null> {
    const { turns, use } = this.#enter(target);
    const own = await turns.take(address, size, { left });
    const shared = own && (await this.#all.take(address, size, { left }));
    return joined({ shared, own, use }, size.bytes);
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
function joined(
  { shared, own, use }: Readonly<Record<"shared" | "own" | "use", Turn | null>>,
  firstBytes: number,
): TargetTurn | null {
  const end = (): void => [shared, own, use].forEach((turn) => turn?.end());
  if (shared === null || own === null) {
    end();
    return null;
  }
  let [bytes, isAside] = [firstBytes, false];
  const turn: TargetTurn = {
    end,
    get sharedBytes() {
      return isAside ? 0 : bytes;
    },
    weigh(to) {
      bytes = to;
      shared.weigh?.(turn.sharedBytes);
      own.weigh?.(bytes);
    },
    stepAside() {
      isAside = true;
      turn.weigh(bytes);
    },
    stepBack() {
      isAside = false;
      turn.weigh(bytes);
    },
  };
  return turn;
}
