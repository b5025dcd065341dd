// A connector's offsets in Connect's form, read and changed from outside (KIP-875).
//
// Promise: a task that has not heard of the stop yet cannot commit over a change, for all tasks are fenced first.

import type { Client } from "../../../edge/client/client.ts";
import { Fault } from "../../errors.ts";
import { unless } from "../../jobs/client-errors.ts";
import { portions } from "../../portions.ts";
import { positionsPerRequestMax } from "../../records/cursor.ts";
import type { ConnectorOffset, Questions } from "../connector-spec.ts";
import { placeOf } from "./assignment.ts";
import { groupOffsets, offsetsPathOf, StoredOffsets } from "./offsets.ts";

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

/** The door forgets offsets a topic at a time, so those of its other partitions are committed again. */
async function moveGroup(client: Client, name: string, wanted: readonly ConnectorOffset[]) {
  const asked = { path: offsetsPathOf(name), repeatable: false };
  const changes = wanted.map(placeIn);
  const changed = new Set(changes.map(placeOf));
  const kept = (await groupOffsets(client, name)).filter((one) => !changed.has(placeOf(one)));
  const commit = async (): Promise<void> => {
    // The changes last and together: a refusal moves nothing.
    for (const some of [...portions(kept, positionsPerRequestMax), changes]) {
      const offsets = some.flatMap(({ topic, partition, offset }) =>
        offset === null ? [] : { topic, partition, offset },
      );
      if (offsets.length > 0) await client.ask({ ...asked, method: "POST", body: { offsets } });
    }
  };
  // First, so that nothing is forgotten where an offset is refused.
  await commit();
  const emptied = new Set(
    changes.filter(({ offset }) => offset === null).map(({ topic }) => topic),
  );
  for (const topic of emptied)
    await client
      .ask({ ...asked, method: "DELETE", query: new URLSearchParams({ topic }) })
      .catch(unless("group_id_not_found"));
  if (emptied.size > 0) await commit();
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
