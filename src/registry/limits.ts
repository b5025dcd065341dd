// Bounds on what a stranger can make the registry do.

export const registryLimits = {
  /** Key and value of one record: below the default max.message.bytes of any Kafka that the topic may move to. */
  recordBytesMax: 1_000_000,
  /** All records of one change, which are one batch. */
  changeBytesMax: 1_048_576,
  subjectCharsMax: 1_024,
  /** Direct and indirect references of one schema, and the length of their texts together. */
  referencesMax: 1_000,
  referencedCharsMax: 8_000_000,
  /** One parse or comparison. */
  jobMsMax: 5_000,
  /** Changes that wait at one node; and jobs. */
  waitingMax: 256,
  /** From the arrival of a request until it is no longer tried. */
  requestMsMax: 15_000,
  /** Of ids and versions, which are int32 in clients. */
  numberMax: 2 ** 31 - 1,
} as const;
