// Where connectors are. A sink's offsets are its group's; a source's lie in a compacted topic of its own, written in the
// same commit as its records. A topic for each connector: nobody else's open transaction holds up the reading of it.
//
//   key               value
//   {"file":"a.log"}  {"position":120}          a part of the source, and its offset
//   "tasks"           {"revision":7,"count":3}  all tasks of earlier revisions were fenced; so many there have been
//   "rewinds"         1767225600                rises when somebody changes a sink's offsets
//   [0,"orders"]      Baseline                  a topic that task 0 of a source writes (recovery-watch.ts)

import type { AtomicRecord, Client, Start } from "../../../edge/client/client.ts";
import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { groupOf } from "../../connector-names.ts";
import { findTopic, unless } from "../../jobs/client-errors.ts";
import { Fault } from "../../errors.ts";
import { fenceIdOf } from "../../jobs/fence.ts";
import { offsetsTopicOf, tasksMax } from "../connector-spec.ts";
import type { Origin } from "../data.ts";
import { positionKey, type Position } from "../plugin.ts";

const unreadable = Symbol("no JSON");

export interface Baseline {
  readonly task: number;
  readonly topic: string;
  /** Its incarnationOf(); null: unknown, or not made yet. */
  id: string | null;
  /** Leader epochs, by partition. */
  epochs: readonly number[];
}

export class StoredOffsets {
  readonly #client: Client;
  readonly #name: string;
  readonly #topic: string;
  readonly #values = new Map<string, unknown>();
  #from: Start = "earliest";

  constructor(client: Client, name: string) {
    this.#client = client;
    this.#name = name;
    this.#topic = offsetsTopicOf(name);
  }

  /** Whoever may write the topic can forge it, and each task that it counts costs a transactional id. */
  get tasks(): { readonly revision: number; readonly count: number } {
    if (!this.#values.has('"tasks"')) return { revision: 0, count: 1 };
    const stored = Object(this.#values.get('"tasks"')) as StoredOffsets["tasks"];
    const isSound = Number.isInteger(stored.count) && stored.count <= tasksMax;
    return isSound ? stored : { revision: 0, count: tasksMax };
  }

  get rewinds(): number {
    return (this.#valueOf('"rewinds"') as number | undefined) ?? 0;
  }

  offsetOf(partition: Position = {}): Position | null {
    return (this.#valueOf(positionKey(partition)) as Position | undefined) ?? null;
  }

  all(): { readonly partition: Position; readonly offset: Position }[] {
    return this.#keys("{").flatMap((key) => {
      const partition = orUnreadable(() => parseAnyNames(key));
      if (partition === unreadable) return [];
      return { partition: partition as Position, offset: this.#valueOf(key) as Position };
    });
  }

  baselines(): Baseline[] {
    return this.#keys("[").flatMap((key) => {
      const row = Object(this.#values.get(key)) as Baseline;
      const hasNumbers =
        Array.isArray(row.epochs) && [row.task, ...row.epochs].every(Number.isInteger);
      return hasNumbers && typeof row.topic === "string" ? row : [];
    });
  }

  /** null forgets it. */
  async saveBaseline(of: Baseline, value: Baseline | null, signal: AbortSignal): Promise<void> {
    const key = JSON.stringify([of.task, of.topic]);
    // Throws if it was deleted. The write would make it anew, though the source may have nothing more to commit.
    await this.#client.admin.describeTopic(this.#topic, { signal });
    await this.#client.send(this.#topic, [{ key, value }], { signal });
  }

  /** They forget every offset, or by "[" every baseline, readable or not. */
  tombstones(start: "{" | "[" = "{"): AtomicRecord[] {
    return this.#keys(start).map((key) => ({ topic: this.#topic, key, value: null }));
  }

  /** null forgets it. */
  record(of: Position | "tasks" | "rewinds", value: object | number | null): AtomicRecord {
    const key = typeof of === "string" ? JSON.stringify(of) : positionKey(of);
    return { topic: this.#topic, key, value };
  }

  /** Before the first write. */
  async create(): Promise<void> {
    await createTopic(this.#client, this.#topic, {
      partitions: 1,
      configs: { "cleanup.policy": "compact" },
    });
  }

  /** Reads on, to all that was committed before the call; a sibling's open commit is waited for. */
  async read(): Promise<this> {
    for (let end: number | null = null, next = -1; end === null || next < end;) {
      const page = await this.#page(end === null ? 0 : 1_000);
      if (page === null) break;
      for (const record of page.records) {
        if (typeof record.key !== "string") continue;
        if (record.toJSON().value === null) this.#values.delete(record.key);
        else
          this.#values.set(
            record.key,
            orUnreadable(() => record.json()),
          );
      }
      this.#from = { cursor: page.cursor };
      // Among regions, a page of history tells the end of a replica that may lag.
      if (page.ageMs === undefined) end ??= page.partitions[0].highWatermark;
      next = page.partitions[0].nextOffset;
    }
    return this;
  }

  /** Shuts out the tasks below `count` but `except`. */
  async fenceTasks(count: number, except = -1): Promise<void> {
    const each = Array.from({ length: count }, async (_, task) => {
      const id = fenceIdOf({ kind: "connector", name: this.#name, task });
      if (task !== except) await this.#client.raiseFence(id);
    });
    await Promise.all(each);
  }

  /** To be used as they are: positionKey() of a forged, nested one takes quadratic time. */
  #keys(start: "{" | "["): string[] {
    return [...this.#values.keys()].filter((key) => key.startsWith(start));
  }

  #valueOf(key: string): unknown {
    const value = this.#values.get(key);
    if (value !== unreadable) return value;
    const detail = `Cannot read the value of key ${key} in ${this.#topic}: it must be JSON. Write it anew`;
    throw new Fault("invalid_record", detail);
  }

  #page(waitMs: number) {
    const how = {
      from: this.#from,
      maxRecords: 10_000,
      consistency: "linearizable",
      waitMs,
    } as const;
    return this.#client.read(this.#topic, how).catch(unless("unknown_topic_or_partition"));
  }
}

function orUnreadable(parse: () => unknown): unknown {
  try {
    return parse();
  } catch {
    return unreadable;
  }
}

/** What the group of a sink has committed. */
export async function groupOffsets(client: Client, name: string): Promise<readonly Origin[]> {
  const answer = await client.ask({ method: "GET", path: offsetsPathOf(name), repeatable: true });
  return (answer as { readonly items: Origin[] }).items;
}

export const offsetsPathOf = (name: string): string =>
  `/v1/groups/${encodeURIComponent(groupOf(name))}/offsets`;

/** Unless it is there, however it is. So it needs the right to create only once. */
export async function createTopic(
  client: Client,
  name: string,
  options: Parameters<Client["admin"]["createTopic"]>[1],
): Promise<void> {
  const found = await findTopic(client, name);
  if (found === null)
    await client.admin.createTopic(name, options).catch(unless("topic_already_exists"));
}
