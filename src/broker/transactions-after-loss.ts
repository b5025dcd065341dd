// Keeps transactions all or nothing after `start --accept-loss`. Runs before the doors open.
//
//   any transactional id                    gets a new producer id: its producer may have written records that are lost
//   open in a partition, known to nobody    commits if another partition has its commit marker, else aborts
//
// Promise: it may run twice. What a coordinator had decided stays so. Left to others: open atomic commits, which ended with the
// process and time out; reading the logs (node/accept-loss.ts).

import type { Broker } from "./broker.ts";
import type { TopicPartition } from "./transactions.ts";
import type { Refusal } from "../errors.ts";
import { entryKinds, type LogEntry } from "../journal/journal.ts";
import { eachBatch } from "../records/batch-layout.ts";
import { markerAt } from "../records/control-batch.ts";
import { isInternalId } from "../transactions/internal-ids.ts";

/** By producer id: when its newest commit marker that is left was appended, ms. */
export type CommitTimes = Record<number, number>;

export function noteCommits(times: CommitTimes, entry: LogEntry): void {
  const { kind, batch, time } = entry;
  if (kind !== entryKinds.data || batch === null) return;
  for (const header of eachBatch(batch.bytes))
    if (header.ok && header.control && markerAt(batch.bytes, header.at).type === "commit")
      times[header.producerId] = Math.max(times[header.producerId] ?? 0, time);
}

/** Yields the answer to each step. Cost: a write for each transactional id; every partition is opened. */
export async function* endTransactions(
  broker: Broker,
  commitTimes: CommitTimes,
): AsyncGenerator<{ readonly ok: true } | Refusal, void, void> {
  const { transactions, records } = broker;
  const listed = await transactions.list();
  if ("ok" in listed) {
    yield listed;
    return;
  }
  const renewal = { timeoutMs: 1, current: null, renewsProducerId: true };
  for (const { transactionalId } of listed)
    if (!isInternalId(transactionalId)) yield transactions.init({ transactionalId, ...renewal });
  const underWay = listed.filter(
    ({ status }) => status === "Ongoing" || status.startsWith("Prepare"),
  );
  const coordinated = new Set(underWay.map(({ producerId }) => producerId));
  for (const place of allPartitions(broker)) {
    const found = await records.producers(place.topic, place.partition);
    yield found;
    for (const producer of found.ok ? found.producers : []) {
      const { producerId, epoch, time, transactionOffset, coordinatorEpoch } = producer;
      if (transactionOffset < 0 || coordinated.has(producerId)) continue;
      const type = (commitTimes[producerId] ?? -1) > time ? "commit" : "abort";
      // The higher epoch shuts its producer out.
      const marker = { producerId, producerEpoch: epoch + 1, coordinatorEpoch, type } as const;
      yield transactions.writeMarker(place, marker);
    }
  }
}

function* allPartitions({ topics }: Broker): Generator<TopicPartition> {
  const { items } = topics.list({ prefix: "", after: "", limit: Infinity, internal: true });
  for (const { name: topic, partitions } of items)
    for (let partition = 0; partition < partitions; partition++) yield { topic, partition };
}
