// What a cluster takes, a restore takes too: the largest and the emptiest.

import { expect, setDefaultTimeout, test } from "bun:test";
import { selectorOf } from "../../src/backup/protocol.ts";
import { granted } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { ownProducers } from "../../src/partition/producer-room.ts";
import { producerAgeMsMax } from "../../src/partition/producers.ts";
import { newFolder, startSite } from "./site.ts";

setDefaultTimeout(60_000);

const anywhere = { where: "anywhere" } as const;

test.each([
  [[], "a ab abc b"],
  [["*"], "a ab abc b"],
  [["ab*", "b"], "ab abc b"],
  [["ab", "a*c", "abcd*"], "ab"],
])("the patterns %j take %s", (patterns, taken) => {
  expect(["a", "ab", "abc", "b"].filter(selectorOf(patterns)).join(" ")).toBe(taken);
});

test("a batch as large as a request comes back", async () => {
  using folder = newFolder();
  await using site = await startSite();
  await site.create("large", 1, { "max.message.bytes": String(limits.requestBodyBytesMax) });
  await site.write("large", [`k=${"x".repeat(limits.requestBodyBytesMax - 80)}`]);
  await site.backUp(folder);
  const name = "n".repeat(249);
  const { code, err } = await site.run(`restore ${folder.path} --topic large --as ${name}`);
  expect(code, err).toBe(0);
  expect(await site.bounds(name)).toEqual(["0-1-1"]);
});

const by = (id: number) => ({ producer: { id, epoch: 0, baseSequence: 0 } });

test("producers that had left long before the backup take no room from new ones, and the latest are known", async () => {
  using folder = newFolder();
  await using lost = await startSite();
  await lost.create("jobs");
  const timestamp = Date.now() - producerAgeMsMax - 1;
  for (let id = 1; id <= ownProducers; id += 1)
    await lost.write("jobs", ["k=old"], { ...by(id), timestamp });
  await lost.write("jobs", ["k=latest"], by(1_000));
  await lost.backUp(folder);
  await using site = await startSite({ settings: { "producer.ids.max": "0" } });
  const { code, err } = await site.run(`restore ${folder.path}`);
  expect(code, err).toBe(0);
  await site.write("jobs", ["k=latest"], by(1_000));
  await site.write("jobs", ["k=new"], by(1_001));
  expect(await site.read("jobs")).toEqual([...(await lost.read("jobs")), "101 k=new"]);
});

test("a group whose offsets are larger than a request comes back", async () => {
  using folder = newFolder();
  await using site = await startSite();
  await site.create("wide");
  const manifest = await site.backUp(folder);
  // One partition stands for 1,500, which take long to make.
  const place = { topic: "wide", partition: 0, offset: 0, metadata: "€".repeat(4_000) };
  const offsets = Array.from({ length: 1_500 }, () => place);
  const groups = [{ groupId: "g", configs: [], offsets, startOffsets: [] }];
  await folder.archive.addManifest({ ...manifest, number: 2, groups });
  await using target = await startSite();
  const { code, err } = await target.run(`restore ${folder.path}`);
  expect(code, err).toBe(0);
  expect(granted(await target.broker.groups.list(anywhere))).toMatchObject([{ groupId: "g" }]);
});

test("a restore names the setting that has no room for the metadata of an offset", async () => {
  using folder = newFolder();
  await using site = await startSite();
  await site.create("noted");
  const offsets = [{ topic: "noted", partition: 0, offset: 0, metadata: "x".repeat(11) }];
  const groups = [{ groupId: "g", configs: [], offsets, startOffsets: [] }];
  await folder.archive.addManifest({ ...(await site.backUp(folder)), number: 2, groups });
  await using target = await startSite({ settings: { "offset.metadata.max.bytes": "10" } });
  const { code, err } = await target.run(`restore ${folder.path}`);
  expect(code).toBe(1);
  expect(err).toContain("offset.metadata.max.bytes must be at least 11");
  expect((await target.run(`restore ${folder.path} --skip-groups`)).code).toBe(0);
});

test("the configs of a group without offsets come back, but not with a single topic", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  await a.create("work");
  const changes = [{ name: "share.auto.offset.reset", value: "earliest" }];
  const request = { kind: "alterConfigs", groupId: "late", changes, validateOnly: false } as const;
  granted(await a.broker.groups.ask<"alterConfigs">(request, anywhere));
  await a.backUp(folder);
  await b.run(`restore ${folder.path} --topic work`);
  expect(await b.broker.groups.configured(anywhere)).toEqual([]);
  await b.run(`restore ${folder.path}`);
  expect(await b.broker.groups.configured(anywhere)).toEqual(["late"]);
});

test("a group comes back with a heartbeat interval above its session timeout", async () => {
  using folder = newFolder();
  await using a = await startSite();
  await using b = await startSite();
  await a.create("work");
  const configs = [
    ["share.session.timeout.ms", "20000"],
    ["share.heartbeat.interval.ms", "50000"],
  ] as const;
  const groups = [{ groupId: "g", configs, offsets: [], startOffsets: [] }];
  await folder.archive.addManifest({ ...(await a.backUp(folder)), number: 2, groups });
  const { code, err } = await b.run(`restore ${folder.path}`);
  expect(code, err).toBe(0);
  const told = granted(
    await b.broker.groups.ask({ kind: "describeConfigs", groupId: "g" }, anywhere),
  );
  const own = told.configs.filter(({ isOwn }) => isOwn);
  expect(own).toMatchObject(configs.map(([name, value]) => ({ name, value })));
});

test("a stream that no door would have made is refused with the reason", async () => {
  await using site = await startSite();
  const topicId = crypto.randomUUID();
  const lifetime = { state: "live", ttlSeconds: null, expiresAt: null } as const;
  const stream = { ...lifetime, path: "a\0b", topicId, contentType: "text/plain", fork: null };
  expect(
    await site.cluster.ask("streams", { streams: [stream] }).catch((thrown) => thrown),
  ).toMatchObject({
    code: "invalid_request",
    message: expect.stringContaining("Cannot restore a stream: A path must have"),
  });
  const basin = { name: "my-basin", createdAt: 0, location: null, config: {} };
  const s2Stream = { basin, name: "..", topicId, createdAt: 0, config: {}, fence: undefined };
  expect(
    await site.cluster.ask("s2Streams", { streams: [s2Stream] }).catch((thrown) => thrown),
  ).toMatchObject({
    code: "invalid_request",
    message: expect.stringContaining("Cannot restore a stream: A stream's name has"),
  });
});
