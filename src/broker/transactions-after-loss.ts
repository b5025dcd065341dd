// Keeps transactions all or nothing after `start --accept-loss`. Runs before the doors open.
//
//   any transactional id                    gets a new producer id: its producer may have written records that are lost
//   open in a partition, known to nobody    ends as it did in other partitions (outcomes-after-loss.ts), else aborts
//
// Promise: it may run twice. What a coordinator had decided stays so. Left to others: open atomic commits, which ended with the
// process and time out; reading the logs (node/accept-loss.ts).

import type { Broker } from "./broker.ts";
import type { TopicPartition } from "./transactions.ts";
import type { Done } from "../errors.ts";
import { logIdOf } from "../cluster/initial-members.ts";
import type { Outcome } from "./outcomes-after-loss.ts";
import { isInternalId } from "../transactions/internal-ids.ts";
import { isAtRest } from "../transactions/requests.ts";

/** A transaction that is ended without proof of how it had ended. */
interface Guess extends TopicPartition, Pick<Outcome, "producerId" | "type"> {
  readonly fromOffset: number;
}

/** Yields the answer to each step. Cost: a write for each transactional id; every partition is opened. */
export async function* endTransactions(
  broker: Broker,
  outcomes: readonly Outcome[],
  onGuess: (guess: Guess) => void,
): AsyncGenerator<Done, void, void> {
  const { transactions, records } = broker;
  const listed = await transactions.list();
  if ("ok" in listed) {
    yield listed;
    return;
  }
  const renewal = { timeoutMs: 1, current: null, renewsProducerId: true };
  const underWay = listed.filter((one) => !isAtRest(one));
  const coordinated = new Set(underWay.map(({ producerId }) => producerId));
  for (const { transactionalId, producerId } of listed) {
    if (isInternalId(transactionalId)) continue;
    const renewed = await transactions.init({ transactionalId, ...renewal });
    // Its coordinator has written all its markers, and has forgotten whatever is still open.
    if (renewed.ok) coordinated.delete(producerId);
    yield renewed;
  }
  for (const { logId, ...place } of allPartitions(broker)) {
    const found = await records.producers(place.topic, place.partition);
    yield found;
    for (const producer of found.ok ? found.producers : []) {
      const { producerId, epoch, transactionOffset, coordinatorEpoch } = producer;
      if (transactionOffset < 0 || coordinated.has(producerId)) continue;
      const { type, proven } = outcomes.find(
        (one) =>
          one.logId === logId &&
          one.producerId === producerId &&
          one.lastOffset >= transactionOffset,
      ) ?? { type: "abort", proven: false };
      if (!proven) onGuess({ ...place, producerId, type, fromOffset: transactionOffset });
      // The higher epoch shuts its producer out.
      const marker = { producerId, producerEpoch: epoch + 1, coordinatorEpoch, type } as const;
      yield transactions.writeMarker(place, marker);
    }
  }
}

function* allPartitions({ topics }: Broker): Generator<TopicPartition & { logId: string }> {
  const { items } = topics.list({ prefix: "", after: "", limit: Infinity, internal: true });
  for (const { name: topic, topicId, partitions } of items)
    for (let partition = 0; partition < partitions; partition++)
      yield { topic, partition, logId: logIdOf({ topicId, partition }) };
}
