// Brings acknowledgements to the leaders of their partitions: one call for each node.
//
// Promise: what a node has refused because it does not lead is tried where the leader is; what may have counted is never sent
// again, for it would hear that its lease is over.

import type { Refusal } from "../../errors.ts";
import type { Where } from "../broker.ts";
import { leaderIn } from "../partition-verbs.ts";
import { unknownLog } from "../unknown-names.ts";
import type { AcquiringParts } from "./acquiring.ts";
import type { Counted, PartitionAcks, Question } from "./share-calls.ts";

/** How long a leader is looked for, and its answer may take: it waits for a coordinator, ms. */
const electionMs = 5_000;
const answerMs = 15_000;
const triesMax = 3;

type Parts = Pick<AcquiringParts, "nodeId" | "topics" | "ask">;
type Request = Omit<Question<"acknowledge">, "kind"> & { readonly where: Where };

/** In the order of `partitions`. Never rejects. */
export async function acknowledge(
  parts: Parts,
  { where, partitions, ...rest }: Request,
): Promise<readonly (Counted | Refusal)[]> {
  const outcomes = new Map<PartitionAcks, Counted | Refusal>();
  let left = partitions;
  for (let tries = 0; tries < triesMax && left.length > 0; tries += 1) {
    const leaders = await Promise.all(left.map((one) => leaderOf(parts, one, where)));
    const again: PartitionAcks[] = [];
    const asking = Array.from(
      Map.groupBy(left, (_, at) => leaders[at]),
      async ([to, own]) => {
        const question = { kind: "acknowledge", ...rest, partitions: own } as const;
        const answer = typeof to === "number" ? await parts.ask(to, question, answerMs) : to;
        for (const [at, one] of own.entries()) {
          const outcome = answer.ok ? answer.outcomes[at] : answer;
          outcomes.set(one, outcome);
          if (where === "here" || typeof to !== "number" || outcome.ok) continue;
          const finder = finderOf(parts, one);
          if (finder?.hasMoved(to, outcome) !== true) continue;
          finder.moved(to, leaderIn(outcome));
          if (outcome.sideEffects === "none") again.push(one);
        }
      },
    );
    await Promise.all(asking);
    left = again;
  }
  return partitions.map((one) => outcomes.get(one)!);
}

/** Whatever the holder has of the partitions comes again. What cannot be told to a leader does so when its time is up. */
export async function releaseAll(
  parts: Parts,
  { where, places, ...rest }: Omit<Question<"release">, "kind"> & { readonly where: Where },
): Promise<void> {
  const byLeader = Map.groupBy(places, (place) =>
    where === "here" ? parts.nodeId : (finderOf(parts, place)?.now() ?? null),
  );
  const asking = Array.from(byLeader, async ([to, own]) => {
    if (to !== null) await parts.ask(to, { kind: "release", ...rest, places: own }, answerMs);
  });
  await Promise.all(asking);
}

async function leaderOf(parts: Parts, of: PartitionAcks, where: Where): Promise<number | Refusal> {
  if (where === "here") return parts.nodeId;
  // The leases of the other partitions run out meanwhile.
  const found = await finderOf(parts, of)?.find(electionMs, { skipsOffline: true });
  return found ?? unknownLog(`${of.topicId}/${of.partition}`);
}

function finderOf({ topics }: Parts, { topicId, partition }: Omit<PartitionAcks, "acks">) {
  return topics.byId(topicId)?.log(partition)?.finder;
}
