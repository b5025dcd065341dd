// A topic's name for caches and sinks, which keep records by their offsets and outlive a cluster.

interface Identity {
  readonly topicId: string;
  readonly restoredAt?: number | undefined;
}

/** Unlike the id, it is another after `restore --keep-id`, where an offset may come to mean another record. */
export const incarnationOf = ({ topicId, restoredAt }: Identity): string =>
  restoredAt === undefined ? topicId : `${topicId}-${restoredAt}`;

const topicIdChars = 36;

/** Its topic was deleted or restored since. */
export function isPastIncarnation(
  topics: { withId(id: string): Identity | null },
  incarnation: string,
): boolean {
  const topic = topics.withId(incarnation.slice(0, topicIdChars));
  return topic === null || incarnationOf(topic) !== incarnation;
}
