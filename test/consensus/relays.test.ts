// A new replica gets its history from the replica nearest to it, and from the leader at any doubt.

import { describe, expect, setDefaultTimeout, test } from "bun:test";

import { Levels } from "../../src/levels.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { TestCluster, record } from "./cluster.ts";

/** Others may be at work on this machine. */
setDefaultTimeout(120_000);

const words = Array.from({ length: 6 }, (_, i) => String(i).padEnd(400_000, "."));
const historyBytes = 2_400_000;

/** Nodes 1 to 3 in eu, us and ap have a log that node 1 leads; node 4 stands in us. */
async function regions(level = 4) {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  cluster.network.roundTripMs = 80;
  for (const [at, region] of ["eu", "us", "ap", "us"].entries())
    cluster.network.locate(at + 1, region);
  await cluster.add(4);
  for (const { host } of cluster.nodes) host.levels.follow({ level, version: "" });
  cluster.group("g", cluster.nodes.slice(0, 3));
  const { replica } = cluster.on(1);
  await cluster.world.run(1_400);
  await cluster.until(replica.lead());
  for (const word of words) {
    const draft = record(cluster.node(1), replica, word);
    replica.propose(draft, replica.role.term);
    draft.batch!.release();
  }
  await cluster.eventually("the words", () => cluster.on(2).machine.said.length === words.length);
  await cluster.world.run(200);
  return cluster;
}

/** Adds node 4 as a learner. Returns what left node 1 for others meanwhile, bytes, and how long it took. */
async function copy(cluster: TestCluster, meanwhile = () => Promise.resolve()) {
  const { transport } = cluster.node(1);
  const send = transport.send.bind(transport);
  let farBytes = 0;
  transport.send = (to, lane, packet) => {
    for (const { length } of [packet.head, ...packet.body]) farBytes += length;
    return send(to, lane, packet);
  };
  const began = cluster.world.monotonic();
  const voters = cluster.nodes.slice(0, 3).map(({ id }) => id);
  const learners = [{ nodeId: 4, incarnation: 2 }];
  cluster.node(4).create("g", { incarnation: 2, voters: [] });
  await cluster.until(cluster.on(1).replica.changeMembers({ voters, learners }));
  await meanwhile();
  await cluster.eventually("the copy", () => cluster.on(4).machine.said.length === words.length);
  const ms = cluster.world.monotonic() - began;
  expect(cluster.on(4).machine.said.every((word, at) => word === words[at])).toBe(true);
  await cluster.world.run(200);
  for (const { slabs } of cluster.living) expect(slabs.bytesInUse).toBe(0);
  return { farBytes, ms };
}

const counted = (cluster: TestCluster, name: "relayed_bytes" | "relays_declined"): number =>
  cluster.node(2).host.metrics()[`consensus_${name}_total`];

/** Node 2's disk gives other entries than it was given. */
function misread(cluster: TestCluster, change: (entry: LogEntry) => LogEntry): void {
  const { journal } = cluster.node(2);
  const read = journal.read.bind(journal);
  journal.read = async (wanted) => {
    const page = await read(wanted);
    return { entries: page.entries.map(change), release: () => page.release() };
  };
}

describe("a new replica", () => {
  test("gets its history from its own region", async () => {
    const cluster = await regions();
    expect((await copy(cluster)).farBytes).toBeLessThan(historyBytes / 100);
    expect(counted(cluster, "relayed_bytes")).toBeGreaterThan(historyBytes);
    expect(counted(cluster, "relays_declined")).toBe(0);
  });

  test("gets it from the leader, without delay, before level 4", async () => {
    const cluster = await regions(new Levels().range[0]);
    expect((await copy(cluster)).ms).toBeLessThan(2_000);
    expect(counted(cluster, "relayed_bytes")).toBe(0);
  });

  test("gets nothing from a replica whose entries differ from the leader's", async () => {
    const cluster = await regions();
    misread(cluster, (entry) => ({ ...entry, maxTimestamp: entry.maxTimestamp + 2 }));
    expect((await copy(cluster)).farBytes).toBeGreaterThan(historyBytes);
    expect(counted(cluster, "relayed_bytes")).toBe(0);
  });

  for (const [what, harm] of [
    ["dies", (cluster) => cluster.node(2).crash()],
    ["is cut off from it", (cluster) => cluster.network.cut(2, 4)],
    ["reads nonsense", (cluster) => misread(cluster, (entry) => ({ ...entry, offsetCount: 7 }))],
  ] as const satisfies readonly [string, (cluster: TestCluster) => void][])
    test(`gets the rest from the leader when its source ${what}`, async () => {
      const cluster = await regions();
      const { farBytes, ms } = await copy(cluster, async () => {
        await cluster.eventually("a page", () => counted(cluster, "relayed_bytes") > 100_000);
        harm(cluster);
      });
      expect(farBytes).toBeGreaterThan(historyBytes / 2);
      expect(ms).toBeLessThan(5_000);
    });
});
