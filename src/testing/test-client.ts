// What a test does with a broker or a cluster: topics, records, requests, over the HTTP door.

import {
  connect,
  type Client,
  type GroupView,
  type NewRecord,
  type Receipt,
  type TopicOptions,
} from "../../edge/client/client.ts";
import { sleep } from "../world.ts";
import { fetchFrom, realTime } from "./surroundings.ts";
import { readTopic, type ReadOptions, type TestRecord } from "./records.ts";

/** Between two looks at a lag. */
const lookMs = 25;
/** On a busy machine an app took more than 5 s to start. */
const timeoutMsDefault = 15_000;

export abstract class TestClient {
  /** "http://127.0.0.1:20123" */
  abstract get url(): string;

  /** A request to the broker: the path begins with a slash. */
  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetchFrom(this.url + path, init);
  }

  /** Creates a topic. Rejects with RivuletError. */
  async createTopic(name: string, options: TopicOptions = {}): Promise<void> {
    await this.#connect().admin.createTopic(name, options);
  }

  /** Writes records, creates the topic when it is not there; one receipt each, in order. They are durable then. */
  async send(
    topic: string,
    records: NewRecord | readonly NewRecord[],
  ): Promise<readonly Receipt[]> {
    const list: readonly NewRecord[] = Array.isArray(records) ? records : [records];
    return await this.#connect().send(topic, list);
  }

  /** What the topic holds now, oldest first within a partition. */
  async read(topic: string, options: ReadOptions = {}): Promise<readonly TestRecord[]> {
    return await readTopic(this.url, topic, { ...options, enough: () => false, waitMsMax: 0 });
  }

  /** Waits until the topic, read from its beginning, holds `wanted` records or satisfies `wanted`, and returns them.
   *  The topic may be created meanwhile. Rejects after timeoutMs (15 s) and says what was there. */
  async waitFor(
    topic: string,
    wanted: number | ((records: readonly TestRecord[]) => boolean),
    options: ReadOptions & { readonly timeoutMs?: number } = {},
  ): Promise<readonly TestRecord[]> {
    const enough =
      typeof wanted === "number"
        ? (records: readonly TestRecord[]) => records.length >= wanted
        : wanted;
    const { timeoutMs = timeoutMsDefault } = options;
    const records = await readTopic(this.url, topic, { ...options, enough, waitMsMax: timeoutMs });
    if (enough(records)) return records;
    const sought =
      typeof wanted === "number" ? `${wanted} records` : "records that satisfy the test";
    const values = records.slice(-5).map(({ value }) => JSON.stringify(value));
    throw new Error(
      `Waited ${timeoutMs} ms for ${sought} in ${topic}, got ${records.length}; the last: ${values.join(", ")}`,
    );
  }

  /** Records of its topics that a consumer group has yet to deal with, whatever its members are; null: there is no such
   *  group. */
  async lagOf(group: string): Promise<number | null> {
    return (await this.#describe(group))?.lag ?? null;
  }

  /** Waits until a consumer group has its partitions, and at most `lag` records left in them. Rejects after timeoutMs (15 s) and
   *  says how many there were. */
  async waitForLag(
    group: string,
    lag = 0,
    { timeoutMs = timeoutMsDefault }: { readonly timeoutMs?: number } = {},
  ): Promise<void> {
    const until = realTime.monotonic() + timeoutMs;
    for (;;) {
      const why = whyBehind(await this.#describe(group), lag);
      if (why === null) return;
      if (realTime.monotonic() >= until)
        throw new Error(`Waited ${timeoutMs} ms for ${group} to have ${lag} records left: ${why}`);
      await sleep(realTime, lookMs);
    }
  }

  async #describe(group: string): Promise<GroupView | null> {
    const response = await this.fetch(`/v1/groups/${encodeURIComponent(group)}`);
    const answer = (await response.json()) as GroupView & { readonly detail?: string };
    if (response.status === 404) return null;
    if (!response.ok) throw new Error(`Cannot tell the lag of ${group}: ${answer.detail}`);
    return answer;
  }

  /** Anew each time: a test wants to hear of each failure, and what each node knows by itself. */
  #connect(): Client {
    return connect(this.url, { fetch: fetchFrom, retryMsMax: 0 });
  }
}

/** null: it is not. A lag counts only partitions that are assigned or have an offset, so it is 0 while the first member joins. */
function whyBehind(group: GroupView | null, lagMax: number): string | null {
  if (group === null) return "there is no such group";
  if (group.lag > lagMax) return `it has ${group.lag}`;
  if (group.lagMs === null) return "a partition cannot be read";
  if (group.state.endsWith("Rebalance")) return "it rebalances";
  return group.partitions.length === 0 ? "it has no partition" : null;
}
