// The shop's past: the records and commits of the time before the demo began, so that no plot starts empty.

import type { Client } from "../../edge/client/client.ts";
import type { PastWrite } from "../broker/stats.ts";
import { historyMs, loadAt, poisonPill, type ShopGroup, type ShopTopic } from "./shop.ts";

/** Of one request at most. */
const batchMs = 120_000;

export interface PastRecord extends PastWrite {
  readonly offset: number;
}

/** Writes the records of one topic that are due, from historyMs before `startedAt` on. */
export class ShopProducer {
  readonly #client: Client;
  readonly #topic: ShopTopic;
  readonly #startedAt: number;
  #count = 0;
  #nextAt: number;

  constructor(client: Client, topic: ShopTopic, startedAt: number) {
    this.#client = client;
    this.#topic = topic;
    this.#startedAt = startedAt;
    this.#nextAt = startedAt - historyMs;
  }

  /** Creates the topic, and fills it up to `startedAt`. */
  async writeHistory(): Promise<readonly PastRecord[]> {
    const { name, partitions } = this.#topic;
    const configs = { "retention.ms": 2 * historyMs };
    await this.#client.admin.ensureTopic(name, { partitions, configs });
    const written: PastRecord[] = [];
    for (let ageMs = historyMs - batchMs; ageMs >= 0; ageMs -= batchMs) {
      const timestamp = this.#startedAt - ageMs;
      written.push(...(await this.writeUntil(timestamp)));
      if (name === poisonPill.topic && ageMs === poisonPill.ageMs)
        await this.#client.send(name, { ...poisonPill.record, timestamp });
    }
    return written;
  }

  async writeUntil(end: number): Promise<readonly PastRecord[]> {
    const { name: topic, rate, record } = this.#topic;
    const records = [];
    // A machine that has slept does not make up for it.
    this.#nextAt = Math.max(this.#nextAt, end - batchMs);
    while (this.#nextAt < end) {
      records.push({ ...record(this.#count++), timestamp: Math.floor(this.#nextAt) });
      this.#nextAt += 1_000 / (rate * loadAt(this.#nextAt - this.#startedAt));
    }
    return (await this.#client.send(topic, records)).map((receipt) => ({ topic, ...receipt }));
  }
}

/** Commits where the group stood `ageMs` before the demo began. `logs`: the records of each partition, in order. */
export async function commitPast(
  client: Client,
  group: ShopGroup,
  {
    logs,
    startedAt,
    ageMs,
  }: {
    readonly logs: readonly (readonly PastRecord[])[];
    readonly startedAt: number;
    readonly ageMs: number;
  },
): Promise<void> {
  const offsets = logs
    .filter(([{ topic }]) => group.topics.includes(topic))
    .map((records) => {
      const [{ topic, partition }] = records;
      const isBehind = (group.hotPartition ?? partition) === partition;
      const doneUntil = startedAt - (isBehind ? group.behindMs + group.speed * ageMs : ageMs);
      const last = records.findLast(({ timestamp }) => timestamp < doneUntil);
      return { topic, partition, offset: (last?.offset ?? -1) + 1 };
    });
  const answer = await client.fetch(`/v1/groups/${group.name}/offsets`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ offsets }),
  });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`Cannot commit offsets of group ${group.name}: ${text}`);
}
