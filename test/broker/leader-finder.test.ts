// What a node tells of a partition's leader, when its own replica knows none.

import { expect, test } from "bun:test";
import { LeaderFinder, type FinderParts } from "../../src/broker/leader-finder.ts";
import { systemWorld as world } from "../../src/world.ts";

test("a node does not name itself as the leader on another's word, which may be from before it stepped down", () => {
  const finder = new LeaderFinder({ world, assignments: { nodeId: 8 } } as FinderParts, "log");
  finder.moved(7, 9);
  expect(finder.known()).toBe(9);
  finder.moved(9, 8);
  expect(finder.known()).toBeNull();
});
