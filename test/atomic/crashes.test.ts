// One seed of crashes.ts, which must meet every course of events that it is about.

import { expect, test } from "bun:test";
import { crashDuringCommits } from "./crashes.ts";

test("sums are exact whichever node dies, at whichever moment of a commit", async () => {
  expect(await crashDuringCommits(1, 20)).toEqual([
    "fence: begun anew",
    "fence: had counted",
    "key: begun anew",
    "key: had counted",
  ]);
}, 240_000);
