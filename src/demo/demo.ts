// The demo: three nodes in this process, and a shop (shop.ts) that writes to them and reads from them over HTTP.
//
// Promise: nothing is made up for the console: topics, members and lags are real. Everything lies in memory, bounded by
// retention. Each producer and consumer sends one request a second, and outlives what a visitor does to its topic.

import { connect, RivuletError, type Client, type NewRecord } from "../../edge/client/client.ts";
import { startCluster, type TestCluster } from "../testing/test-cluster.ts";
import { systemWorld } from "../world.ts";
import { historyMs, loadAt, poisonPill, shopGroups, shopTopics } from "./shop.ts";
import type { ShopGroup, ShopTopic } from "./shop.ts";

export interface Demo extends AsyncDisposable {
  readonly cluster: TestCluster;
}

type Step = () => Promise<void>;

const stepMs = 1_000;
/** Of the history, in one request. */
const batchMs = 120_000;

/** Resolves when the history is written and every member has joined. `port`: of the first node; 0 takes a free one. */
export async function startDemo(port = 0): Promise<Demo> {
  const cluster = await startCluster({ regions: ["fra", "iad", "sin"], port });
  const stopping = new AbortController();
  const { signal } = stopping;
  const stop = async (): Promise<void> => {
    stopping.abort();
    await cluster[Symbol.asyncDispose]();
  };
  try {
    const client = connect(cluster.urls, { signal });
    const startedAt = systemWorld.now();
    const producers = await Promise.all(shopTopics.map((one) => openTopic(client, one, startedAt)));
    const members = await Promise.all(shopGroups.map((one) => openGroup(client, one, startedAt)));
    for (const step of [...producers, ...members.flat()]) void repeat(step, signal);
    return { cluster, [Symbol.asyncDispose]: stop };
  } catch (thrown) {
    await stop();
    throw thrown;
  }
}

/** Creates the topic with its history. Its step writes what has happened since. */
async function openTopic(client: Client, topic: ShopTopic, startedAt: number): Promise<Step> {
  const { name, partitions } = topic;
  await client.admin.ensureTopic(name, { partitions, configs: { "retention.ms": 2 * historyMs } });
  let [count, nextAt] = [0, startedAt - historyMs];
  const writeUntil = async (end: number): Promise<void> => {
    const records: NewRecord[] = [];
    // A machine that has slept does not make up for it.
    nextAt = Math.max(nextAt, end - batchMs);
    for (; nextAt < end; nextAt += 1_000 / (topic.rate * loadAt(nextAt - startedAt)))
      records.push({ ...topic.record(count++), timestamp: Math.floor(nextAt) });
    await client.send(name, records);
  };
  for (let ageMs = historyMs - batchMs; ageMs >= 0; ageMs -= batchMs) {
    await writeUntil(startedAt - ageMs);
    if (name === poisonPill.topic && ageMs === poisonPill.ageMs)
      await client.send(name, { ...poisonPill.record, timestamp: startedAt - ageMs });
  }
  return () => writeUntil(systemWorld.now());
}

/** Puts the group where its story begins. A step for each member. */
async function openGroup(client: Client, group: ShopGroup, startedAt: number): Promise<Step[]> {
  for (const topic of group.topics) {
    const answer = await client.fetch(`/v1/groups/${group.name}/offsets`, {
      method: "PATCH",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ topic, to: { timestamp: startedAt - group.behindMs } }),
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`Cannot set the offsets of group ${group.name}: ${text}`);
  }
  const members = Array.from({ length: group.members }, (_, i) => member(client, group, i + 1));
  await Promise.all(members.map((step) => step()));
  return members;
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
    const due = new Promise<void>((resolve) => void systemWorld.setTimer(stepMs, resolve));
    await step().catch((thrown: unknown) => {
      if (!signal.aborted && !(thrown instanceof RivuletError)) throw thrown;
    });
    await due;
  }
}
