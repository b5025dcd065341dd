// All topics that are restored from one topic's backup have the same origin, whatever their names and clusters.

import { expect, setDefaultTimeout, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { begin, open } from "../../src/backup/restored-topics.ts";
import { granted } from "../../src/errors.ts";
import { Sites, type Site } from "./sites.ts";
import { partsOf, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

/** Of an empty topic. Resolves to what finishes it. */
async function beginRestore(site: Site, name: string) {
  const asked = { ...partsOf(site), caller: anonymous };
  const saved = { topicId: "", factor: null, configs: [], defaults: [], partitions: 1 };
  const topic = { ...saved, name, origin: "o", keepsId: false };
  await site.cluster.until(begin(asked, { topic, isDryRun: false }));
  const bounds = [{ start: 0, end: 0 }];
  return () => site.cluster.until(open(asked, { topic, bounds, takenAt: 0, oldest: null }));
}

async function restoredSource(...names: string[]) {
  const sites = new Sites();
  const [a, b] = [await sites.add("a"), await sites.add("b")];
  for (const name of names) await beginRestore(a, name).then((finish) => finish());
  return { sites, world: sites.world, a, b };
}

test("a topic's lag is not that of another from the same backup", async () => {
  const { sites, world, a, b } = await restoredSource("t", "t-before");
  sites.lostVerb = "fetch";
  await write(a, "a");
  await b.mirror(a);
  await world.run(3_000);
  expect((await world.until(b.mirrors.status("m"))).topics.map(({ lag }) => lag)).toEqual([1, 0]);
});

test("a switch leaves out a deleted topic, though another from the same backup is there", async () => {
  const { world, a, b } = await restoredSource("t", "t-before");
  await b.mirror(a);
  await world.run(3_000);
  granted(await world.until(a.broker.topics.delete("t-before")));
  expect((await world.until(b.mirrors.switchOver("m", b.endpoint))).topics).toEqual(["t"]);
});

test("a mirror leaves a topic alone that is being restored from the same backup as the source's", async () => {
  const { world, a, b } = await restoredSource("t");
  const finish = await beginRestore(b, "t");
  await b.mirror(a);
  await world.run(3_000);
  await finish();
  expect(await write(b, "a")).toBe(0);
});
