// The coordinator knows no rights, so a pattern finds all topics. The door that serves a member tells the coordinator which
// of them the member must not have; else their partitions would be read by nobody.

import type { AnswerOf } from "./groups.ts";

/** The topics for a `forbidTopics` request after this answer; null: none is needed. Asks `may` once for each topic that is
 *  assigned or forbidden, and never for a member without a pattern. */
export function topicsToForbid(
  { forbiddenTopics: before, assignment }: AnswerOf<"consumerHeartbeat"> & { ok: true },
  nameOf: (topicId: string) => string | null | undefined,
  may: (topic: string) => boolean,
): readonly string[] | null {
  if (before === undefined) return null;
  const assigned = (assignment ?? []).flatMap(({ topicId }) => nameOf(topicId) ?? []);
  const now = [...new Set([...before, ...assigned])].filter((topic) => !may(topic));
  return now.join() === before.join() ? null : now;
}
