// What the logs here hold and a new owner may lack. Histories tell where they have parted, unless one was put back and has given
// its offsets again. So a tail begins behind a record that both are seen to have.
//
//   here        | a b | 1 2 3 | 4 |
//   new owner   | a b | p . . | z |        by the histories 4 is the tail, by the records 1 2 3 4
//
// Promise: a hole confirms nothing, so a tail may hold records that the new owner has had and removed. Left to others: that the
// logs are the same below a common record (divergence.ts), keeping the tails (ownership.ts).

import type { TopicState } from "../cluster/topic-state.ts";
import { Fault } from "../errors.ts";
import { isCompacted } from "./divergence.ts";
import { isSameRecord, lastBefore, lookInto, type Span } from "./fingerprints.ts";
import { commonEnd } from "./history.ts";
import type { Link } from "./ownership.ts";
import type { SourceTopic } from "./protocol.ts";
import { clusterIdOf, mapBounded } from "./site.ts";

/** By partition, of logs that are sealed at `ends`. Throws refusals. */
export async function tailsOf(
  link: Link,
  { name: topic, owner }: TopicState,
  { source, ends }: { readonly source: SourceTopic; readonly ends: readonly number[] },
): Promise<Span[]> {
  const tails = ends.map((end, at) => ({
    from: commonEnd([owner!.history, source.history], at),
    end,
  }));
  const common = tails.map(({ from, end }) => Math.min(from, end));
  // A mirror may lag. An owner that is shorter than its copy was has lost records.
  const wasOwner = owner!.history.at(-1)!.clusterId === clusterIdOf(link);
  const hasParted =
    ends.length > source.partitions ||
    tails.some(({ from, end }) => from < end || (wasOwner && from > end));
  const own = await mapBounded([...common.entries()], ([partition, end]) =>
    lastBefore(link, { topic, partition }, { end }),
  );
  // As after every switch. Nothing is deleted then, and what the new owner has cleaned up since must not cost a fresh copy.
  if (!hasParted) {
    const theirs = await askLasts(link, topic, common);
    const mayHaveHoles =
      isCompacted(link, topic) ||
      new Map(source.configs).get("cleanup.policy")?.includes("compact");
    const isContradicted = own.some((one, at) => {
      const other = theirs?.[at];
      return (
        one && other && !isSameRecord(one, other) && (one.offset === other.offset || !mayHaveHoles)
      );
    });
    if (!isContradicted) return tails;
  }
  const ownEnds = own.map((last) => (last?.offset ?? -1) + 1);
  const confirmed = await confirmedEnds(link, topic, ownEnds);
  return tails.map((tail, at) =>
    confirmed[at] < ownEnds[at] ? { ...tail, from: confirmed[at] } : tail,
  );
}

/** Behind a record before `ends` that both have, or that has expired here; 0: none was found. It goes back in growing steps and
 *  then bisects, with one question a step for all partitions. */
async function confirmedEnds(
  link: Link,
  topic: string,
  ends: readonly number[],
): Promise<number[]> {
  const searches = ends.map((end) => ({ good: 0, bad: end + 1, confirmed: 0 }));
  for (let step = 1; ; step *= 2) {
    const probes = searches.map(({ good, bad }) =>
      bad - good > 1 ? Math.max(bad - step, Math.floor((good + bad) / 2)) : 0,
    );
    if (probes.every((end) => end === 0)) return searches.map(({ confirmed }) => confirmed);
    const lasts = await askLasts(link, topic, probes);
    if (lasts?.length !== probes.length)
      throw new Fault(
        "unsupported_version",
        "The new owner cannot tell which records it has. Upgrade it; or save the topic here, then delete it",
      );
    await mapBounded([...searches.entries()], async ([partition, search]) => {
      const [probe, last] = [probes[partition], lasts[partition]];
      if (probe === 0) return;
      if (last === null) {
        search.good = probe;
        return;
      }
      const end = Math.min(last.offset + 1, probe);
      const found = await lookInto(link, { topic, partition }, { from: end - 1, end });
      if (typeof found === "object" ? isSameRecord(found, last) : found === "expired")
        [search.good, search.confirmed] = [probe, end];
      else search.bad = end;
    });
  }
}

const askLasts = async ({ remote }: Link, topic: string, ends: readonly number[]) =>
  (await remote.ask("compare", { topic, samples: [], ends })).lasts;
