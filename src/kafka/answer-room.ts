// How much one answer of records may weigh, so that all together stay within what may lie unsent.
//
// Promise: reads that go on at the same time, before anything of them is sent, share the same room; each leaves three quarters
// of what is free to the others. One whole batch comes in any case, so that every reader gets on.

import { limits } from "../limits.ts";
import type { Crowd } from "../sockets/crowd.ts";
import type { World } from "../world.ts";
import { AnswerLine } from "./answer-line.ts";

export interface Room {
  readonly bytesMax: number;
  /** The answer is on its way, or there is none. */
  release(): void;
}

export class AnswerRoom {
  /** Where an answer waits that is too large all the same. */
  readonly line: AnswerLine;
  readonly #unsent: Crowd;
  /** Of reads under way. */
  #taken = 0;

  constructor(world: World, unsent: Crowd) {
    this.line = new AnswerLine(world, unsent);
    this.#unsent = unsent;
  }

  /** For a read that does not wait. */
  take(wantedBytes: number = limits.responseBytesMax): Room {
    const free = limits.kafkaUnsentBytesMax - this.#unsent.taken - this.#taken;
    const bytesMax = Math.min(wantedBytes, Math.max(1, Math.floor(free / 4)));
    this.#taken += bytesMax;
    return {
      bytesMax,
      release: () => {
        this.#taken -= bytesMax;
      },
    };
  }
}
