// A connector's offsets in Connect's form, read and changed from outside (KIP-875).
//
// Promise: a task that has not heard of the stop yet cannot commit over a change, for all tasks are fenced first.

import type { Client } from "../../../edge/client/client.ts";
import { Fault } from "../../errors.ts";
import { unless } from "../../jobs/client-errors.ts";
import { portions } from "../../portions.ts";
import type { ConnectorOffset, Questions } from "../connector-spec.ts";
import { groupOffsets, offsetsPathOf, StoredOffsets } from "./offsets.ts";

/** About 8 KiB of the query. */
const partitionsPerUrlMax = 500;

type Alteration = Parameters<Questions["alterOffsets"]>[0] & {
  /** The topic of dead letters that were tried again. Its offsets are not forgotten with all, or the retry would run once more. */
  readonly retried?: string | null;
};

export async function offsetsOf(
  client: Client,
  { name, spec }: Omit<Alteration, "offsets">,
): Promise<readonly ConnectorOffset[]> {
  if (spec.type === "source") return (await new StoredOffsets(client, name).read()).all();
  return (await groupOffsets(client, name)).map(({ topic, partition, offset }) => ({
    partition: { kafka_topic: topic, kafka_partition: partition },
    offset: { kafka_offset: offset },
  }));
}

export async function alterOffsets(client: Client, asked: Alteration, now: number): Promise<void> {
  const stored = new StoredOffsets(client, asked.name);
  await stored.create();
  await stored.fenceTasks(Math.max(asked.tasks, (await stored.read()).tasks.count));
  await stored.read();
  if (asked.spec.type === "source") {
    const records =
      asked.offsets?.map(({ partition, offset }) => stored.record(partition, offset)) ??
      stored.tombstones();
    if (records.length > 0) await client.atomically(records);
    for (const some of portions(stored.tombstones("["), 10_000)) await client.atomically(some);
    return;
  }
  // Before anything moves, for it may throw. A count would repeat numbers that the cluster has lost, and targets still have.
  const counted = stored.record("rewinds", Math.max(stored.rewinds + 1, Math.floor(now / 1_000)));
  const all = await offsetsOf(client, asked);
  const read = all.filter(({ partition }) => partition["kafka_topic"] !== asked.retried);
  const wanted = asked.offsets ?? read.map(({ partition }) => ({ partition, offset: null }));
  await moveGroup(client, asked.name, wanted);
  await client.atomically([counted]);
}

async function moveGroup(client: Client, name: string, wanted: readonly ConnectorOffset[]) {
  const asked = { path: offsetsPathOf(name), repeatable: false };
  const changes = wanted.map(placeIn);
  const offsets = changes.filter(({ offset }) => offset !== null);
  // First and together: a refusal moves nothing, and nothing is forgotten.
  if (offsets.length > 0) await client.ask({ ...asked, method: "POST", body: { offsets } });
  const forgotten = changes.filter(({ offset }) => offset === null);
  for (const [topic, all] of Map.groupBy(forgotten, (one) => one.topic))
    for (const some of portions(all, partitionsPerUrlMax)) {
      const query = new URLSearchParams({ topic });
      for (const { partition } of some) query.append("partition", String(partition));
      await client.ask({ ...asked, method: "DELETE", query }).catch(unless("group_id_not_found"));
    }
}

function placeIn({ partition: place, offset: position }: ConnectorOffset) {
  const topic = place["kafka_topic"];
  const [partition, offset] = [place["kafka_partition"], position?.["kafka_offset"]].map((given) =>
    /^\d{1,15}$/.test(String(given)) ? Number(given) : null,
  );
  if (typeof topic === "string" && partition !== null && (offset !== null || position === null))
    return { topic, partition, offset };
  const detail =
    "A sink's partition must be {kafka_topic, kafka_partition}, and its offset {kafka_offset} or null";
  throw new Fault("invalid_request", detail);
}
