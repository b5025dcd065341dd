// Numbers by which transactions live. Defaults are Kafka's where no reason is given.

export const transactionDefaults = {
  /** transaction.max.timeout.ms: so long one producer may hold up committed readers. */
  timeoutMsMax: 900_000,
  /** transactional.id.expiration.ms */
  idExpirationMs: 7 * 24 * 3_600_000,
  /** Between two searches for expired ids. */
  sweepIntervalMs: 600_000,
  idCharsMax: 1_024,
  /** Of one of the topic's 50 partitions; they lie in memory, some 250 B and the name each. */
  idsMax: 20_000,
  /** Beside them: ids of atomic commits that are over (internal-ids.ts). So many stay for a day, 200,000 in a cluster ... */
  internalIdsKept: 4_000,
  /** ... and so many idempotency keys for their promised time: 2,700 new ones a second in a cluster. */
  keysMax: 10_000,
  /** Of one transaction: all of them stand in each of its records ... */
  partitionsMax: 10_000,
  /** ... and of all that are open at one of the topic's 50 partitions. */
  openPartitionsMax: 100_000,
  /** How long requests wait for the markers of the transaction before. Kafka refuses at once, and its clients pause. */
  parkedMsMax: 1_000,
  /** Requests of one id that wait so. */
  parkedMax: 64,
  /** Before markers that could not be written are sent again. */
  markerRetryMs: 100,
} as const;

export type TransactionSettings = { readonly [K in keyof typeof transactionDefaults]: number };
