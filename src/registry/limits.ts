// Bounds on what a stranger can make the registry do.

export const registryLimits = {
  /** Key and value of one record: below the default max.message.bytes of any Kafka that the topic may move to. */
  recordBytesMax: 1_000_000,
  /** All records of one change, which are one batch. */
  changeBytesMax: 1_048_576,
  /** A config's default and override metadata and rules, as JSON: each new version stores a copy, however small its request. */
  configAddsCharsMax: 32_768,
  /** Members and items of a version's metadata and rules, at all depths: they are merged and sorted on the main thread. */
  contractValuesMax: 10_000,
  subjectCharsMax: 1_024,
  /** Direct and indirect references of one schema, and the length of their texts together. */
  referencesMax: 1_000,
  referencedCharsMax: 8_000_000,
  /** The same, each counted as often as it is named: they are followed on the main thread. */
  referenceUsesMax: 20_000,
  /** Of schema.registry.max.bytes, for the versions of one subject. */
  subjectShareMax: 1 / 8,
  /** Of a list of schemas, as RegistryState counts them. */
  pageBytesMax: 32 * 1_048_576,
  /** Of a JSON Schema's regular expression. Nothing interrupts its compiling: on Deno 480,000 took more than a gigabyte. */
  patternCharsMax: 32_768,
  /** One parse or comparison. */
  jobMsMax: 5_000,
  /** At one node: the changes of a subject that wait, and the jobs of a principal. */
  waitingMax: 256,
  /** From the arrival of a request until it is no longer tried. */
  requestMsMax: 15_000,
  /** Passed over behind a loss of unknown size: more than a registry holds. */
  idsSkipped: 1_000_000,
  /** After --accept-loss new ids are above it in every context: what is left tells nothing of lost imports and contexts. */
  idFloorAfterLoss: 2 ** 30,
  /** Of ids and versions, which are int32 in clients. */
  numberMax: 2 ** 31 - 1,
} as const;
