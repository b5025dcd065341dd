// The demo: three nodes in this process, and a shop (shop.ts) that writes to them and reads from them over HTTP.
//
// Promise: topics, members and lags are real; only the time before the start is staged (past.ts). Everything lies in memory.
// Each producer and consumer sends one request a second, and outlives what a visitor does to its topic.

import { connect, RivuletError, type Client } from "../../edge/client/client.ts";
import { limits } from "../limits.ts";
import { startCluster, type TestCluster } from "../testing/test-cluster.ts";
import type { TestNode } from "../testing/test-node.ts";
import { sleep, systemWorld } from "../world.ts";
import { commitPast, ShopProducer } from "./past.ts";
import { shopGroups, shopTopics, type ShopGroup } from "./shop.ts";

export interface Demo extends AsyncDisposable {
  readonly cluster: TestCluster;
}

type Step = () => Promise<unknown>;

const stepMs = 1_000;
/** As a lag history has them. */
const pastCommits = { forMs: 600_000, everyMs: 10_000 };

/** Resolves when the history is written and every member has joined. `port`: of the first node; 0 takes a free one. */
export async function startDemo(port = 0): Promise<Demo> {
  const clock = { behindMs: 2 * pastCommits.forMs };
  const now = (): number => systemWorld.now() - clock.behindMs;
  const cluster = await startCluster({ regions: ["fra", "iad", "sin"], port, now });
  const stopping = new AbortController();
  const { signal } = stopping;
  const stop = async (): Promise<void> => {
    stopping.abort();
    await cluster[Symbol.asyncDispose]();
  };
  try {
    const client = connect(cluster.urls, { signal });
    for (const step of await openShop(client, cluster, clock)) void repeat(step, signal);
    return { cluster, [Symbol.asyncDispose]: stop };
  } catch (thrown) {
    await stop();
    throw thrown;
  }
}

/** Stages the past, while the nodes' clock is moved up to the present. A step for each producer and each member. */
async function openShop(
  client: Client,
  cluster: TestCluster,
  clock: { behindMs: number },
): Promise<readonly Step[]> {
  const startedAt = systemWorld.now();
  const producers = shopTopics.map((topic) => new ShopProducer(client, topic, startedAt));
  const history = (await Promise.all(producers.map((one) => one.writeHistory()))).flat();
  const logs = [...Map.groupBy(history, (one) => `${one.topic}/${one.partition}`).values()];
  const { forMs, everyMs } = pastCommits;
  // A second before each sample.
  for (let ageMs = forMs + (startedAt % everyMs) + stepMs; ageMs > 0; ageMs -= everyMs) {
    await moveClock(cluster, () => (clock.behindMs = systemWorld.now() - (startedAt - ageMs)));
    const moving = shopGroups.filter(({ speed }) => speed > 0 || ageMs > forMs);
    await Promise.all(moving.map((group) => commitPast(client, group, { logs, startedAt, ageMs })));
  }
  await moveClock(cluster, () => (clock.behindMs = 0));
  const writes = producers.map((one) => () => one.writeUntil(systemWorld.now()));
  const polls = shopGroups.flatMap((group) =>
    Array.from({ length: group.members }, (_, i) => member(client, group, i + 1)),
  );
  const written = history.concat(...(await Promise.all(writes.map((write) => write()))));
  await Promise.all(polls.map((poll) => poll()));
  for (const { running } of cluster.nodes) running?.broker.stats.backfill(written);
  return [...writes, ...polls];
}

/** A node believes a leap of its clock of over a minute only when the others' heartbeats tell the same time. */
async function moveClock({ nodes }: TestCluster, set: () => void): Promise<void> {
  for (set(); nodes.some(isDoubted); set()) await sleep(systemWorld, 10);
}

function isDoubted({ running }: TestNode): boolean {
  const ahead = running?.broker.cluster.nodes().map((one) => one.clockAheadMs ?? 0) ?? [0];
  return Math.max(...ahead) - Math.min(...ahead) >= limits.clockMsMax - stepMs;
}

/** A refusal has neither. */
interface Polled {
  readonly token?: string;
  readonly records?: readonly object[];
}

/** Polls by itself: the client's consumer would fetch as fast as it can, and leave at a record that it cannot handle. */
function member(client: Client, { name, topics, rate }: ShopGroup, number: number): Step {
  let last: Polled = {};
  return async () => {
    const done = last.records?.every((record) => "valueJson" in record);
    const answer = await client.fetch(`/v1/groups/${name}/poll`, {
      method: "POST",
      headers: { "content-type": "application/json", "user-agent": `${name}-${number}` },
      body: JSON.stringify({ topics, token: last.token, done, maxRecords: rate, as: "json" }),
    });
    const polled = (await answer.json().catch(() => last)) as Polled;
    // 409: it was dropped from the group, and joins anew.
    if (answer.ok || answer.status === 409) last = polled;
  };
}

async function repeat(step: Step, signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    const due = sleep(systemWorld, stepMs);
    await step().catch((thrown: unknown) => {
      if (!signal.aborted && !(thrown instanceof RivuletError)) throw thrown;
    });
    await due;
  }
}
