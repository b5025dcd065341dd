// Configs of topics that Rivulet makes for its own ends, in place of those defaults of a node that would defeat them.
//
// Left to others: internal topics (broker/internal-shapes.ts), placement (derived-placement.ts).

/** Nothing expires or is compacted. */
export const keepingAll = {
  "cleanup.policy": "delete",
  "retention.ms": "-1",
  "retention.bytes": "-1",
} as const;

/** Each record keeps its timestamp, and none is refused for it. */
export const keepingTimes = {
  "message.timestamp.type": "CreateTime",
  "message.timestamp.before.max.ms": String(Number.MAX_SAFE_INTEGER),
  "message.timestamp.after.max.ms": String(Number.MAX_SAFE_INTEGER),
} as const;

/** Compaction would refuse a letter without a key, and keep one of each key. How long they stay is the operator's choice. */
export const deadLetterConfigs = { "cleanup.policy": "delete", ...keepingTimes } as const;
