// Every size, count and wait of Durable Streams that a caller controls.

const MiB = 1024 * 1024;

export const streamLimits = {
  pathCharsMax: 1_000,
  /** Of a new path, and of a pattern: every pattern is tried on every path, at the product of both. */
  pathSegmentsMax: 32,
  patternSegmentsMax: 16,
  /** Of a content type, a Stream-Seq, a Producer-Id, a worker's name. */
  textCharsMax: 256,
  /** One append is one batch ... */
  appendBytesMax: 4 * MiB,
  appendMessagesMax: 100_000,
  /** ... which this max.message.bytes holds, with the records' own bytes and the writers' state. */
  batchBytesMax: 8 * MiB,
  /** Of an append or a page: so many are worked on before others have their turn. */
  messagesPerStep: 4_096,
  /** A read ends with the append in which it gets so far. */
  pageBytes: 1 * MiB,
  /** Of one stream. Beyond it, the one that has been silent longest is forgotten. */
  producersMax: 1_000,
  /** Forks of forks. */
  forkDepthMax: 100,
  subscriptionsMax: 1_000,
  /** That one subscription names; its pattern may find any number. */
  namedStreamsMax: 100,
  /** Of their paths together: each step of a wake writes them, and one batch holds many steps. */
  namedCharsMax: 10_000,
  /** Of a webhook's answer. */
  answerBytesMax: 64 * 1024,
} as const;
