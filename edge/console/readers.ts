// The consumer groups that read a topic, and how far each is behind in it.

import { furthestBehind } from "./diagnosis.ts";
import { useAnswer } from "./polling.ts";
import { v1 } from "./request.ts";
import type { GroupRow, List } from "./shapes.ts";

/** One page of the groups that read any of the topics. */
export function useGroupsOf(topics: readonly string[]): List<GroupRow> | null {
  const path = v1(["groups"], { lag: true, topic: topics });
  return useAnswer<List<GroupRow>>(topics.length === 0 ? null : path, 4_000).value;
}

/** Those of the groups that read the topic, with their lag in it alone; furthest behind first. */
export function readersOf(topic: string, groups: List<GroupRow> | null): readonly GroupRow[] {
  const readers = groups?.items.flatMap((group) => {
    const own = group.topics?.find((one) => one.topic === topic);
    return own === undefined ? [] : [{ ...group, lag: own.lag, lagMs: own.lagMs }];
  });
  return furthestBehind(readers ?? []);
}
