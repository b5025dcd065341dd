// The location: what is written twice, two writers, killed runs, pruning, damage and forgery.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import * as files from "node:fs/promises";
import { join } from "node:path";
import { backupSamples } from "../../src/backup/age.ts";
import { Archive, storeAt } from "../../src/backup/archive.ts";
import type { Cluster } from "../../src/backup/cluster-client.ts";
import {
  encodeManifest,
  manifestKey,
  objectsOf,
  type Manifest,
} from "../../src/backup/manifest.ts";
import { planRestore, restore } from "../../src/backup/restore.ts";
import { prune, verify } from "../../src/backup/upkeep.ts";
import type { Fault } from "../../src/errors.ts";
import { aclOf } from "../security/secure-node.ts";
import { newFolder, patience, startSite, watched, type Folder } from "./site.ts";

setDefaultTimeout(60_000);

const [a, b] = [await startSite(), await startSite()];
afterAll(() => Promise.all([a.stop(), b.stop()]));
await a.create("t");
await a.write("t", [`k=${"v".repeat(1_000)}`]);

const verified = async ({ path }: Folder) => (await a.run(`backup verify ${path}`)).err;

test("a second backup writes only what is new, and many small ones leave few objects", async () => {
  using folder = newFolder();
  await a.backUp(folder);
  await a.backUp(folder);
  const [first] = folder.objects();
  expect(folder.objects()).toHaveLength(1);
  for (let i = 0; i < 12; i += 1) {
    await a.write("t", [`k=${i}`]);
    await a.backUp(folder);
  }
  expect((await a.run(`backup prune ${folder.path} --keep 0s --dry-run`)).err).toContain(
    "Would delete 13 backups",
  );
  expect(await verified(folder)).toContain("14 backups, nothing is damaged");
  await a.run(`backup prune ${folder.path} --keep 0s`);
  expect(folder.objects()[0]).toBe(first);
  expect(folder.objects().length).toBeLessThan(6);
  expect(await verified(folder)).toContain("1 backup, nothing is damaged");
  await b.run(`restore ${folder.path} --topic t --as merged`);
  expect(await b.read("merged")).toEqual(await a.read("t"));
});

test("of two writers one counts; pruning spares one that is under way, and removes what the other left", async () => {
  using folder = newFolder();
  await a.backUp(folder);
  const all = { before: Infinity, isDryRun: false };
  const meanwhile = (work: () => Promise<unknown>) => {
    const { archive } = folder;
    const addManifest = (manifest: Manifest) => work().then(() => archive.addManifest(manifest));
    const get = (_: Archive, name: keyof Archive) =>
      name === "addManifest"
        ? addManifest
        : name === "name"
          ? archive.name
          : archive[name].bind(archive);
    return a.backUp({ archive: new Proxy(archive, { get }) }, { isFull: true });
  };
  await meanwhile(() => prune(folder.archive, all));
  expect(await verified(folder)).toContain("2 backups, nothing is damaged");
  expect(await meanwhile(() => a.backUp(folder)).catch(String)).toContain(
    "Another process has written backup 3",
  );
  await prune(folder.archive, all);
  expect(folder.objects()).toHaveLength(1);
  expect(await verified(folder)).toContain("1 backup, nothing is damaged");
});

test("a run that dies leaves no backup, and another cluster cannot write into the location", async () => {
  using folder = newFolder();
  const dying = watched(
    a.cluster,
    (verb) => verb === "read" && Promise.reject(new Error("killed")),
  );
  expect(await a.backUp(folder, {}, dying).catch(String)).toContain("killed");
  expect((await b.run(`restore ${folder.path}`)).err).toContain("There is no backup");
  await a.backUp(folder);
  expect((await b.run(`backup ${folder.path}`)).err).toContain("Give it a location of its own");
});

test("a folder without hard links, as on a USB disk or a share, takes backups", async () => {
  using folder = newFolder();
  const refusal = Object.assign(new Error("no"), { code: "EPERM", syscall: "link", path: "" });
  using _ = spyOn(files, "link").mockRejectedValue(refusal);
  expect((await a.backUp(folder)).notes.join()).toContain("no hard links");
  expect(await verified(folder)).toContain("1 backup, nothing is damaged");
});

test("prune syncs the deletion of a manifest before it deletes an object", async () => {
  using folder = newFolder();
  await a.backUp(folder);
  await a.run(`backup ${folder.path} --full`);
  const { open } = files;
  const objectsAtSync: number[] = [];
  const before = folder.objects().length;
  using _ = spyOn(files, "open").mockImplementation((path, ...rest) => {
    if (path === join(folder.path, "backups")) objectsAtSync.push(folder.objects().length);
    return open(path, ...rest);
  });
  await a.run(`backup prune ${folder.path} --keep 0s`);
  expect(folder.objects().length).toBeLessThan(before);
  expect(objectsAtSync).toEqual([before]);
});

function flip(path: string, at: number): void {
  const bytes = readFileSync(path);
  bytes[at] ^= 1;
  writeFileSync(path, bytes);
}

test.each<[string, (folder: Folder) => void, string]>([
  ["a bit of an offset", (folder) => flip(folder.objects()[0], 7), "fails its checksum"],
  ["a short object", (folder) => writeFileSync(folder.objects()[0], "x"), "fails its checksum"],
  ["a missing object", (folder) => rmSync(folder.objects()[0]), "is missing"],
  [
    "a bit of the summary",
    ({ path }) => flip(join(path, manifestKey(1)), 60),
    "fails its checksum",
  ],
  [
    "a bit of the manifest",
    ({ path }) => flip(join(path, manifestKey(1)), 400),
    "fails its checksum",
  ],
])("%s is found by verify and by restore, and --full mends it", async (_, damage, words) => {
  using folder = newFolder();
  await a.backUp(folder);
  damage(folder);
  expect(await a.run(`backup verify ${folder.path}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining(words),
  });
  expect(await b.run(`restore ${folder.path}`)).toMatchObject({
    code: 1,
    err: expect.stringContaining(words),
  });
  await b.broker.topics.delete("t");
  await a.run(`backup ${folder.path} --full`);
  expect((await a.run(`backup verify ${folder.path} --until 0s`)).code).toBe(0);
});

test("verify and restore name the topic of a damaged object", async () => {
  using folder = newFolder();
  await a.backUp(folder);
  flip(folder.objects()[0], 7);
  expect(await verified(folder)).toMatch(/Topic t: \S+ is damaged/);
  expect((await b.run(`restore ${folder.path}`)).err).toMatch(/Cannot restore t: .* --accept-loss/);
  await b.broker.topics.delete("t");
});

test.each([[[0]], [[1]], [[3]], [[1, 2]], [[0, 1, 2, 3]]])(
  "--accept-loss restores all but the damaged objects %j, each record at its offset",
  async (damaged) => {
    using folder = newFolder();
    const topic = `holes-${damaged.join("")}`;
    await a.create(topic);
    for (let i = 0; i < 4; i += 1) {
      await a.write(topic, [`${i}=${"v".repeat(1_000)}`, `${i}=`]);
      await a.backUp(folder, { topics: [topic] });
    }
    const objects = folder.objects();
    expect(objects).toHaveLength(4);
    for (const at of damaged)
      if (at % 2 === 0) rmSync(objects[at]);
      else flip(objects[at], 7);
    expect((await b.run(`restore ${folder.path}`)).code).toBe(1);

    const { code, out } = await b.run(`restore ${folder.path} --accept-loss --json`);
    expect(code).toBe(0);
    expect((JSON.parse(out) as { lost: string[] }).lost.map((one) => one.split(". ")[0])).toEqual(
      damaged.map((at) => `Given up: offsets ${2 * at} to ${2 * at + 1} of ${topic}-0`),
    );
    const left = (await a.read(topic)).filter((_, offset) => !damaged.includes(offset >> 1));
    expect(await b.read(topic)).toEqual(left);
    expect(await b.write(topic, ["new"])).toMatchObject({ baseOffset: 8 });
    await a.broker.topics.delete(topic);
  },
);

/** Three objects of one record each, restored with --accept-loss up to the topic's opening. */
async function breakOffRestore(topic: string, folder: Folder, before = (): void => undefined) {
  await a.create(topic);
  for (let i = 0; i < 3; i += 1) {
    await a.write(topic, [`${i}=${"v".repeat(1_000)}`]);
    await a.backUp(folder, { topics: [topic] });
  }
  await a.broker.topics.delete(topic);
  before();
  const wish = {
    topics: [],
    as: null,
    keepsIds: false,
    jumps: false,
    keepsRetention: false,
    acceptsLoss: true,
    withGroups: false,
    withAccess: false,
    withCredentials: false,
  };
  const plan = await planRestore(b.cluster, await folder.archive.manifest(3), wish);
  const cluster = watched(b.cluster, (verb) => verb === "open" && Promise.reject(new Error()));
  await restore({ cluster, archive: folder.archive, onBytes() {}, onLoss() {} }, plan).catch(
    String,
  );
}

test("a restore that goes on does not pass over what an earlier run has given up", async () => {
  using folder = newFolder();
  let path = "";
  await breakOffRestore("lacking", folder, () => {
    path = folder.objects()[1];
    renameSync(path, `${path}.away`);
  });
  renameSync(`${path}.away`, path);

  expect((await b.run(`restore ${folder.path}`)).err).toContain("has given up offsets 1 to 1");
  const { code, err } = await b.run(`restore ${folder.path} --accept-loss`);
  expect([code, err]).toEqual([0, expect.stringContaining("Given up: offsets 1 to 1")]);
});

test("a damaged object that an earlier run has restored is not called given up", async () => {
  using folder = newFolder();
  await breakOffRestore("whole", folder);
  rmSync(folder.objects()[2]);

  const { code, err } = await b.run(`restore ${folder.path} --accept-loss`);
  expect([code, err]).toEqual([0, expect.not.stringContaining("Given up")]);
  expect(await b.read("whole")).toHaveLength(3);
});

const row = (table: string, value: unknown) => ({ access: [{ table, key: "k", row: value }] });
const topicWith = (of: Manifest, change: object) => ({ topics: [{ ...of.topics[0], ...change }] });

test.each<[string, (of: Manifest) => object, string]>([
  ["a path as a topic's id", (of) => topicWith(of, { topicId: "../../etc" }), "wrong form"],
  ["an internal topic", (of) => topicWith(of, { name: "__jobs" }), "the node makes __jobs itself"],
  ["an unknown config", (of) => topicWith(of, { configs: [["x", "1"]] }), "invalid_config"],
  [
    "records beyond the end",
    (of) => topicWith(of, { partitions: [{ ...of.topics[0].partitions[0], end: 0 }] }),
    "not in order",
  ],
  ["a row of the cluster's facts", () => row("facts", "off"), "table must be"],
  [
    "an ACL that is none",
    () => row("acls", { ...aclOf("x", "all", "topic", "t"), host: "?" }),
    "a host must be",
  ],
  [
    "an ACL that hides itself",
    () => row("acls", aclOf("x", "all", "topic", "\x1b[2K")),
    "literal \\u{1b}[2K from",
  ],
])("a forged manifest with %s changes nothing", async (_, forge, words) => {
  using folder = newFolder();
  const manifest = await a.backUp(folder);
  writeFileSync(
    join(folder.path, manifestKey(1)),
    encodeManifest({ ...manifest, ...forge(manifest) }),
  );
  const { code, err } = await b.run(`restore ${folder.path} --with-credentials`);
  expect([code > 0, b.broker.topics.named("t")]).toEqual([true, null]);
  expect(err).toContain(words);
});

/** `instead` may answer in the bucket's place. The answer to the first write of each key is lost. */
function newBucket(instead: (request: Request) => Response | undefined) {
  const objects = new Map<string, Uint8Array<ArrayBuffer>>();
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const answer = instead(request);
      if (answer) return answer;
      const { pathname, searchParams } = new URL(request.url);
      const key = pathname.slice("/bucket/".length);
      const keys = [...objects.keys()].filter((one) =>
        one.startsWith(searchParams.get("prefix") ?? ""),
      );
      if (key === "")
        return new Response(
          `<ListBucketResult><Key>${keys.join("</Key><Key>")}</Key></ListBucketResult>`,
        );
      if (request.method === "GET") return new Response(objects.get(key));
      const isThere = objects.has(key);
      if (isThere && request.headers.get("if-none-match") === "*")
        return new Response(null, { status: 412 });
      objects.set(key, await request.bytes());
      return new Response(null, { status: isThere ? 200 : 503 });
    },
  });
  const env = { AWS_ACCESS_KEY_ID: "id", AWS_SECRET_ACCESS_KEY: "secret" };
  const archive = new Archive(
    storeAt(`s3://bucket/a?endpoint=${server.url.origin}`, env),
    patience,
  );
  return { archive, [Symbol.asyncDispose]: () => server.stop(true) };
}

test("a store that is away has lost no object: not behind a proxy's 404, nor as a folder that is gone", async () => {
  let refusals = 0;
  await using bucket = newBucket(() =>
    refusals-- > 0 ? new Response("404 page not found", { status: 404 }) : undefined,
  );
  const [object] = (await a.backUp(bucket)).topics.flatMap(objectsOf);
  refusals = Infinity;
  expect(await bucket.archive.batches(object).catch(codeOf)).toBe("tier_unavailable");
  refusals = 1;
  expect(await bucket.archive.batches(object)).not.toBeEmpty();

  using folder = newFolder();
  const [file] = (await a.backUp(folder)).topics.flatMap(objectsOf);
  for (const name of ["backups", "topics"]) rmSync(join(folder.path, name), { recursive: true });
  expect(await folder.archive.batches(file).catch(codeOf)).toBe("tier_unavailable");
});

const codeOf = ({ code }: Fault) => code;

test("a bucket: a write whose answer is lost counts once, and a store without conditions is named", async () => {
  let heedsConditions = true;
  await using bucket = newBucket(({ headers }) => {
    if (!heedsConditions) headers.delete("if-none-match");
  });
  expect(await a.backUp(bucket)).toMatchObject({ number: 1, notes: [] });
  heedsConditions = false;
  expect((await a.backUp(bucket)).notes.join()).toContain("ignores If-None-Match");
});

test("a bucket that is busy at the first request is asked again", async () => {
  let asks = 0;
  await using bucket = newBucket(() =>
    (asks += 1) === 1 ? new Response(null, { status: 503 }) : undefined,
  );
  expect(await bucket.archive.numbers()).toEqual([]);
});

test.each([
  [200, "<Error><Code>InternalError</Code></Error>"],
  [200, "<!DOCTYPE html><HTML>Down for maintenance</HTML>"],
  [400, "<Error><Code>RequestTimeout</Code></Error>"],
])("a write that is answered %d %s is made again", async (status, body) => {
  const answers = [new Response(body, { status })];
  await using bucket = newBucket(({ url }) => (url.endsWith(".log") ? answers.pop() : undefined));
  await a.backUp(bucket);
  const found = await Array.fromAsync(verify(bucket.archive, [1], () => undefined));
  expect(found).toEqual([{ number: 1, damage: [] }]);
});

test("wrong bytes in one answer are no damage, and no other writer's", async () => {
  let reads = 0;
  await using bucket = newBucket(({ headers }) =>
    headers.has("range") && (reads += 1) % 2 === 1 ? new Response("garbled") : undefined,
  );
  await a.backUp(bucket);
  expect((await a.backUp(bucket)).notes).toEqual([]);
  const found = await Array.fromAsync(verify(bucket.archive, [2], () => undefined));
  expect(found).toEqual([{ number: 2, damage: [] }]);
  expect(await bucket.archive.summary(2)).toMatchObject({ number: 2 });
});

test.each([1, 2, 3])(
  "backup %d, unreadable, is pruned only once a later one is old",
  async (bad) => {
    using folder = newFolder();
    const { archive, path } = folder;
    for (const takenAt of [1, 2, 3, 4]) {
      const manifest = await a.backUp(folder, { isFull: true });
      writeFileSync(join(path, manifestKey(takenAt)), encodeManifest({ ...manifest, takenAt }));
    }
    const flipSummary = () => flip(join(path, manifestKey(bad)), 60);
    flipSummary();
    await prune(archive, { before: bad, isDryRun: false });
    expect(await archive.numbers()).toContain(bad);
    flipSummary();
    expect(await verified(folder)).toContain("nothing is damaged");
    flipSummary();
    await prune(archive, { before: bad + 2, isDryRun: false });
    expect(await archive.numbers()).toEqual(bad === 1 ? [3, 4] : [4]);
  },
);

test("a backup that is pruned while it is verified is not called damaged", async () => {
  using folder = newFolder();
  for (let i = 0; i < 3; i += 1) await a.backUp(folder, { isFull: true });
  const found = [];
  for await (const one of verify(folder.archive, [1, 2, 3], () => undefined)) {
    found.push(one);
    await prune(folder.archive, { before: Infinity, isDryRun: false });
  }
  expect(found).toEqual([1, 3].map((number) => ({ number, damage: [] })));
});

test("what could not be read back is not written", async () => {
  using folder = newFolder();
  const manifest = await a.backUp(folder);
  const twice = { ...manifest, number: 2, topics: [...manifest.topics, ...manifest.topics] };
  expect(await folder.archive.addManifest(twice).catch(String)).toContain("a topic twice");
  const rotting: Cluster = {
    ...a.cluster,
    async ask(verb, question) {
      const answer = await a.cluster.ask(verb, question);
      if ("batches" in answer) answer.batches[100] ^= 1;
      return answer;
    },
  };
  expect(await a.backUp(folder, { isFull: true }, rotting).catch(String)).toContain("CRC");
  expect(await folder.archive.numbers()).toEqual([1]);
});

test("a backup of some topics does not take the place of a backup of all", async () => {
  using folder = newFolder();
  await a.backUp(folder, { topics: ["t"] });
  await a.backUp(folder);
  expect((await a.run(`backup ${folder.path} --topic t --keep 0s`)).err).toContain(
    "Give one with --topic a location of its own",
  );
  expect(await folder.archive.numbers()).toEqual([1, 2]);
});

test("a backup by hand to another location leaves the schedule watched", async () => {
  using scheduled = newFolder();
  using other = newFolder();
  await a.backUp(scheduled, { everyMs: 60_000 });
  await a.backUp(other);
  expect(backupSamples(a.security)[0].labels.backup).toBe(scheduled.path);
  await a.backUp(scheduled);
  await a.backUp(other);
  expect(backupSamples(a.security)[0].labels.backup).toBe(other.path);
});

test("a restore that was interrupted says how to go on when there is a newer backup", async () => {
  using folder = newFolder();
  await a.backUp(folder);
  const [object] = folder.objects();
  const line = `restore ${folder.path} --topic t --as resumed`;
  flip(object, 7);
  await b.run(line);
  flip(object, 7);
  await a.backUp(folder);
  const [until] = /--until \S+Z/.exec((await b.run(line)).err)!;
  expect((await b.run(`${line} ${until}`)).code).toBe(0);
  expect(await b.read("resumed")).toEqual(await a.read("t"));
});
