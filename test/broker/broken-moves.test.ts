// A few worlds of broken-moves.ts.

import { expect, test } from "bun:test";

import { runBrokenMoves } from "./broken-moves.ts";

test.each([1, 2, 3, 4])(
  "a restore among broken moves loses nothing: seed %d",
  async (seed) => {
    expect((await runBrokenMoves(seed)).faults).toEqual([]);
  },
  30_000,
);
