// Members of a cluster have lost their newest flat file, and nobody can give them what they had: real processes.

import { expect, setDefaultTimeout, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, readdirSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { walNumber } from "../../src/journal/wal.ts";
import { thisProgram } from "../../src/levels.ts";
import { lossFile, readIdentity } from "../../src/node/data-folder.ts";
import { readOrder } from "../../src/node/recovering.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { runLine } from "../cli/memory-terminal.ts";
import type { Edit } from "../levels/edited-source.ts";
import {
  ClusterProcesses,
  json,
  threeNodes,
  until,
  untilThreeVoters,
  type ClusterMember,
} from "./cluster-processes.ts";

setDefaultTimeout(240_000);

const records = ({ url }: ClusterMember): string => `${url}/v1/topics/t/partitions/0/records`;

async function write(member: ClusterMember, body: string): Promise<number> {
  const request = { method: "POST", headers: { "content-type": "text/plain" }, body };
  const answer = await fetch(records(member), request);
  return ((await answer.json()) as { receipts: { offset: number }[] }).receipts[0].offset;
}

async function read(member: ClusterMember): Promise<string[]> {
  return (await json(records(member))).records.map(({ value }) => value);
}

const hasVoters = (member: ClusterMember, count: number) => async (): Promise<boolean> => {
  const [{ members, joint }] = (await json(`${member.url}/v1/cluster/partitions?topic=t`)).items;
  return !joint && members.filter(({ voter }) => voter).length === count;
};

/** A write is answered once two have it. */
const allHaveAll = (member: ClusterMember) => async (): Promise<boolean> => {
  const [{ members }] = (await json(`${member.url}/v1/cluster/partitions?topic=t`)).items;
  return members.every(({ lagEntries }) => lagEntries === 0);
};

const flatFiles = ({ data }: ClusterMember): string[] =>
  readdirSync(join(data, "journal"))
    .filter((name) => walNumber(name) !== null)
    .sort();

/** Only the active file and the empty next one are left. */
const isSealed = (member: ClusterMember): boolean => flatFiles(member).length === 2;

/** A start seals the file of the run before, and writes to a new one: that is lost. */
async function sealAndLose(cluster: ClusterProcesses, members = cluster.members): Promise<void> {
  await Promise.all(members.map(({ process }) => process.stop()));
  await Promise.all(members.map((member) => cluster.restart(member)));
  await until("the files are sealed", () => Promise.resolve(members.every(isSealed)));
  await Promise.all(members.map(({ process }) => process.killHard()));
  for (const member of members) rmSync(join(member.data, "journal", flatFiles(member)[0]));
}

const edited = (edit: Edit) => ({
  command: [
    process.execPath,
    "--preload",
    join(import.meta.dir, "../levels/edited-source.ts"),
    join(import.meta.dir, "../../src/main.ts"),
  ],
  env: { EDIT: JSON.stringify(edit) },
});

/** For starts that nobody can answer: they ask once, and not for 20 seconds. */
const impatient = edited({
  file: "src/node/joining.ts",
  find: "joinPatienceMs = 20_000",
  replace: "joinPatienceMs = 0",
});

test("the only member goes on with what is left, and takes in another", async () => {
  await using cluster = new ClusterProcesses();
  const first = await cluster.add();
  await write(first, "sealed");
  await sealAndLose(cluster);
  expect(await cluster.lastWords(first)).toContain("Delete nothing");
  await cluster.restart(first, "--accept-loss");
  const next = 1 + offsetsSkipped + offsetsPassedOver;
  expect(await write(first, "after")).toBe(next);
  expect(first.process.output()).toContain(`"fromOffset":1,"nextOffset":${next}`);
  await first.process.killHard();
  await cluster.restart(first);
  const second = await cluster.add();
  await until("two voters", hasVoters(first, 2));
  expect(await read(second)).toEqual(["sealed", "after"]);
});

test("of three that have all lost it, the one that a person names goes on, and the others follow", async () => {
  await using cluster = await threeNodes();
  const [first, second, third] = cluster.members;
  await connect(first.url).admin.createTopic("t");
  await write(first, "sealed");
  await until("three voters", hasVoters(first, 3));
  await until("all have the record", allHaveAll(first));
  await sealAndLose(cluster);
  const id = readIdentity(second.data)!.clusterId!;

  const aside = cluster.folder(join("set-aside", "third"));
  cpSync(third.data, aside, { recursive: true });
  const printed = await runLine(`consume t --file ${aside} --accept-loss`);
  expect(printed).toMatchObject({ out: "sealed\n", code: 0 });
  expect(existsSync(join(aside, "refused.txt"))).toBe(true);

  cluster.program = impatient;
  // Without its hint it must not take itself for the only member.
  rmSync(join(second.data, "peers.json"));
  const unasked = await cluster.restart(second, "--accept-loss").then(() => "it starts", String);
  expect(unasked).toContain("names other nodes");
  const unconfirmed = await cluster.lastWords(second, "--accept-loss");
  expect(unconfirmed).toContain(`--accept-loss --cluster-id ${id}`);
  await cluster.restart(second, "--accept-loss", "--cluster-id", id);
  expect(readIdentity(second.data)!.recovery).toBeGreaterThan(0);
  expect(await write(second, "after")).toBe(1 + offsetsSkipped + offsetsPassedOver);

  cluster.program = {};
  // While somebody answers, the options give nobody up.
  await Promise.all([
    cluster.restart(first),
    cluster.restart(third, "--accept-loss", "--cluster-id", id),
  ]);
  await until("three voters", hasVoters(second, 3), 60_000);
  expect(readIdentity(third.data)!.recovery).toBe(readIdentity(second.data)!.recovery);
  expect(readdirSync(join(third.data, "set-aside"))).toHaveLength(1);
  // The metadata gets its voters in its own time, and a read needs them too.
  await untilThreeVoters(second.url);
  await second.process.killHard();
  await until("a new leader", async () => (await read(third)).length > 0);
  expect(await read(first)).toEqual(["sealed", "after"]);
});

test("so does the last member of a cluster that was larger, whose replicas came later", async () => {
  await using cluster = new ClusterProcesses();
  const first = await cluster.add();
  await write(first, "sealed");
  const second = await cluster.add();
  await until("two voters", hasVoters(first, 2));
  expect(await runLine(`cluster remove 1 --yes --url ${second.url}`)).toMatchObject({ code: 0 });
  await first.process.killHard();
  await until(
    "it is alone",
    () => Promise.resolve(!existsSync(join(second.data, "peers.json"))),
    60_000,
  );
  await sealAndLose(cluster, [second]);
  await cluster.restart(second, "--accept-loss");
  expect(await write(second, "after")).toBe(1 + offsetsSkipped + offsetsPassedOver);
  await second.process.stop();
  await cluster.restart(second);
  expect(await read(second)).toEqual(["sealed", "after"]);
});

test("a salvage that breaks off gives nobody up, also if the journal is put back", async () => {
  await using cluster = new ClusterProcesses();
  const first = await cluster.add();
  await write(first, "sealed");
  const second = await cluster.add();
  await until("two voters", hasVoters(first, 2));
  await second.process.stop();
  await cluster.restart(second);
  await until("the file is sealed", () => Promise.resolve(isSealed(second)));
  await Promise.all(cluster.members.map(({ process }) => process.killHard()));
  const [journal, copy] = [join(second.data, "journal"), cluster.folder("copy")];
  cpSync(journal, copy, { recursive: true });
  rmSync(join(journal, flatFiles(second)[0]));

  // This file is the last that is written before the journal becomes usable.
  const obstacle = `${lossFile(second.data)}.tmp`;
  mkdirSync(obstacle);
  cluster.program = impatient;
  const id = readIdentity(second.data)!.clusterId!;
  const words = await cluster.lastWords(second, "--accept-loss", "--cluster-id", id);
  expect(words).toContain("accepted-loss.json");
  expect(readOrder(second.data)).not.toBeNull();
  rmSync(obstacle, { recursive: true });

  rmSync(journal, { recursive: true });
  cpSync(copy, journal, { recursive: true });
  cluster.program = {};
  await Promise.all(cluster.members.map((member) => cluster.restart(member)));
  expect(readIdentity(second.data)!.recovery).toBeUndefined();
  expect(await write(first, "after")).toBe(1);
});

test("the only member logs once that its file was deleted, and its next start says what helps", async () => {
  await using cluster = new ClusterProcesses();
  const only = await cluster.add();
  await write(only, "first");
  for (const name of flatFiles(only)) rmSync(join(only.data, "journal", name));
  const isRefused = async () => (await write(only, "more").catch(() => null)) === null;
  await until("writes are refused", isRefused);
  await only.process.stop();
  const lines = [...(only.process.output().match(/Storage has failed.*/g) ?? [])];
  rmSync(join(only.data, "journal"), { recursive: true });
  expect({ lines, refusal: await cluster.lastWords(only) }).toEqual({
    lines: [expect.stringContaining("the file was deleted")],
    refusal: expect.stringContaining("If it was the only node, restore the folder"),
  });
});

test("a member whose flat files are older than its segments begins anew", async () => {
  await using cluster = await threeNodes();
  const [first, , third] = cluster.members;
  await connect(first.url).admin.createTopic("t");
  await write(first, "first");
  await until("three voters", hasVoters(first, 3));
  await third.process.stop();
  const [journal, copy] = [join(third.data, "journal"), cluster.folder("copy")];
  const older = flatFiles(third);
  cpSync(journal, copy, { recursive: true });
  await cluster.restart(third);
  await until("the file is sealed", () => Promise.resolve(isSealed(third)));
  await write(third, "second");
  await third.process.stop();
  for (const name of flatFiles(third)) rmSync(join(journal, name));
  for (const name of older) cpSync(join(copy, name), join(journal, name));

  await cluster.restart(third);
  expect(third.process.output()).toMatch(/begins anew.*older than its segments/);
  expect(readdirSync(join(third.data, "set-aside"))).toHaveLength(1);
  expect(await read(third)).toEqual(["first", "second"]);
});

const skipped = offsetsSkipped + offsetsPassedOver;

/** Makes the topic t with one replica and one record. */
async function withSoleReplica(cluster: ClusterProcesses) {
  const { url } = cluster.members[0];
  await connect(url).admin.createTopic("t", { replicationFactor: 1 });
  await write(cluster.members[0], "sealed");
  const [{ members }] = (await json(`${url}/v1/cluster/partitions?topic=t`)).items;
  return rolesIn(cluster, members[0].nodeId);
}

function rolesIn(cluster: ClusterProcesses, nodeId: number) {
  const holder = cluster.members.find(({ data }) => readIdentity(data)!.nodeId === nodeId)!;
  const other = cluster.members.find((member) => member !== holder)!;
  const { clusterId } = readIdentity(holder.data)!;
  const replace = ["--replace", String(nodeId), "--join", other.url];
  const recover = async (): Promise<void> => {
    const line = `cluster recover --accept-loss --cluster-id ${clusterId} --url ${other.url}`;
    await until("it is recovered", async () => (await runLine(line)).code === 0);
    await until("it has a leader", async () => (await fetch(records(other))).ok);
  };
  return { nodeId, holder, other, replace, recover };
}

test("one that has the only replica of a partition keeps it by the commands that its refusal names", async () => {
  await using cluster = await threeNodes();
  const { nodeId, holder, other, replace, recover } = await withSoleReplica(cluster);
  const goOn = async (fromOffset: number): Promise<void> => {
    await cluster.restart(holder, "--accept-loss", ...replace);
    expect(holder.process.output()).toContain("leave --accept-loss out");
    const told = JSON.stringify({ partition: "t-0", fromOffset, nextOffset: fromOffset + skipped });
    expect(holder.process.output()).toContain(told.slice(1, -1));
    // What was salvaged waits for the command, also over a restart.
    await holder.process.killHard();
    await cluster.restart(holder);
    await recover();
  };

  await sealAndLose(cluster, [holder]);
  // Neither option gives anything up by itself: --replace may have stayed in a unit file.
  for (const args of [["--accept-loss"], replace])
    expect(await cluster.restart(holder, ...args).then(() => "it starts", String)).toContain(
      `--accept-loss --replace ${nodeId} --join URL`,
    );
  await goOn(1);
  expect(await write(other, "after")).toBe(1 + skipped);
  expect(await read(other)).toEqual(["sealed", "after"]);
  const [kept] = readdirSync(join(holder.data, "set-aside"));
  const printed = await runLine(
    `consume t --file ${join(holder.data, "set-aside", kept)} --accept-loss`,
  );
  expect(printed).toMatchObject({ out: "sealed\n", code: 0 });

  await sealAndLose(cluster, [holder]);
  await goOn(2 + skipped);
  expect(await write(other, "again")).toBe(2 + 2 * skipped);
  expect(await read(other)).toEqual(["sealed", "after", "again"]);
});

/** Lines before which a start is killed, in the order in which it comes to them. */
const stepsOfSalvage = [
  ["src/node/membership.ts", "const { nodeId, clusterId, incarnation, recovery = 0,"],
  ["src/node/former-data.ts", "syncFolder(dir);\n    return kept;"],
  ["src/node/membership.ts", "forgetRefusal(dir);"],
  ["src/journal/salvage.ts", "await wal.begin("],
  ["src/journal/salvage.ts", "await wal.write("],
  ["src/journal/salvage.ts", "await disk.remove(flat);"],
  ["src/journal/salvage.ts", "await stateFiles.open();"],
  ["src/node/membership.ts", "const of = { nodeId, clusterId,"],
];

test("it keeps it though the start fails, or is killed at every step", async () => {
  await using cluster = await threeNodes();
  const { holder, other, replace, recover } = await withSoleReplica(cluster);
  await sealAndLose(cluster, [holder]);
  const breakOff = ([file, find]: readonly string[], how: string): Promise<string> => {
    cluster.program = edited({ file, find, replace: `${how}; ${find}` });
    return cluster.lastWords(holder, "--accept-loss", ...replace);
  };
  const kill = 'console.error("Killed", "here"); process.kill(process.pid, "SIGKILL")';
  for (const step of stepsOfSalvage) expect(await breakOff(step, kill)).toContain("Killed here");
  const words = await breakOff(stepsOfSalvage[3], 'throw new Fault("tier_unavailable", "No tier")');
  cluster.program = {};
  await cluster.restart(holder, "--accept-loss", ...replace);
  await recover();
  expect(await write(other, "after")).toBeGreaterThan(skipped);
  expect(await read(other)).toEqual(["sealed", "after"]);
  expect(words).toContain("No tier");
  expect(words).not.toContain("majority");
});

const olderProgram = edited({
  file: "src/levels.ts",
  find: `thisProgram: Program = { levels: [${thisProgram.levels.join(", ")}] }`,
  replace: "thisProgram: Program = { levels: [2, 3] }",
});

test("before level 4 it goes on empty, but never at offsets that it has given out", async () => {
  await using cluster = await threeNodes(olderProgram);
  const { holder, other, replace, recover } = await withSoleReplica(cluster);
  for (const losses of [1, 2]) {
    await sealAndLose(cluster, [holder]);
    await cluster.restart(holder, "--accept-loss", ...replace);
    const told = holder.process.output();
    await recover();
    const nextOffset = await write(other, "after");
    expect(nextOffset).toBe(losses * (1 + skipped));
    expect(await read(other)).toEqual(["after"]);
    expect(told).toContain(`"partition":"t-0","fromOffset":0,"nextOffset":${nextOffset}`);
  }
});

test("so does a coordinator's partition, which takes commits again", async () => {
  // As they are while a cluster grows from one node.
  const oneReplica = { find: "name, factor: null,", replace: "name, factor: 1," };
  await using cluster = await threeNodes(
    edited({ file: "src/broker/topic-admin.ts", ...oneReplica }),
  );
  const { url } = cluster.members[0];
  await connect(url).admin.createTopic("t", { replicationFactor: 3 });
  const commit = async (): Promise<{ leader: number; highWatermark: number }> => {
    const line = `groups reset g --topic t --to earliest --url ${url}`;
    await until("it is committed", async () => (await runLine(line)).code === 0);
    const answer = await fetch(`${url}/v1/topics/__consumer_offsets/partitions?limit=100`);
    const { items } = (await answer.json()) as { items: Awaited<ReturnType<typeof commit>>[] };
    return items.toSorted((a, b) => b.highWatermark - a.highWatermark)[0];
  };
  let before = await commit();
  const { holder, replace, recover } = rolesIn(cluster, before.leader);
  for (let losses = 0; losses < 2; losses++) {
    await sealAndLose(cluster, [holder]);
    await cluster.restart(holder, "--accept-loss", ...replace);
    await recover();
    const after = await commit();
    expect(after.highWatermark).toBeGreaterThan(before.highWatermark + skipped);
    before = after;
  }
});

test("a member with a sole replica and no identity is given advice that works", async () => {
  await using cluster = await threeNodes();
  const { nodeId, holder, other, replace, recover } = await withSoleReplica(cluster);
  const refusal = (...args: string[]) =>
    cluster.restart(holder, ...args).then(() => "it starts", String);
  const step = `once with --accept-loss --replace ${nodeId}`;
  await holder.process.killHard();
  rmSync(join(holder.data, "identity.json"));
  expect(await refusal("--join", other.url)).toContain(
    `move all that the folder holds into DIR/set-aside/old, start ${step}`,
  );

  const kept = join(holder.data, "set-aside", "old");
  const names = readdirSync(holder.data);
  mkdirSync(kept, { recursive: true });
  for (const name of names) renameSync(join(holder.data, name), join(kept, name));
  for (const more of [[], ["--accept-loss"]])
    expect(await refusal("--join", other.url, ...more)).toContain(`start this node ${step}`);
  await cluster.restart(holder, "--accept-loss", ...replace);
  expect(readIdentity(holder.data)!.nodeId).toBe(nodeId);
  await recover();
  // It begins on the controller's leader, and changes its leader as it moves back.
  await until("a write", async () => (await write(other, "after")) >= offsetsPassedOver);
  const main = join(import.meta.dir, "../../src/main.ts");
  const consume = [process.execPath, main, "consume", "t", "--file", kept, "--accept-loss"];
  expect(await new Response(Bun.spawn(consume).stdout).text()).toContain("sealed");
});
