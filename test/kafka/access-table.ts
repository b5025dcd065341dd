// For each API: a request, the rights that Kafka wants for it, and what a caller hears who lacks one of them.

import type { Action, ResourceType } from "../../src/authorize.ts";
import { batchOf } from "../partition/batches.ts";

/** The topic, group and transactional id are all called "x", the user "User:x". An error code, or a list that stays empty. */
export type Needs = Partial<Record<`${Action} ${ResourceType}`, number | `"${string}":[]`>>;

const partition = {
  partitionMaxBytes: 1_000,
  records: [batchOf({ values: ["x"], timestamp: Date.now() }).bytes.slice()],
};
const topics = [
  {
    name: "x",
    topic: "x",
    partitions: [partition],
    partitionData: [partition],
    partitionIndexes: [0],
  },
];
const group = { groupId: "x", memberId: "nobody", topics };
const transaction = { ...group, transactionalId: "x" };
const resources = [2, 32, 4].map((resourceType) => ({ resourceType, resourceName: "x" }));
const shareOffsets = { groupId: "x-shared", topics: [{ topicName: "x", partitions: [{}] }] };
const member = { "read group": 30 };
const writer = { "write transactional_id": 53 };

export const accessTable: Readonly<
  Record<string, readonly [version: number, body: Record<string, unknown>, Needs]>
> = {
  Produce: [
    9,
    { transactionalId: "x", acks: -1, timeoutMs: 20_000, topicData: topics },
    { ...writer, "write topic": 29 },
  ],
  Fetch: [12, { topics }, { "read topic": 29 }],
  ListOffsets: [7, { topics }, { "describe topic": 29 }],
  Metadata: [12, { topics }, { "describe topic": 29 }],
  OffsetCommit: [8, group, { ...member, "read topic": 29 }],
  OffsetFetch: [7, group, { "describe group": 30, "describe topic": 29 }],
  FindCoordinator: [3, { key: "x" }, { "describe group": 30 }],
  JoinGroup: [9, group, member],
  Heartbeat: [4, group, member],
  LeaveGroup: [2, group, member],
  SyncGroup: [5, group, member],
  DescribeGroups: [5, { groups: ["x"] }, { "describe group": 30 }],
  ListGroups: [5, {}, { "describe group": '"groups":[]' }],
  CreateTopics: [7, { topics }, { "create topic": 29 }],
  DeleteTopics: [5, { topicNames: ["x-gone"] }, { "delete topic": 29 }],
  DeleteRecords: [2, { topics }, { "delete topic": 29 }],
  InitProducerId: [5, { transactionalId: null }, { "write topic": 31 }],
  OffsetForLeaderEpoch: [4, { topics }, { "describe topic": 29 }],
  AddPartitionsToTxn: [
    4,
    { transactions: [{ ...transaction, topics: [{ name: "x", partitions: [0] }] }] },
    { ...writer, "write topic": 29 },
  ],
  AddOffsetsToTxn: [3, transaction, { ...writer, ...member }],
  EndTxn: [3, transaction, writer],
  WriteTxnMarkers: [1, { markers: [{ topics }] }, { "alter cluster": 31 }],
  TxnOffsetCommit: [3, transaction, { ...writer, ...member, "read topic": 29 }],
  DescribeAcls: [3, {}, { "describe cluster": 31 }],
  CreateAcls: [3, { creations: [{}] }, { "alter cluster": 31 }],
  DeleteAcls: [3, { filters: [{}] }, { "alter cluster": 31 }],
  DescribeConfigs: [
    4,
    { resources },
    { "describe_configs topic": 29, "describe_configs group": 30, "describe_configs cluster": 31 },
  ],
  AlterConfigs: [2, { resources }, { "alter_configs topic": 29, "alter_configs cluster": 31 }],
  AlterReplicaLogDirs: [
    2,
    { dirs: [{ path: "x", topics: [{ name: "x", partitions: [0] }] }] },
    { "alter cluster": 31 },
  ],
  DescribeLogDirs: [4, { topics: null }, { "describe cluster": 31 }],
  CreatePartitions: [3, { topics }, { "alter topic": 29 }],
  CreateDelegationToken: [
    3,
    { ownerPrincipalType: "User", ownerPrincipalName: "x" },
    { "create_tokens user": 65 },
  ],
  // Who owns the token decides (sasl.test.ts).
  RenewDelegationToken: [2, {}, {}],
  ExpireDelegationToken: [2, {}, {}],
  DescribeDelegationToken: [3, { owners: null }, { "describe_tokens user": '"tokens":[]' }],
  DeleteGroups: [2, { groupsNames: ["x-gone"] }, { "delete group": 30 }],
  ElectLeaders: [2, {}, { "alter cluster": 31 }],
  IncrementalAlterConfigs: [
    1,
    { resources },
    { "alter_configs topic": 29, "alter_configs group": 30, "alter_configs cluster": 31 },
  ],
  AlterPartitionReassignments: [0, {}, { "alter cluster": 31 }],
  ListPartitionReassignments: [0, {}, { "describe cluster": 31 }],
  OffsetDelete: [
    0,
    { ...group, topics: [{ name: "x", partitions: [{ partitionIndex: 1 }] }] },
    { "delete group": 30, "read topic": 29 },
  ],
  DescribeClientQuotas: [1, {}, { "describe_configs cluster": 31 }],
  AlterClientQuotas: [1, { entries: [{}] }, { "alter_configs cluster": 31 }],
  DescribeUserScramCredentials: [0, {}, { "describe cluster": 31 }],
  AlterUserScramCredentials: [0, { deletions: [{}] }, { "alter cluster": 31 }],
  DescribeQuorum: [2, {}, { "describe cluster": 31 }],
  // Every client needs the nodes' addresses.
  DescribeCluster: [1, {}, {}],
  DescribeProducers: [0, { topics }, { "read topic": 29 }],
  DescribeTransactions: [0, { transactionalIds: ["x"] }, { "describe transactional_id": 53 }],
  ListTransactions: [0, {}, { "describe transactional_id": '"transactionStates":[]' }],
  ConsumerGroupHeartbeat: [
    1,
    { ...group, memberEpoch: 5, subscribedTopicNames: ["x"] },
    { ...member, "describe topic": 29 },
  ],
  ConsumerGroupDescribe: [1, { groupIds: ["x"] }, { "describe group": 30 }],
  ListConfigResources: [1, {}, { "describe_configs cluster": 31 }],
  DescribeTopicPartitions: [0, {}, { "describe topic": '"topics":[]' }],
  ShareGroupHeartbeat: [
    1,
    { ...group, memberEpoch: 5, subscribedTopicNames: ["x"] },
    { ...member, "describe topic": 29 },
  ],
  ShareGroupDescribe: [1, { groupIds: ["x"] }, { "describe group": 30 }],
  // Their topics are named by id (shares.test.ts).
  ShareFetch: [2, { ...group, topics: [] }, member],
  ShareAcknowledge: [2, { ...group, shareSessionEpoch: 1, topics: [] }, member],
  DescribeShareGroupOffsets: [
    1,
    { groups: [{ groupId: "x", topics: [{ topicName: "x", partitions: [0] }] }] },
    { "describe group": 30, "describe topic": 29 },
  ],
  AlterShareGroupOffsets: [0, shareOffsets, { ...member, "read topic": 29 }],
  DeleteShareGroupOffsets: [0, shareOffsets, { "delete group": 30, "read topic": 29 }],
};
