// Formats of the records in __consumer_offsets: Kafka's own, so that its tools read our log and ours its.
//
//   key     int16 number of the type | fields            never flexible
//   value   int16 version | fields | tagged fields       null: a tombstone
//
// What only we know stands in tagged fields from 10,000 on, which Kafka passes over. Left to others: bytes
// (record-codec.ts), what the records mean (group-state.ts).

import {
  array,
  bool,
  bytes,
  int32,
  int64,
  int8,
  list,
  string,
  struct,
  uuid,
  type Fields,
  type Read,
} from "../schema/field.ts";

interface RecordType<K extends Fields, V extends Fields> {
  /** In the key; the first is written, the others are read as well. */
  readonly numbers: readonly [number, ...number[]];
  readonly key: K;
  readonly value: V;
  /** Version that is written, and the newest that is read. */
  readonly version: number;
  readonly flexible: number;
}

const recordType = <const K extends Fields, const V extends Fields>(row: RecordType<K, V>) => row;

const ofGroup = { groupId: string() };
const ofMember = { groupId: string(), memberId: string() };

/** Why and when the last rebalance began. */
const rebalance = {
  rebalanceReason: string({ tag: 10_000, from: 0 }),
  rebalanceTime: int64({ tag: 10_001, from: 0, default: -1 }),
};

const ownedPartitions = {
  topicId: uuid(),
  partitions: list(int32()),
  /** Since which epoch the member has had each: an older commit of that partition is a zombie's. */
  assignmentEpochs: list(int32(), { nullable: 0, tag: 0 }),
};

export const recordTypes = {
  offsetCommit: recordType({
    numbers: [1, 0],
    key: { group: string(), topic: string(), partition: int32() },
    value: {
      offset: int64(),
      leaderEpoch: int32({ from: 3, default: -1 }),
      metadata: string(),
      commitTimestamp: int64(),
      expireTimestamp: int64({ from: 1, to: 1, default: -1 }),
      topicId: uuid({ from: 4, tag: 0 }),
      /** In whose transaction; the batch says so too, but a snapshot has no batches. */
      producerId: int64({ from: 4, tag: 10_000, default: -1 }),
      /** Kafka writes version 1 for its expireTimestamp, which has no topic id. */
      keptUntil: int64({ from: 4, tag: 10_001, default: -1 }),
    },
    version: 4,
    flexible: 4,
  }),
  classicGroup: recordType({
    numbers: [2],
    key: { group: string() },
    value: {
      protocolType: string(),
      generation: int32(),
      protocol: string({ nullable: 0 }),
      leader: string({ nullable: 0 }),
      currentStateTimestamp: int64({ from: 2, default: -1 }),
      members: array({
        memberId: string(),
        groupInstanceId: string({ from: 3, nullable: 3, default: null }),
        clientId: string(),
        clientHost: string(),
        rebalanceTimeout: int32({ from: 1, default: -1 }),
        sessionTimeout: int32(),
        subscription: bytes(),
        assignment: bytes(),
        /** By preference, where it knows several. The chosen one's metadata is `subscription`, and empty here. */
        protocols: array({ name: string(), metadata: bytes() }, { from: 4, tag: 10_000 }),
      }),
      ...rebalance,
    },
    version: 4,
    flexible: 4,
  }),
  consumerGroup: recordType({
    numbers: [3],
    key: ofGroup,
    value: { epoch: int32(), metadataHash: int64({ tag: 0 }), ...rebalance },
    version: 0,
    flexible: 0,
  }),
  consumerMember: recordType({
    numbers: [5],
    key: ofMember,
    value: {
      instanceId: string({ nullable: 0 }),
      rackId: string({ nullable: 0 }),
      clientId: string(),
      clientHost: string(),
      subscribedTopicNames: list(string()),
      subscribedTopicRegex: string({ nullable: 0 }),
      rebalanceTimeoutMs: int32({ default: -1 }),
      serverAssignor: string({ nullable: 0 }),
      classicMemberMetadata: struct(
        {
          sessionTimeoutMs: int32(),
          supportedProtocols: array({ name: string(), metadata: bytes() }),
        },
        // Kafka writes null down: it reads what is not there as a classic member.
        { nullable: 0, tag: 0 },
      ),
      /** A member over HTTP may ask for a shorter session than the group's; -1: it did not. */
      sessionTimeoutMs: int32({ tag: 10_000, default: -1 }),
      /** Its pattern finds no topic whose name begins with `__`: a fetch loop would read its own commits for ever. */
      skipsInternalTopics: bool({ tag: 10_001 }),
      /** Its pattern finds these, but it has no right to them. */
      forbiddenTopics: list(string(), { tag: 10_002 }),
    },
    version: 0,
    flexible: 0,
  }),
  targetAssignment: recordType({
    numbers: [6],
    key: ofGroup,
    value: { assignmentEpoch: int32(), assignmentTimestamp: int64({ tag: 0 }) },
    version: 0,
    flexible: 0,
  }),
  memberTarget: recordType({
    numbers: [7],
    key: ofMember,
    value: { topicPartitions: array({ topicId: uuid(), partitions: list(int32()) }) },
    version: 0,
    flexible: 0,
  }),
  memberAssignment: recordType({
    numbers: [8],
    key: ofMember,
    value: {
      memberEpoch: int32(),
      previousMemberEpoch: int32(),
      state: int8(),
      assignedPartitions: array(ownedPartitions),
      partitionsPendingRevocation: array(ownedPartitions),
    },
    version: 0,
    flexible: 0,
  }),
  resolvedPattern: recordType({
    numbers: [16],
    key: { groupId: string(), regularExpression: string() },
    value: { topics: list(string()), version: int64(), timestamp: int64() },
    version: 0,
    flexible: 0,
  }),
  shareMember: recordType({
    numbers: [10],
    key: ofMember,
    value: {
      rackId: string({ nullable: 0 }),
      clientId: string(),
      clientHost: string(),
      subscribedTopicNames: list(string()),
    },
    version: 0,
    flexible: 0,
  }),
  shareGroup: recordType({
    numbers: [11],
    key: ofGroup,
    value: { epoch: int32(), metadataHash: int64() },
    version: 0,
    flexible: 0,
  }),
  shareAssignment: recordType({
    numbers: [14],
    key: ofMember,
    value: {
      memberEpoch: int32(),
      previousMemberEpoch: int32(),
      state: int8(),
      assignedPartitions: array({ topicId: uuid(), partitions: list(int32()) }),
    },
    version: 0,
    flexible: 0,
  }),
  /** Kafka keeps these elsewhere, and passes over numbers that it does not know. */
  groupConfigs: recordType({
    numbers: [10_000],
    key: ofGroup,
    value: { configs: array({ name: string(), value: string() }) },
    version: 0,
    flexible: 0,
  }),
} as const;

export type RecordTypes = typeof recordTypes;
export type RecordName = keyof RecordTypes;

export type KeyOf<N extends RecordName> = Read<RecordTypes[N]["key"]>;
export type ValueOf<N extends RecordName> = Read<RecordTypes[N]["value"]>;

/** One record, read. */
export type GroupRecord = {
  readonly [N in RecordName]: {
    readonly type: N;
    readonly key: KeyOf<N>;
    /** null: a tombstone. */
    readonly value: ValueOf<N> | null;
  };
}[RecordName];
