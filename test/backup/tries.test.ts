import { expect, test } from "bun:test";
import { connectionFailed } from "../../edge/client/attempt.ts";
import { tryPatiently } from "../../src/backup/tries.ts";
import { StillWorld } from "../world/virtual-world.ts";

test.each([
  ["a long wait is explained, once", 10_000, ["Still trying: t-1 has no leader"]],
  ["a short wait is not mentioned", 100, []],
])("%s", async (_, tryMs, wanted) => {
  const world = new StillWorld();
  const said: string[] = [];
  const patience = { world, pause: async () => {}, say: (words: string) => void said.push(words) };
  const request = () => {
    world.advance(tryMs);
    return Promise.reject(new Error("t-1 has no leader"));
  };
  await tryPatiently(patience, request, () => true).catch(() => null);
  expect(said).toEqual(wanted);
});

test("why no node answers is said once in the line", async () => {
  const world = new StillWorld();
  const said: string[] = [];
  const patience = { world, pause: async () => {}, say: (words: string) => void said.push(words) };
  const request = () => {
    world.advance(10_000);
    return Promise.reject(connectionFailed(new Error("refused"), "POST /"));
  };
  await tryPatiently(patience, request, () => true).catch(() => null);
  expect(said).toEqual(["Still trying: POST /: refused"]);
});

test.each([
  ["a request that needs five minutes gets them", 300_000, { isDone: true, tries: 2 }],
  ["one that is never answered is given up", 3_600_000, { isDone: false, tries: 4 }],
])("%s", async (_, tryMs, wanted) => {
  const world = new StillWorld();
  let tries = 0;
  const request = (signal: AbortSignal) => {
    tries += 1;
    world.advance(tryMs);
    return signal.aborted ? Promise.reject(new Error("late")) : Promise.resolve(true);
  };
  const patience = { world, pause: async () => {} };
  const isDone = await tryPatiently(patience, request, () => true).catch(() => false);
  expect({ isDone, tries }).toEqual(wanted);
});
