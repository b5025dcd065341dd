// What comes back of a log: transactions, gaps, deletions, and logs that change under a backup.

import { afterAll, expect, spyOn, setDefaultTimeout, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import type { Cluster } from "../../src/backup/cluster-client.ts";
import type { Manifest } from "../../src/backup/manifest.ts";
import type { Question } from "../../src/backup/protocol.ts";
import { planRestore, restore } from "../../src/backup/restore.ts";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { granted } from "../../src/errors.ts";
import { committedOf } from "../../src/mirror/groups.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { systemWorld } from "../../src/world.ts";
import { SimulatedBucket } from "../tier/simulated-bucket.ts";
import { Stream } from "../world/random.ts";
import { newFolder, startSite, watched, type Folder, type Site } from "./site.ts";

setDefaultTimeout(60_000);

const [a, b] = [
  await startSite({ settings: { "log.cleaner.backoff.ms": "20" } }),
  await startSite(),
];
afterAll(() => Promise.all([a.stop(), b.stop()]));

let copies = 0;

/** The name under which the newest backup of the topic is in `b` now. */
async function restored({ path }: Folder, topic: string, more = ""): Promise<string> {
  const name = `copy-${(copies += 1)}`;
  const { code, err } = await b.run(`restore ${path} --topic ${topic} --as ${name}${more}`);
  expect(code, err).toBe(0);
  return name;
}

async function until(holds: () => Promise<boolean>): Promise<void> {
  while (!(await holds())) await Bun.sleep(10);
}

test("an open transaction is left out, one behind it is not, and the next backup has the outcome", async () => {
  using folder = newFolder();
  await a.create("tx", 2);
  await a.write("tx", ["plain=1"]);
  await (
    await a.begin("tx", "aborted=1")
  )("abort");
  const endOpen = await a.begin("tx", "open=1");
  await (
    await a.begin("tx", "committed=1", [0, 1])
  )("commit");
  await (
    await a.begin("tx", "aborted=2", [0, 1])
  )("abort");
  await a.backUp(folder, { topics: ["tx"] });
  const first = await restored(folder, "tx");
  expect(await b.read(first)).toEqual(["0 plain=1", "4 committed=1"]);
  expect(await b.read(first, 1)).toEqual(["0 committed=1"]);
  expect([await a.bounds("tx"), await b.bounds(first)]).toEqual([
    ["0-3-8", "0-4-4"],
    ["0-8-8", "0-4-4"],
  ]);
  expect((await b.write(first, ["next=1"])).baseOffset).toBe(8);

  await endOpen("commit");
  await a.backUp(folder, { topics: ["tx"] });
  expect(await b.read(await restored(folder, "tx"))).toEqual([
    "0 plain=1",
    "3 open=1",
    "4 committed=1",
  ]);
});

test("under commits, every cut has each transaction in all its partitions and in its group's offset, or in none", async () => {
  using folder = newFolder();
  const topics = ["whole-a", "whole-b"];
  for (const topic of topics) await a.create(topic, 4);
  const writing = new AbortController();
  const nobody = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const { topicId } = a.broker.topics.named("whole-a")!;
  const writers = ["g0", "g1", "g2"].map(async (groupId) => {
    const record = { key: Buffer.from(groupId), value: null, headers: [], timestamp: -1 };
    const records = topics.flatMap((topic) =>
      [0, 1, 2, 3].map((partition) => ({ ...record, topic, partition })),
    );
    for (let offset = 1; !writing.signal.aborted; offset += 1) {
      const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: "" }];
      const offsets = { groupId, ...nobody, topics: [{ topic: "whole-a", topicId, partitions }] };
      granted(await a.broker.atomic.commit({ records, offsets, timeoutMs: 30_000 }));
    }
  });
  await until(async () => (await a.read("whole-b")).length > 6);
  // A slow leader, so that commits would fall between the ends of the two topics.
  const ask = a.broker.records.currentBounds.bind(a.broker.records);
  using _slow = spyOn(a.broker.records, "currentBounds").mockImplementation(
    async (topic, ...more) => {
      if (topic === "whole-b") await Bun.sleep(100);
      return await ask(topic, ...more);
    },
  );
  const manifests = [];
  while (manifests.length < 2) manifests.push(await a.backUp(folder, { topics }));
  writing.abort();
  await Promise.all(writers);
  for (const { takenAt, groups } of manifests) {
    const wanted = new Map(groups.map(({ groupId, offsets }) => [groupId, offsets[0].offset]));
    for (const topic of topics) {
      const copy = await restored(folder, topic, ` --until ${new Date(takenAt).toISOString()}`);
      for (const partition of [0, 1, 2, 3]) {
        const byKey = Map.groupBy(await b.read(copy, partition), (line) => line.split(" ")[1]);
        expect(new Map(Array.from(byKey, ([key, { length }]) => [key, length]))).toEqual(wanted);
      }
    }
  }
});

test("deleted records stay deleted, also within a batch, and an empty log keeps its place", async () => {
  using folder = newFolder();
  await a.create("cut", 2);
  for (const partition of [0, 1, 0]) await a.write("cut", ["a=1", "b=2", "c=3"], { partition });
  await a.backUp(folder, { topics: ["cut"] });
  granted(await a.broker.records.deleteRecords("cut", 0, 4));
  granted(await a.broker.records.deleteRecords("cut", 1, 3));
  await a.backUp(folder, { topics: ["cut"] });
  const copy = await restored(folder, "cut");
  expect(await b.bounds(copy)).toEqual(["4-6-6", "3-3-3"]);
  expect(await b.read(copy)).toEqual(["4 b=2", "5 c=3"]);
});

test("retention that overtakes a backup moves its start", async () => {
  using folder = newFolder();
  await a.create("short");
  for (const text of ["a=1", "b=2", "c=3"]) await a.write("short", [text]);
  const racing = watched(
    a.cluster,
    (verb) => verb === "read" && a.broker.records.deleteRecords("short", 0, 2),
  );
  await a.backUp(folder, { topics: ["short"] }, racing);
  const copy = await restored(folder, "short");
  expect([await b.bounds(copy), await b.read(copy)]).toEqual([["2-3-3"], ["2 c=3"]]);
});

/** As a shard of an app does: notes in `done` how far it has got in `work`, and deletes that. */
async function workOff(work: string, done: string): Promise<void> {
  const [{ highWatermark }] = granted(await a.broker.records.currentBounds(work));
  await a.write(done, [`before=${highWatermark}`]);
  granted(await a.broker.records.deleteRecords(work, 0, highWatermark));
}

test("records that are dealt with and deleted under a backup are not lost: it has what came of them", async () => {
  using folder = newFolder();
  for (const topic of ["app-work", "app-done"]) await a.create(topic);
  await a.write("app-work", ["a=1", "b=2"]);
  let worked: Promise<void> | undefined;
  const racing = watched(
    a.cluster,
    (verb) => verb === "read" && (worked ??= workOff("app-work", "app-done")),
  );
  const { notes } = await a.backUp(folder, { topics: ["app-*"] }, racing);
  expect(await b.read(await restored(folder, "app-work"))).toEqual([]);
  expect(await b.read(await restored(folder, "app-done"))).toEqual(["0 before=2"]);
  expect(notes).toEqual([]);
});

test("a backup says so when records are deleted faster than it can copy them", async () => {
  using folder = newFolder();
  for (const topic of ["fleeting", "fleeting-done"]) await a.create(topic);
  const racing = watched(a.cluster, async (verb) => {
    if (verb === "cut") await a.write("fleeting", ["a=1"]);
    if (verb === "compare") await workOff("fleeting", "fleeting-done");
  });
  const { notes } = await a.backUp(folder, { topics: ["fleeting"] }, racing);
  expect(notes.join()).toContain("fleeting lacks records that were deleted");
});

test("a topic that is made anew, also during a backup, is never mixed with the old one", async () => {
  using folder = newFolder();
  const renew = async (texts: string[]) => {
    await a.broker.topics.delete("again");
    await a.create("again");
    await a.write("again", texts);
  };
  await renew(["old=1"]);
  const { takenAt } = await a.backUp(folder, { topics: ["again"] });
  await renew(["middle=1", "middle=2"]);
  let isDue = true;
  const racing = watched(a.cluster, async (verb) => {
    if (verb !== "read" || !isDue) return;
    isDue = false;
    await renew(["new=1", "new=2", "new=3"]);
  });
  await a.backUp(folder, { topics: ["again"] }, racing);
  expect(await b.read(await restored(folder, "again"))).toEqual(await a.read("again"));
  const old = await restored(folder, "again", ` --until ${new Date(takenAt).toISOString()}`);
  expect(await b.read(old)).toEqual(["0 old=1"]);
});

const eager = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "max.compaction.lag.ms": "1",
  "segment.ms": "1",
};

test("a key that compaction takes from under a backup is not lost", async () => {
  using folder = newFolder();
  await a.create("keys", 1, eager);
  for (const text of ["k=old", "other=1", "gone"]) await a.write("keys", [text]);
  let isDue = true;
  const racing = watched(a.cluster, async (verb) => {
    if (verb !== "read" || !isDue) return;
    isDue = false;
    for (const text of ["k=new", "last=1"]) await a.write("keys", [text]);
    await until(async () => !(await a.read("keys")).includes("0 k=old"));
  });
  await a.backUp(folder, { topics: ["keys"] }, racing);
  expect(await b.read(await restored(folder, "keys"))).toEqual([
    "1 other=1",
    "2 gone",
    "3 k=new",
    "4 last=1",
  ]);
});

test("a key whose tombstone came and went between two backups does not live again", async () => {
  using folder = newFolder();
  await a.create("tombs", 1, { ...eager, "delete.retention.ms": "1" });
  await a.write("tombs", ["k=secret"]);
  await a.backUp(folder, { topics: ["tombs"] });
  for (const text of ["k", "last=1"]) await a.write("tombs", [text]);
  await until(async () => (await a.read("tombs")).length === 1);
  await a.backUp(folder, { topics: ["tombs"] });
  expect(await b.read(await restored(folder, "tombs"))).toEqual(["2 last=1"]);
});

test("records that only the tier has come back in a cluster without one", async () => {
  using folder = newFolder();
  const bucket = new SimulatedBucket({ sleep: () => Promise.resolve() }, new Stream(1));
  const tier = {
    stores: new Map([["", bucket]]),
    objectBytes: 1,
    blockBytes: 1,
    onFault: () => undefined,
  };
  await using tiered = await startSite({
    tier,
    settings: { "remote.log.manager.task.interval.ms": "20" },
  });
  await tiered.create("cold", 1, { "remote.storage.enable": "true", "local.retention.bytes": "0" });
  for (const text of ["a=1", "b=2"]) await tiered.write("cold", [text]);
  await until(async () => {
    await tiered.broker.runRetention();
    const [local] = await tiered.broker.records.listOffsets([
      { topic: "cold", partition: 0, at: "earliestLocal" },
    ]);
    return granted(local).offset > 0;
  });
  await tiered.backUp(folder);
  expect(await b.read(await restored(folder, "cold"))).toEqual(["0 a=1", "1 b=2"]);
});

test("a log that has lost its end and grown again is copied anew", async () => {
  using folder = newFolder();
  await a.create("lost");
  await a.write("lost", ["a=1", "b=2"]);
  const [partition] = (await a.backUp(folder, { topics: ["lost"] })).topics[0].partitions;
  const manifest = await folder.archive.manifest(1);
  const other = { ...partition, sample: { offset: 1, timestamp: 5 } };
  await folder.archive.addManifest({
    ...manifest,
    number: 2,
    topics: [{ ...manifest.topics[0], partitions: [other] }],
  });
  const [next] = (await a.backUp(folder, { topics: ["lost"] })).topics[0].partitions;
  expect(next.objects.map(({ name }) => name.split(".")[1][0])).toEqual(["3"]);
});

test.each([
  ["a recovery", offsetsPassedOver],
  ["a lost write", offsetsSkipped],
])("a log that %s has cut short is copied anew, not one that only jumped", async (_, jump) => {
  using source = newFolder();
  const name = `jumps-${jump}`;
  await a.create(name);
  await a.write(name, ["a=1", "b=2"]);
  const first = await a.backUp(source, { topics: [name] });
  await source.archive.addManifest(endingAt(first, 2 + jump));
  const topics = [await restored(source, name)];
  const writersAfter = async (end: number) => {
    using folder = newFolder();
    await folder.archive.addManifest(endingAt(await b.backUp(folder, { topics }), end));
    const [next] = (await b.backUp(folder, { topics })).topics[0].partitions;
    return next.objects.map(({ name }) => name.split(".")[1][0]);
  };
  expect([await writersAfter(2), await writersAfter(3)]).toEqual([["1"], ["3"]]);
});

/** The backup after that one, of its only partition, as if the log had ended there. */
function endingAt(manifest: Manifest, end: number): Manifest {
  const [topic] = manifest.topics;
  const partitions = [{ ...topic.partitions[0], stable: end, end }];
  return { ...manifest, number: manifest.number + 1, topics: [{ ...topic, partitions }] };
}

test("retention does not eat what was restored, unless that is wanted", async () => {
  using folder = newFolder();
  await a.create("aged", 1, { "retention.ms": "3600000" });
  await a.write("aged", ["a=1"], { timestamp: Date.now() - 3_600_001 });
  await a.backUp(folder, { topics: ["aged"] });
  const [raised, kept] = [
    await restored(folder, "aged"),
    await restored(folder, "aged", " --keep-retention"),
  ];
  await b.broker.runRetention();
  expect([await b.read(raised), await b.read(kept)]).toEqual([["0 a=1"], []]);
});

test("records without a timestamp are not taken for old: their topic keeps its retention", async () => {
  using folder = newFolder();
  await a.create("timeless", 1, { "retention.ms": "3600000" });
  await a.write("timeless", ["a=1"], { timestamp: -1 });
  await a.backUp(folder, { topics: ["timeless"] });
  const name = await restored(folder, "timeless");
  await b.broker.runRetention();
  expect(await b.read(name)).toEqual(["0 a=1"]);
  expect((await b.run(`topics describe ${name}`)).out).toContain("3600000");
});

test("a restore that is interrupted at any question takes no writes, and goes on when it is run again", async () => {
  using folder = newFolder();
  await a.create("steps", 1, { "retention.bytes": "9999999" });
  for (let i = 0; i < 3; i += 1) {
    await a.write("steps", [`k${i}=${"v".repeat(1_000)}`]);
    await a.run("groups reset readers --topic steps --to latest");
    await a.backUp(folder, { topics: ["steps"] });
  }
  const manifest = await folder.archive.manifest(3);
  const how = {
    as: null,
    keepsIds: false,
    jumps: false,
    keepsRetention: false,
    acceptsLoss: false,
    withGroups: true,
  };
  const wish = { ...how, topics: ["steps"], withAccess: false, withCredentials: false };
  let tries = 0;
  for (let isDone = false; !isDone; tries += 1) {
    await b.broker.topics.delete("steps");
    let left = tries;
    const dying = watched(b.cluster, () => left-- === 0 && Promise.reject(new Error("killed")));
    const parts = { cluster: dying, archive: folder.archive, onBytes() {}, onLoss() {} };
    isDone = await restore(parts, await planRestore(b.cluster, manifest, wish)).then(
      () => true,
      () => false,
    );
    if (!isDone && tries > 0)
      expect(await b.write("steps", ["x=1"]).catch(String)).toContain("being restored");
    expect((await b.run(`restore ${folder.path} --topic steps`)).code).toBe(0);
    expect(await b.read("steps")).toEqual(await a.read("steps"));
    expect(b.broker.controller.state.topic("steps")!.configs).toEqual({
      "retention.bytes": "9999999",
    });
    const committed = await committedOf({ broker: b.broker, world: systemWorld }, "readers");
    expect(committed).toMatchObject([{ topic: "steps", offset: 3 }]);
  }
  expect(tries).toBe(10);
});

test("a transaction that was open at the cut, and is committed and compacted before it is read, is not torn", async () => {
  using folder = newFolder();
  await a.create("torn", 2, eager);
  const end = await a.begin("torn", "both=1", [0, 1]);
  let isDue = true;
  const racing = watched(a.cluster, async (verb) => {
    if (verb !== "compare" || !isDue) return;
    isDue = false;
    await end("commit");
    for (const text of ["k=old", "k=new", "last=1"]) await a.write("torn", [text]);
    await until(async () => !(await a.read("torn")).includes("2 k=old"));
  });
  await a.backUp(folder, { topics: ["torn"] }, racing);
  const copy = await restored(folder, "torn");
  expect([(await b.read(copy))[0], await b.read(copy, 1)]).toEqual(["0 both=1", ["0 both=1"]]);
});

test("a batch that comes from a replica that has compacted its end away, and again from another, is kept once", async () => {
  using folder = newFolder();
  await a.create("twice", 1, { "cleanup.policy": "compact" });
  await a.create("twice-compacted");
  await a.write("twice-compacted", ["a=1"]);
  for (const texts of [["a=1", "b=old"], ["b=new"]]) await a.write("twice", texts);
  const compacted = {
    topic: "twice-compacted",
    topicId: a.broker.topics.named("twice-compacted")!.topicId,
  };
  const moving: Cluster = {
    ...a.cluster,
    ask: (verb, question) =>
      a.cluster.ask(
        verb,
        "offset" in question && question.offset === 0 ? { ...question, ...compacted } : question,
      ),
  };
  await a.backUp(folder, { topics: ["twice"] }, moving);
  expect(await b.read(await restored(folder, "twice"))).toEqual(["0 a=1", "2 b=new"]);
});

test("no record is in a backup without the schemas that were there before it", async () => {
  using folder = newFolder();
  await using site = await startSite();
  await site.create("typed");
  const register = (subject: string) =>
    site.send(site.admin, `POST /compat/registry/subjects/${subject}/versions`, {
      schema: JSON.stringify({ type: "fixed", name: subject, size: 1 }),
    });
  await register("first");
  const ask = site.broker.records.currentBounds.bind(site.broker.records);
  let written = 0;
  using _busy = spyOn(site.broker.records, "currentBounds").mockImplementation(
    async (topic, ...more) => {
      if (topic === "typed") {
        await register(`s${(written += 1)}`);
        await site.write("typed", [`s${written}=1`]);
      }
      return await ask(topic, ...more);
    },
  );
  const { topics } = await site.backUp(folder);
  const ends = Object.fromEntries(topics.map(({ name, partitions }) => [name, partitions[0].end]));
  expect(ends).toEqual({ typed: written, _schemas: (await site.read("_schemas")).length });
});

/** As the app "app" does after its first epoch. */
function tellLag({ url, admin }: Site, topic: string, group = "app") {
  const offsets = { group, offsets: [{ topic, partition: 0, offset: 0 }] };
  return connect(url, { token: admin }).atomically([], { offsets });
}

test.each([
  ["a-input", ["app"]],
  ["users-changelog", ["app"]],
  ["eu-repartition-in", ["app"]],
  ["app-repartition-1", ["app"]],
  // An app runs without its group too.
  ["a-input", []],
  ["app-repartition-1", []],
  ["users-changelog", ["app", "users"]],
])(
  "an app that works on while the ends are noted can go on in %s, with the groups %j",
  async (input, groups) => {
    using folder = newFolder();
    await using site = await startSite();
    const { records } = site.broker;
    for (const topic of [input, "app-changelog"]) await site.create(topic);
    for (const group of groups) await tellLag(site, input, group);
    const isPurged = input === "app-repartition-1";
    // A repartition topic is written by transactions, which a cut holds.
    if (isPurged) await site.write(input, ["a=1", "b=2", "c=3"]);
    const ask = records.currentBounds.bind(records);
    using _busy = spyOn(records, "currentBounds").mockImplementation(async (topic, ...more) => {
      if (topic !== (isPurged ? input : "app-changelog")) return await ask(topic, ...more);
      // An epoch of one record, without outputs: the changelog's end is the app's position.
      if (!isPurged) await site.write(input, ["a=1"]);
      await site.write("app-changelog", ["e=1"]);
      const [{ highWatermark }] = granted(await ask("app-changelog"));
      if (isPurged) granted(await records.deleteRecords(input, 0, highWatermark));
      return await ask(topic, ...more);
    });
    const { topics } = await site.backUp(folder);
    const saved = Object.fromEntries(topics.map(({ name, partitions }) => [name, partitions[0]]));
    expect(saved["app-changelog"].end).toBeWithin(saved[input].start, saved[input].end + 1);
  },
);

test("a repartition topic is copied before other topics give its app the time to empty it", async () => {
  using folder = newFolder();
  await using site = await startSite();
  const work = "app-repartition-1";
  await site.create("a-wide", 8);
  for (const topic of ["app-changelog", work]) await site.create(topic);
  await tellLag(site, work);
  const begun: string[] = [];
  const through: Cluster = {
    ...site.cluster,
    ask(verb, question) {
      if (verb === "compare") begun.push((question as Question<"compare">).topic);
      return site.cluster.ask(verb, question);
    },
  };
  await site.backUp(folder, {}, through);
  expect(begun[0]).toBe(work);
});

test("a key that was purged does not live again when delete.retention.ms has been raised since", async () => {
  using folder = newFolder();
  await a.create("purged", 1, { ...eager, "delete.retention.ms": "1" });
  await a.write("purged", ["k=secret"]);
  await a.backUp(folder, { topics: ["purged"] });
  for (const text of ["k", "last=1"]) await a.write("purged", [text]);
  await until(async () => (await a.read("purged")).length === 1);
  await a.run("topics alter purged --set delete.retention.ms=86400000");
  await a.backUp(folder, { topics: ["purged"] });
  expect(await b.read(await restored(folder, "purged"))).toEqual(["2 last=1"]);
});

test("a key whose tombstone came and went between two cuts of one backup does not live again", async () => {
  using folder = newFolder();
  await a.create("slow", 1, { ...eager, "delete.retention.ms": "1" });
  for (const text of ["k=old", "k=secret", "other=1"]) await a.write("slow", [text]);
  await until(async () => !(await a.read("slow")).includes("0 k=old"));
  let cuts = 0;
  const slow = watched(a.cluster, async (verb) => {
    if (verb !== "cut" || (cuts += 1) !== 2) return;
    for (const text of ["k", "last=1"]) await a.write("slow", [text]);
    await until(async () => (await a.read("slow")).length === 2);
  });
  const { notes } = await a.backUp(folder, { topics: ["slow"] }, slow);
  expect(await b.read(await restored(folder, "slow"))).toEqual(["2 other=1", "4 last=1"]);
  expect(notes).toEqual([]);
});

test("a backup says so when tombstones go faster than it can copy anew", async () => {
  using folder = newFolder();
  await a.create("hot", 1, { ...eager, "delete.retention.ms": "1" });
  const slow = watched(a.cluster, async (verb) => {
    if (verb !== "cut") return;
    for (const text of ["k=old", "k=new", "last=1"]) await a.write("hot", [text]);
    await until(async () => !(await a.read("hot")).join().includes("k=old"));
  });
  const { notes } = await a.backUp(folder, { topics: ["hot"] }, slow);
  expect(notes.join()).toContain("hot may have keys that were deleted");
});
