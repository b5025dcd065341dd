// Two checkouts beside each other, as real processes:
// `bun test/bench/compare.ts OTHER_CHECKOUT [--rounds 3] [--only starts,idle,loaded,oneNode,follower]`.
//
// Promise: under load both run at once and are used in turns of a fraction of a second, so that what else the machine does meets both
// alike; each figure is the median of its samples. CPU time is the kernel's count for all nodes of a side together (Linux).
// Both checkouts must be installed. A round takes about a minute and a half. Ratios move by 0.05 from run to run: before you
// believe such a difference, run it from the other checkout too.

import { join, resolve } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { load } from "./http-load.ts";
import {
  createTopic,
  failOnRefusals,
  inFolder,
  pathOf,
  postRequest,
  startEcho,
  timedStart,
  writeToEach,
} from "./node-folder.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile } from "./report.ts";

/** One checkout in one part of the bench. */
interface Side {
  /** In a folder of that name; killed at the end of the part. */
  start(folder: string, args?: readonly string[]): Promise<NodeProcess>;
  note(figure: string, value: number): void;
}
type RequestTo = (url: string) => Uint8Array;

const report = openReport("compare");
const checkouts = { other: resolve(process.argv[2]), this: join(import.meta.dirname, "..", "..") };
const figures = new Map<string, Record<string, number[]>>();
const post: RequestTo = (url) => postRequest(url, { topic: "t", bytes: 100, as: "json" });
const get: RequestTo = (url) =>
  Buffer.from(`GET ${pathOf("t")}?last=1 HTTP/1.1\r\nhost: ${new URL(url).host}\r\n\r\n`);
const echoed: RequestTo = (url) =>
  Buffer.from(Buffer.from(post(url)).toString().replace(pathOf("t"), "/echo"));
const cpuOf = (nodes: readonly NodeProcess[]): number =>
  nodes.reduce((sum, { pid }) => sum + usageOf(pid)!.cpuSeconds, 0);
/** The read model's Worker has ended by then. */
const idleMs = 6_500;
/** Until then the compiler's threads take much of the CPU. */
const warmRequests = 40_000;
const turns = 5;

await import("../../src/launcher/bundle.ts");
const only = report.flag("only")?.split(",");
for (let round = 0; round < Number(report.flag("rounds") ?? 3); round++)
  for (const part of [starts, idle, loaded, oneNode, follower])
    if (only?.includes(part.name) ?? true) await inFolder((data) => withSides(data, part));
report.table(
  `Beside ${checkouts.other}`,
  [...figures].map(([figure, of]) => {
    const [other, own] = [quantile(of.other, 0.5), quantile(of.this, 0.5)];
    return { figure, other, this: own, ratio: own / other, samples: of.this.length };
  }),
);

async function withSides(
  data: string,
  part: (sides: readonly Side[]) => Promise<void>,
): Promise<void> {
  await using running = new AsyncDisposableStack();
  await part(
    Object.entries(checkouts).map(([name, root]) => ({
      async start(folder, args = []) {
        const command = [process.execPath, join(root, "src", "main.ts")];
        return running.use(
          await startNodeProcess({ data: join(data, name, folder), args, command }),
        );
      },
      note(figure, value) {
        if (!figures.has(figure)) figures.set(figure, { other: [], this: [] });
        figures.get(figure)![name].push(value);
      },
    })),
  );
}

/** One side after the other: what a node does once it is ready would slow the other's start. */
async function starts(sides: readonly Side[]): Promise<void> {
  for (const side of sides) {
    let node = await side.start("1");
    for (const partitions of [0, 1_000]) {
      if (partitions > 0) await usedPartitions(node, "many", partitions);
      for (const end of ["killHard", "stop"] as const) {
        await node[end]();
        const started = await timedStart(() => side.start("1"));
        node = started.node;
        side.note(`start, ${partitions} partitions, ${end}: ms`, started.ms);
        side.note(`start, ${partitions} partitions, ${end}: CPU ms`, cpuOf([node]) * 1_000);
      }
    }
    await node.killHard();
  }
}

async function idle(sides: readonly Side[]): Promise<void> {
  await Promise.all(
    sides.map(async (side) => {
      const [empty, full] = [await side.start("empty"), await side.start("full")];
      for (let i = 0; i < 10; i++) await usedPartitions(full, `t-${i}`, 1_000);
      await Bun.sleep(idleMs);
      side.note("MB idle", usageOf(empty.pid)!.rssMb);
      side.note("MB with 10,000 idle partitions", usageOf(full.pid)!.rssMb);
    }),
  );
}

/** Each side right behind its last post: a node that rests while the other works gives memory back. */
async function loaded(sides: readonly Side[]): Promise<void> {
  for (const side of sides) {
    await using node = await side.start("1");
    await createTopic(node.url, { name: "t", partitions: 1 });
    await warm([[node]], post);
    side.note("MB under load", usageOf(node.pid)!.rssMb);
  }
}

async function usedPartitions(
  { url }: NodeProcess,
  name: string,
  partitions: number,
): Promise<void> {
  await createTopic(url, { name, partitions });
  await writeToEach(url, { name, partitions });
}

async function oneNode(sides: readonly Side[]): Promise<void> {
  const nodes = await Promise.all(sides.map((side) => side.start("1")));
  await using echo = await startEcho();
  for (const { url } of nodes) await createTopic(url, { name: "t", partitions: 1 });
  const clusters = nodes.map((node) => [node]);
  await warm(clusters, post);
  await warm([[echo]], echoed);
  for (let turn = 0; turn < turns; turn++) {
    const echoes = await cost([echo], echoed);
    for (const [at, side] of sides.entries()) {
      const posts = await cost(clusters[at], post);
      side.note("one node: CPU us a produce", posts.cpuUs);
      side.note("single posts, of a bare echo's rate", posts.perSecond / echoes.perSecond);
    }
  }
  await noteCosts("one node: CPU us a fetch", { sides, clusters }, get);
}

async function follower(sides: readonly Side[]): Promise<void> {
  const clusters: NodeProcess[][] = [];
  for (const side of sides) clusters.push(await followerFirst(side));
  await noteCosts("through a follower: CPU us a produce", { sides, clusters }, post);
  await noteCosts("through a follower: CPU us a fetch", { sides, clusters }, get);
}

/** Three nodes with one partition, which the first of them does not lead. */
async function followerFirst(side: Side): Promise<NodeProcess[]> {
  const nodes: NodeProcess[] = [];
  for (const name of ["1", "2", "3"]) {
    const joins = nodes.length === 0 ? [] : ["--join", nodes[0].url];
    const peer = ["--peer", `127.0.0.1:${await sparePort()}`];
    nodes.push(await side.start(name, [...peer, ...joins]));
  }
  await createTopic(nodes[0].url, { name: "t", partitions: 1 });
  const answer = await fetch(`${nodes[0].url}/v1/cluster/partitions`);
  const { items } = (await answer.json()) as { items: { leader: number }[] };
  return items[0].leader === 1 ? nodes.toReversed() : nodes;
}

async function noteCosts(
  figure: string,
  { sides, clusters }: { sides: readonly Side[]; clusters: readonly NodeProcess[][] },
  requestTo: RequestTo,
): Promise<void> {
  await warm(clusters, requestTo);
  for (let turn = 0; turn < turns; turn++)
    for (const [at, side] of sides.entries())
      side.note(figure, (await cost(clusters[at], requestTo)).cpuUs);
}

async function warm(clusters: readonly NodeProcess[][], requestTo: RequestTo): Promise<void> {
  for (const nodes of clusters)
    for (let answered = 0; answered < warmRequests;)
      answered += (await cost(nodes, requestTo, 100)).answered;
}

/** Of requests to the first node, 64 in flight. */
async function cost(nodes: readonly NodeProcess[], requestTo: RequestTo, ms = 500) {
  const [{ url }] = nodes;
  const request = requestTo(url);
  const before = cpuOf(nodes);
  const result = await load({ url, connections: 64, ms, request: () => request });
  failOnRefusals(result);
  return { ...result, cpuUs: ((cpuOf(nodes) - before) * 1e6) / result.answered };
}
