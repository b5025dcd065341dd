// A source that was put back to an older state, and has given its offsets again. All records have the same timestamp.

import { expect, setDefaultTimeout, test } from "bun:test";
import { pack, unpack } from "msgpackr";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { sourceHasLost } from "../../src/mirror/divergence.ts";
import { appendPage } from "../../src/mirror/pages.ts";
import { logOf } from "../../src/mirror/site.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { keyedBatch, type Site } from "./sites.ts";
import { commit, committed, mirrored, partsOf, stateOf, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

const firstLog = (site: Site) => logOf(partsOf(site), stateOf(site), 0);
const expire = (site: Site, before: number) =>
  site.cluster.until(firstLog(site).atLeader(verbs.deleteRecords, { before }));
const linesOf = (letters: string) => letters.split("").map((value, at) => `${at} ${value}`);

/** A letter is a record. Behind "ab" the copy has `lost` and holes up to offset 5, and the source, which is cut off, has `taken`. */
async function parted({ lost, taken }: Record<"lost" | "taken", string>) {
  const { world, a, b } = await mirrored();
  a.isCutOff = true;
  await world.run(2_000);
  const batches = lost === "" ? [] : [keyedBatch(lost.split("")).bytes];
  for (const bytes of batches) stampBatch(bytes, 0, { baseOffset: 2, leaderEpoch: 1 });
  const page = { problem: null, batches, nextOffset: 5, logStartOffset: 0 };
  await world.until(appendPage(partsOf(b), { log: firstLog(b), epoch: 0, offset: 2 }, page));
  for (const value of taken) await write(a, value);
  return { world, a, b };
}

test.each([
  { lost: "pqr", taken: "wxyz", start: 0, from: 2 },
  { lost: "p", taken: "wxyz", start: 0, from: 2 },
  { lost: "p", taken: "pxy", start: 0, from: 3 },
  { lost: "", taken: "w", start: 0, from: 2 },
  { lost: "pqr", taken: "wxyz", start: 5, from: 0 },
])("an old owner sets aside all that the new one does not confirm: %j", async (how) => {
  const { world, a, b } = await parted(how);
  await world.until(b.mirrors.promote("m", b.endpoint));
  await write(b, "c");
  await expire(b, how.start);
  a.isCutOff = false;
  await world.run(9_000);
  expect(await a.read(0, "t.diverged-1")).toEqual(linesOf(`ab${how.taken}`).slice(how.from));
  expect(await a.read()).toEqual(await b.read());
});

test.each([
  { lost: "pqr", taken: "wxyz" },
  { lost: "", taken: "wxyz" },
  { lost: "", taken: "wxy" },
])("no switch leaves records behind: %j", async (how) => {
  const { world, a, b } = await parted(how);
  a.isCutOff = false;
  await world.run(3_000);
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(8_000);
  expect([a.owner, await b.read()]).toEqual([undefined, linesOf(`ab${how.lost}`)]);
  expect(b.mirrors.list()[0].problems[0].detail).toContain(sourceHasLost);
});

test.each(["wx", "wxy", "wxyz"])(
  "a group that has read %s skips none of the lost",
  async (taken) => {
    const { world, a, b } = await parted({ lost: "pqr", taken });
    await commit(b, 2);
    await commit(a, 2 + taken.length);
    a.isCutOff = false;
    await world.run(12_000);
    await world.until(b.mirrors.promote("m", b.endpoint));
    expect(await committed(b)).toBe(2);
  },
);

test.each([0, 1])("a group that is new in such a copy begins at its start, %i", async (start) => {
  const { world, a, b } = await parted({ lost: "pqr", taken: "wxyz" });
  await expire(b, start);
  await commit(a, 3);
  a.isCutOff = false;
  await world.run(12_000);
  const { groupsAhead } = await world.until(b.mirrors.promote("m", b.endpoint));
  expect([await committed(b), groupsAhead]).toEqual([start, []]);
});

test.each(["the target restarts", "the source is as long again"])(
  "a stopped copy claims no new records when %s",
  async (event) => {
    const { world, a, b } = await parted({ lost: "pqr", taken: "w" });
    const writtenAt = world.now();
    a.isCutOff = false;
    await world.run(4_000);
    if (event === "the target restarts") {
      b.kill(b.cluster.nodes[0]);
      await world.until(b.start(b.cluster.nodes[0]));
    } else await write(a, "x", "y");
    await world.run(6_000);
    const { completeAt, problems } = b.mirrors.list()[0];
    expect(completeAt).toBeLessThan(writtenAt);
    expect(problems[0].detail).toContain(sourceHasLost);
  },
);

test("what a copy has let expire neither holds up a switch nor makes a tail", async () => {
  const { world, a, b } = await mirrored();
  await expire(b, 2);
  await switchTo(b);
  await write(b, "c");
  await world.run(4_000);
  expect(await a.read()).toEqual(linesOf("abc"));
});

test("an old owner keeps its topic while the new one's version confirms no record", async () => {
  const { world, a, b } = await parted({ lost: "p", taken: "wxyz" });
  const answer = b.mirrors.answer.bind(b.mirrors);
  b.mirrors.answer = async (...asked) => pack({ ...unpack(await answer(...asked)), lasts: null });
  await world.until(b.mirrors.promote("m", b.endpoint));
  a.isCutOff = false;
  await world.run(6_000);
  expect(await a.read()).toEqual(linesOf("abwxyz"));
  expect(a.mirrors.list()[0].problems[0].detail).toContain("Upgrade it");
});
