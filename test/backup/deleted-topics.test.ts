// Topics that are deleted during a backup, as expiring streams are all the time.

import { afterAll, expect, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { newFolder, startSite, watched } from "./site.ts";

const a = await startSite();
afterAll(() => a.stop());

test("a backup ends though a topic is deleted at each look; it names that one, and has no offsets in it", async () => {
  using folder = newFolder();
  const commitIn = async (topic: string) => {
    await a.create(topic);
    await a.write(topic, ["k=v"]);
    expect((await a.run(`groups reset readers --topic ${topic} --to latest`)).code).toBe(0);
  };
  for (const topic of ["stays", "goes"]) await commitIn(topic);
  const { records, topics } = a.broker;
  const currentBounds = records.currentBounds.bind(records);
  let isInside = false;
  using _ = spyOn(records, "currentBounds").mockImplementation(async (name, ...rest) => {
    if (name !== "goes" || isInside) return await currentBounds(name, ...rest);
    isInside = true;
    granted(await topics.delete(name));
    const told = await currentBounds(name, ...rest);
    await commitIn(name);
    isInside = false;
    return told;
  });

  expect(await a.backUp(folder)).toMatchObject({
    topics: [{ name: "stays" }],
    groups: [{ offsets: [{ topic: "stays", offset: 1 }] }],
    notes: ["goes is left out: it was deleted meanwhile"],
  });
}, 60_000);

test("no backup is written without the topic that --topic names, for --keep would take it for the newest", async () => {
  using folder = newFolder();
  await a.create("named");
  await a.write("named", ["k=v"]);
  const wish = { topics: ["named"] };
  await a.backUp(folder, wish);
  const racing = watched(
    a.cluster,
    (verb) => verb === "compare" && a.broker.topics.delete("named"),
  );
  expect(await a.backUp(folder, wish, racing).catch(String)).toContain("named matches no topic");
  expect(await folder.archive.numbers()).toEqual([1]);
}, 60_000);
