// Batches of a transaction on their way to partitions: one question to the coordinator for all of a request.
//
// Promise: a producer id, which any reader sees, writes only under its own transactional id, for which the door has checked the
// right. Once that is known, nobody is asked about a partition that is led here and has the transaction open. Where the
// coordinator cannot be asked, a batch goes on unconfirmed: its partition refuses it, and so knows to refuse those behind it too
// (partition/refused-batches.ts). Left to others: the order of batches (produce.ts).

import { isMirrored } from "../cluster/topic-owner.ts";
import { codes, refuse, type Refusal } from "../errors.ts";
import { unconfirmed, type Verification } from "../partition/transaction-rules.ts";
import { inspectBatch } from "../records/batch-layout.ts";
import type { ProduceRequest } from "./broker.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { Topics } from "./topics.ts";
import type { Producer, TopicPartition, TransactionVerbs } from "./transactions.ts";

export interface Verified {
  readonly ok: true;
  readonly verification: Verification;
  /** For which it holds: the topic may be deleted and made anew meanwhile. */
  readonly logs: ReadonlySet<PartitionLog>;
}

/** null: no batch of the request needs it. Never rejects. */
export function verifyProduce(
  { topics, transactions }: { readonly topics: Topics; readonly transactions: TransactionVerbs },
  { appends, transaction, where, skipsOffline }: ProduceRequest,
): Promise<Verified | Refusal> | null {
  if (transaction === undefined) return null;
  const { transactionalId, version, serial } = transaction;
  const unverified = new Map<PartitionLog, TopicPartition>();
  let producer: Producer | null = null;
  for (const append of appends) {
    const header = inspectBatch(append.batch.bytes);
    const topic = topics.byName(append.topic);
    if (topic === null || topic.isInternal || isMirrored(topic.state)) continue;
    const log = topic.log(append.partition);
    if (!header.ok || !header.transactional || log === null) continue;
    const { producerId, producerEpoch } = header;
    producer ??= { producerId, producerEpoch };
    if (producer.producerId !== producerId || producer.producerEpoch !== producerEpoch)
      return Promise.resolve(twoProducers);
    const isOpen = log.here?.isInTransaction(producerId, producerEpoch) === true;
    if (!isOpen || !transactions.isKnownOwner(transactionalId, producerId))
      unverified.set(log, { topic: append.topic, partition: append.partition });
  }
  if (producer === null || unverified.size === 0) return null;
  const asked = { partitions: [...unverified.values()], verifyOnly: version === 1 };
  const logs = new Set(unverified.keys());
  if (serial !== undefined)
    return Promise.resolve({ ok: true, verification: { serial, version }, logs });
  const route = where === "here" || skipsOffline === true ? "promptly" : where;
  return transactions
    .addPartitions({ ...transaction, ...producer, ...asked }, route)
    .then((added) => {
      if (added.ok) return { ok: true, verification: { serial: added.serial, version }, logs };
      return codes[added.code].retryable ? { ok: true, verification: unconfirmed, logs } : added;
    });
}

const twoProducers = refuse(
  "invalid_record",
  "The batches of a transaction must name one producer id and epoch",
);
