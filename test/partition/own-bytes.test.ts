// A partition's own bytes are found in a saved state without knowing whether a record machine's follow.

import { expect, test } from "bun:test";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { ownBytesOf, partsOfBoth } from "../../src/partition/record-machine.ts";

test("ownBytesOf() reads both forms of a state", () => {
  const own = new PartitionState().snapshot();
  const both = Buffer.concat([...partsOfBoth(own, [Uint8Array.of(0xff, 1)])]);
  expect([own, both].map((state) => [...ownBytesOf(state)])).toEqual([[...own], [...own]]);
});
