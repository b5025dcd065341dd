// Up to when a mirror says that it has everything.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { granted, refuse } from "../../src/errors.ts";
import { appendPage } from "../../src/mirror/pages.ts";
import { changeOwner, logOf } from "../../src/mirror/site.ts";
import { sleep } from "../../src/world.ts";
import { produce } from "../broker/requests.ts";
import { beginTransaction, keyedBatch } from "./sites.ts";
import { mirrored, partsOf, stateOf, switchTo, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

test("a copy that always lags a little makes progress after the source has deleted a topic", async () => {
  const { sites, world, a, b } = await mirrored();
  granted(await world.until(a.broker.topics.create({ name: "t2", partitions: 1 })));
  await world.until(a.broker.records.produce(produce("t2", keyedBatch(["a"]))));
  await world.run(3_000);
  const answer = a.mirrors.answer.bind(a.mirrors);
  a.mirrors.answer = async (...asked) => {
    const told = await answer(...asked);
    if (Buffer.from(asked[1]).includes("fetch")) await sleep(world, 500);
    return told;
  };
  for (let writes = 0; writes < 60; writes += 1) {
    if (writes === 10) granted(await world.until(a.broker.topics.delete("t2")));
    await write(a, "c");
    await world.run(200);
  }
  const cutAt = world.now();
  sites.lostVerb = "describe";
  await world.run(3_000);
  expect(cutAt - b.mirrors.list()[0].completeAt!).toBeLessThan(4_000);
});

test("a mirror claims no records of a topic that it may no longer read, until it has them", async () => {
  const { sites, world, a, b } = await mirrored();
  granted(await world.until(a.broker.topics.create({ name: "t2", partitions: 1 })));
  await world.run(3_000);
  const atCut = async () => {
    await world.run(5_000);
    sites.lostVerb = "describe";
    await world.run(3_000);
    sites.lostVerb = "";
    return b.mirrors.list()[0].completeAt;
  };
  const checks = (["allows", "authorize"] as const).map((check) =>
    spyOn(a.security, check).mockImplementation(
      (_, __, resource) => resource.type !== "topic" || resource.name !== "t",
    ),
  );
  await world.run(1);
  const writtenAt = world.now();
  await write(a, "c");
  expect(await atCut()).toBeLessThan(writtenAt);
  for (const check of checks) check.mockRestore();
  expect(await atCut()).toBeGreaterThan(writtenAt);
});

test.each([
  ["have jumped", offsetsPassedOver],
  ["The source has lost", 10],
])(
  "a copy that stands still beyond its source's end does not claim new records: %s",
  async (problem, nextOffset) => {
    const { sites, world, a, b } = await mirrored();
    const target = { log: logOf(partsOf(b), stateOf(b), 0), epoch: 0, offset: 2 };
    const page = { problem: null, logStartOffset: 0, batches: [], nextOffset };
    await world.until(appendPage(partsOf(b), target, page));
    await world.run(3_000);
    const writtenAt = world.now();
    await write(a, "c");
    await world.run(3_000);
    const { problems } = b.mirrors.list()[0];
    sites.lostVerb = "describe";
    await world.run(3_000);
    expect(b.mirrors.list()[0].completeAt).toBeLessThan(writtenAt);
    expect(problems[0].detail).toContain(problem);
  },
);

test("two clusters that mirror each other after a lost takeover say so, and a promotion ends it", async () => {
  const { world, a, b } = await mirrored();
  const { epoch, history, other } = b.owner!;
  await switchTo(b);
  await world.run(3_000);
  await world.until(changeOwner(partsOf(b), stateOf(b), { epoch, history, other }));
  await world.run(5_000);
  expect(b.mirrors.list()[0].problems.at(0)?.detail).toContain("lost its takeover");
  await world.until(b.mirrors.promote("m", b.endpoint));
  await world.run(5_000);
  await write(b, "c");
  await world.run(3_000);
  expect(await a.read()).toEqual(["0 a", "1 b", "2 c"]);
  expect(b.mirrors.list()[0].problems).toEqual([]);
});

test("topics that the source has deleted do not crowd other problems out of the status", async () => {
  const { world, a, b } = await mirrored();
  const { topics } = a.broker;
  const names = [...Array.from({ length: 20 }, (_, at) => `t${at}`), "tz"];
  for (const name of names) granted(await world.until(topics.create({ name, partitions: 1 })));
  await world.run(3_000);
  for (const name of names) granted(await world.until(topics.delete(name)));
  granted(await world.until(topics.create({ name: "tz", partitions: 1 })));
  await world.run(3_000);
  const { problems } = b.mirrors.list()[0];
  expect(problems[0]).toEqual({ topic: "tz", detail: expect.stringContaining("made it anew") });
  expect(problems[1].detail).toContain("has deleted it");
});

test.each(["answered", "unanswered"])(
  "a mirror claims nothing while a copy that was made anew lacks its records: %s",
  async (how) => {
    const { sites, world, b } = await mirrored();
    await world.run(3_000);
    const completeAt = () => b.mirrors.list()[0].completeAt;
    expect(completeAt()).not.toBeNull();
    const { admin } = partsOf(b).broker.internals;
    const createCopy = admin.createCopy.bind(admin);
    using _made = spyOn(admin, "createCopy").mockImplementation(async (...asked) => {
      const made = await createCopy(...asked);
      return how === "answered" ? made : refuse("request_timed_out", "No answer");
    });
    sites.lostVerb = "fetch";
    granted(await world.until(b.broker.topics.delete("t")));
    await world.run(5_000);
    expect([await b.read(), completeAt()]).toEqual([[], null]);
    const mendedAt = world.now();
    sites.lostVerb = "";
    await world.run(30_000);
    expect(completeAt()).toBeGreaterThan(mendedAt);
  },
);

test("a mirror claims nothing while the copy of an old topic that it may read at last lacks its records", async () => {
  const { sites, world, a, b } = await mirrored();
  const checks = (["allows", "authorize"] as const).map((check) =>
    spyOn(a.security, check).mockImplementation(
      (_, __, resource) => resource.type !== "topic" || resource.name !== "t2",
    ),
  );
  granted(await world.until(a.broker.topics.create({ name: "t2", partitions: 1 })));
  await world.until(a.broker.records.produce(produce("t2", keyedBatch(["a"]))));
  await world.run(70_000);
  sites.lostVerb = "fetch";
  for (const check of checks) check.mockRestore();
  await world.run(5_000);
  expect(b.broker.topics.named("t2")).not.toBeNull();
  expect(b.mirrors.list()[0].completeAt).toBeNull();
  sites.lostVerb = "";
  await world.run(30_000);
  expect(b.mirrors.list()[0].completeAt).not.toBeNull();
});

test("a mirror claims no records that wait behind an open transaction, until it has them", async () => {
  const { sites, world, a, b } = await mirrored();
  const atCut = async () => {
    await world.run(1_500);
    const { topics } = await world.until(b.mirrors.status("m"));
    sites.lostVerb = "describe";
    await world.run(1_500);
    sites.lostVerb = "";
    return { lag: topics[0].lag, hasAll: b.mirrors.list()[0].completeAt! > writtenAt };
  };
  const { end } = await world.until(beginTransaction(a.broker, "open"));
  await world.run(1);
  const writtenAt = world.now();
  await write(a, "c");
  expect(await atCut()).toEqual({ lag: 2, hasAll: false });
  await world.until(end("abort"));
  await world.run(2_000);
  expect(await atCut()).toEqual({ lag: 0, hasAll: true });
});
