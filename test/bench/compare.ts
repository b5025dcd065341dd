// Two checkouts beside each other, as real processes: `bun test/bench/compare.ts OTHER_CHECKOUT [--rounds 3]`.
//
// Promise: they take turns, and each figure is the median of its rounds. CPU time is the kernel's count for all nodes
// together (Linux). Both checkouts must be installed.

import { join, resolve } from "node:path";
import { freePort } from "../../src/node/free-port.ts";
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

type Note = (figure: string, value: number) => void;
type Start = (data: string, args?: readonly string[]) => Promise<NodeProcess>;

const report = openReport("compare");
const checkouts = { other: resolve(process.argv[2]), this: join(import.meta.dirname, "..", "..") };
const figures = new Map<string, Record<string, number[]>>();
const post = (url: string) => postRequest(url, { topic: "t", bytes: 100, as: "json" });
const get = (url: string) =>
  Buffer.from(`GET ${pathOf("t")}?last=1 HTTP/1.1\r\nhost: ${new URL(url).host}\r\n\r\n`);
const cpuOf = (nodes: readonly NodeProcess[]): number =>
  nodes.reduce((sum, { pid }) => sum + usageOf(pid)!.cpuSeconds, 0);
/** The read model's Worker has ended by then. */
const idleMs = 6_500;

await import("../../src/launcher/bundle.ts");
for (let round = 0; round < Number(report.flag("rounds") ?? 3); round++)
  for (const [name, root] of Object.entries(checkouts)) {
    const command = [process.execPath, join(root, "src", "main.ts")];
    const start: Start = (data, args = []) => startNodeProcess({ data, args, command });
    const note: Note = (figure, value) => {
      if (!figures.has(figure)) figures.set(figure, { other: [], this: [] });
      figures.get(figure)![name].push(value);
    };
    for (const measure of [starts, oneNode, follower])
      await inFolder((data) => measure(data, start, note));
  }
report.table(
  `Beside ${checkouts.other}`,
  [...figures].map(([figure, of]) => ({
    figure,
    other: quantile(of.other, 0.5),
    this: quantile(of.this, 0.5),
  })),
);

async function starts(data: string, start: Start, note: Note): Promise<void> {
  let node = await start(data);
  try {
    for (const partitions of [0, 1_000]) {
      if (partitions > 0) await usedPartitions(node, "many", partitions);
      for (const end of ["stop", "killHard"] as const) {
        await node[end]();
        const started = await timedStart(() => start(data));
        node = started.node;
        note(`start, ${partitions} partitions, ${end}: ms`, started.ms);
        note(`start, ${partitions} partitions, ${end}: CPU ms`, cpuOf([node]) * 1_000);
      }
    }
    for (let i = 1; i < 10; i++) await usedPartitions(node, `more-${i}`, 1_000);
    await Bun.sleep(idleMs);
    note("MB with 10,000 idle partitions", usageOf(node.pid)!.rssMb);
  } finally {
    await node.killHard();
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

async function oneNode(data: string, start: Start, note: Note): Promise<void> {
  await using node = await start(data);
  await Bun.sleep(idleMs);
  note("MB idle", usageOf(node.pid)!.rssMb);
  await createTopic(node.url, { name: "t", partitions: 1 });
  const posts = await cost([node], post);
  note("one node: CPU us a produce", posts.cpuUs);
  note("MB under load", usageOf(node.pid)!.rssMb);
  note("one node: CPU us a fetch", (await cost([node], get)).cpuUs);
  await using echo = await startEcho();
  const echoes = await cost([echo], (url) =>
    Buffer.from(Buffer.from(post(url)).toString().replace(pathOf("t"), "/echo")),
  );
  note("single posts, of a bare echo's rate", posts.perSecond / echoes.perSecond);
}

async function follower(data: string, start: Start, note: Note): Promise<void> {
  await using running = new AsyncDisposableStack();
  const nodes: NodeProcess[] = [];
  for (const name of ["1", "2", "3"]) {
    const joins = nodes.length === 0 ? [] : ["--join", nodes[0].url];
    const peer = ["--peer", `127.0.0.1:${await freePort("127.0.0.1")}`];
    nodes.push(running.use(await start(join(data, name), [...peer, ...joins])));
  }
  await createTopic(nodes[0].url, { name: "t", partitions: 1 });
  const answer = await fetch(`${nodes[0].url}/v1/cluster/partitions`);
  const { items } = (await answer.json()) as { items: { leader: number }[] };
  if (items[0].leader === 1) nodes.reverse();
  note("through a follower: CPU us a produce", (await cost(nodes, post)).cpuUs);
  note("through a follower: CPU us a fetch", (await cost(nodes, get)).cpuUs);
}

/** Of requests to the first node, 64 in flight, once the code is warm. */
async function cost(nodes: readonly NodeProcess[], requestTo: (url: string) => Uint8Array) {
  const [{ url }] = nodes;
  const request = requestTo(url);
  const run = (ms: number) => load({ url, connections: 64, ms, request: () => request });
  for (let answered = 0; answered < 15_000;) answered += (await run(300)).answered;
  const before = cpuOf(nodes);
  const result = await run(2_000);
  failOnRefusals(result);
  return { cpuUs: ((cpuOf(nodes) - before) * 1e6) / result.answered, perSecond: result.perSecond };
}
