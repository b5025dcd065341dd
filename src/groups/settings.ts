// Numbers by which groups live. Defaults are Kafka's where no reason is given.

export const groupDefaults = {
  /** group.min.session.timeout.ms and group.max.session.timeout.ms */
  sessionTimeoutMsMin: 6_000,
  sessionTimeoutMsMax: 1_800_000,
  /** group.initial.rebalance.delay.ms: a new classic group waits so long for further members, and again as long as some
   *  come. Kafka's 3 s keep every first consumer of a test or a shell waiting. */
  initialRebalanceDelayMs: 500,
  /** A new member may wait so long for the others; its heartbeats begin when it has joined. */
  newMemberJoinTimeoutMs: 300_000,
  /** group.max.size and group.consumer.max.size; Kafka has no bound. */
  membersMax: 10_000,
  /** Of all groups of one of the topic's 50 partitions. */
  sessionsMax: 100_000,
  /** Groups of one of the topic's 50 partitions: with an offset each, all of them take some 250 MB. */
  groupsMax: 7_500,
  /** Offsets, their metadata and what members say, of one of the 50 partitions, as sizes.ts counts them. */
  stateBytesMax: 16 * 1_024 * 1_024,
  /** Offsets in open transactions at one of the topic's 50 partitions; bounds.ts shares them out. */
  pendingOffsetsMax: 40_000,
  /** offset.metadata.max.bytes */
  offsetMetadataCharsMax: 4_096,
  /** offsets.retention.minutes */
  offsetsRetentionMs: 7 * 24 * 3_600_000,
  /** offsets.retention.check.interval.ms */
  sweepIntervalMs: 600_000,
  /** group.consumer.session.timeout.ms */
  consumerSessionTimeoutMs: 45_000,
  /** group.consumer.heartbeat.interval.ms */
  consumerHeartbeatIntervalMs: 5_000,
  /** What members hear while their group moves partitions: 500 settle 2 s after the last has come. librdkafka also gives up
   *  a heartbeat that is not answered within it, so it must not be shorter. */
  rebalanceHeartbeatIntervalMs: 1_000,
  /** group.consumer.assignment.interval.ms: members that come one by one are assigned together. */
  assignmentIntervalMs: 1_000,
} as const;

export type GroupSettings = { readonly [K in keyof typeof groupDefaults]: number };
