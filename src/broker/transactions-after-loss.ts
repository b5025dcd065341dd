// Keeps transactions all or nothing after `start --accept-loss`. Runs before the doors open.
//
//   open, and named by a commit marker      commits, also if its coordinator has lost that decision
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

interface Open {
  readonly producerId: number;
  readonly fromOffset: number;
}

/** A transaction that is ended without proof of how it had ended. */
type Guess = TopicPartition & Open & Pick<Outcome, "type">;

export interface Hooks {
  readonly onGuess: (guess: Guess) => void;
  /** Ends BrokerOptions.markerHold. */
  readonly releaseMarkers: (commits: readonly Outcome[]) => void;
}

/** Yields the answer to each step. Cost: a write for each transactional id; every partition is opened. */
export async function* endTransactions(
  broker: Broker,
  outcomes: readonly Outcome[],
  { onGuess, releaseMarkers }: Hooks,
): AsyncGenerator<Done, void, void> {
  const { transactions } = broker;
  // First: a coordinator aborts what it takes for open at a renewal, or as soon as it wakes if the time is up.
  const commits = outcomes.filter(({ type, isNamed }) => type === "commit" && isNamed === true);
  const logIds = new Set(commits.map(({ logId }) => logId));
  const refused = new Set<string>();
  for (const { logId, ...place } of allPartitions(broker)) {
    if (!logIds.has(logId)) continue;
    const typeOf = (open: Open) => outcomeOf(commits, logId, open)?.type;
    for await (const step of endOpen(broker, place, typeOf)) {
      if (!step.ok) refused.add(logId);
      yield step;
    }
  }
  releaseMarkers(commits.filter(({ logId }) => refused.has(logId)));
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
  for (const { logId, ...place } of allPartitions(broker))
    yield* endOpen(broker, place, (open) => {
      if (coordinated.has(open.producerId)) return undefined;
      const { type = "abort", proven = false } = outcomeOf(outcomes, logId, open) ?? {};
      if (!proven) onGuess({ ...place, ...open, type });
      return type;
    });
}

/** `decide` gives undefined for one that stays open. */
async function* endOpen(
  { transactions, records }: Broker,
  place: TopicPartition,
  decide: (open: Open) => Outcome["type"] | undefined,
): AsyncGenerator<Done, void, void> {
  const found = await records.producers(place.topic, place.partition);
  yield found;
  for (const producer of found.ok ? found.producers : []) {
    const { producerId, epoch, transactionOffset: fromOffset, coordinatorEpoch } = producer;
    const type = fromOffset < 0 ? undefined : decide({ producerId, fromOffset });
    if (type === undefined) continue;
    // The higher epoch shuts its producer out.
    const marker = { producerId, producerEpoch: epoch + 1, coordinatorEpoch, type };
    yield transactions.writeMarker(place, marker);
  }
}

const outcomeOf = (outcomes: readonly Outcome[], logId: string, { producerId, fromOffset }: Open) =>
  outcomes.find(
    (one) => one.logId === logId && one.producerId === producerId && one.lastOffset >= fromOffset,
  );

function* allPartitions({ topics }: Broker): Generator<TopicPartition & { logId: string }> {
  const { items } = topics.list({ prefix: "", after: "", limit: Infinity, internal: true });
  for (const { name: topic, topicId, partitions } of items)
    for (let partition = 0; partition < partitions; partition++)
      yield { topic, partition, logId: logIdOf({ topicId, partition }) };
}
