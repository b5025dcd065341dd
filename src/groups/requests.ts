// What groups are asked, and what they answer: plain data, for any node passes it to the one that coordinates the group.
//
// Names are Kafka's. An answer is what stands here, or a Refusal for all of it.

import type { AnswerIn, RequestIn, VerifiedProducer } from "../coordinator/machine.ts";
import type { Code } from "../errors.ts";
import type { ShareConfigs } from "./share/share-configs.ts";

/** Who speaks, as `describe` shows it. */
export interface Client {
  readonly clientId: string;
  readonly clientHost: string;
}

/** A member of a classic group: generation -1 and memberId "": none. */
interface ClassicIdentity {
  readonly memberId: string;
  readonly generation: number;
  readonly instanceId: string | null;
}

export interface ClassicProtocol {
  readonly name: string;
  readonly metadata: Uint8Array;
}

export interface PartitionOffset {
  readonly partition: number;
  readonly offset: number;
  readonly leaderEpoch: number;
  readonly metadata: string;
}

export interface FetchedOffset extends PartitionOffset {
  /** An open transaction may move it: who begins to read there may repeat what that one has done. */
  readonly isUnstable?: true;
}

/** Partitions of one topic; noUuid: the caller did not know its id. */
export interface OfTopic<T> {
  readonly topic: string;
  readonly topicId: string;
  readonly partitions: readonly T[];
}

/** null: it went well. */
export interface PartitionOutcome {
  readonly partition: number;
  readonly code: Code | null;
}

/** The first `limit` groups by name behind `after`. An empty text asks for nothing. */
export interface GroupQuery {
  readonly prefix: string;
  readonly after: string;
  readonly state: string;
  readonly type: string;
  /** In lower case: a part of the name, in any case. */
  readonly contains: string;
  /** The group has offsets in one of them; empty asks for nothing. */
  readonly topics: readonly string[];
  /** With `topics`: the share groups that read them, in order. Their coordinator does not know that itself. */
  readonly shareGroupIds?: readonly string[];
  readonly limit: number;
}

export interface ListedGroup {
  readonly groupId: string;
  readonly protocolType: string;
  readonly state: string;
  readonly type: "classic" | "consumer" | "share";
}

interface DescribedMember extends Client {
  readonly memberId: string;
  /** How long ago it spoke, ms. */
  readonly silentMs: number;
}

export interface DescribedClassicMember extends DescribedMember {
  readonly instanceId: string | null;
  readonly metadata: Uint8Array;
  readonly assignment: Uint8Array;
}

export interface DescribedConsumerMember extends DescribedMember {
  readonly instanceId: string | null;
  readonly rackId: string | null;
  readonly memberEpoch: number;
  readonly topics: readonly string[];
  readonly pattern: string;
  /** What it has, and what it shall have. */
  readonly assigned: readonly OfTopic<number>[];
  readonly target: readonly OfTopic<number>[];
  readonly isClassic: boolean;
}

export type DescribedShareMember = Omit<
  DescribedConsumerMember,
  "pattern" | "target" | "isClassic"
>;

/** Why and when the group rebalanced last; time -1: it never did. */
export interface Rebalance {
  readonly reason: string;
  readonly time: number;
}

export type DescribedGroup = { readonly groupId: string; readonly rebalance: Rebalance } & (
  | {
      readonly type: "classic";
      readonly state: string;
      readonly protocolType: string;
      readonly protocol: string;
      readonly generation: number;
      readonly members: readonly DescribedClassicMember[];
    }
  | {
      readonly type: "consumer";
      readonly state: string;
      readonly epoch: number;
      readonly assignmentEpoch: number;
      readonly assignor: string;
      readonly members: readonly DescribedConsumerMember[];
    }
  | {
      readonly type: "share";
      readonly state: string;
      readonly epoch: number;
      readonly assignor: string;
      readonly members: readonly DescribedShareMember[];
    }
);

/** By kind: what is asked of one group, and answered. */
interface Exchanges {
  joinGroup: {
    request: Client & {
      readonly memberId: string;
      /** For a member that has none yet. */
      readonly newMemberId: string;
      readonly instanceId: string | null;
      readonly protocolType: string;
      readonly protocols: readonly ClassicProtocol[];
      readonly sessionTimeoutMs: number;
      readonly rebalanceTimeoutMs: number;
      readonly reason: string | null;
      /** A new member is told its id first and joins again with it (KIP-394). */
      readonly mustKnowId: boolean;
      /** A leader that comes back may be told to leave the assignment as it is (KIP-814). */
      readonly maySkipAssignment: boolean;
    };
    answer: {
      readonly memberId: string;
      readonly generation: number;
      readonly protocolType: string;
      readonly protocol: string;
      readonly leader: string;
      readonly skipAssignment: boolean;
      /** For the leader alone. */
      readonly members: readonly {
        readonly memberId: string;
        readonly instanceId: string | null;
        readonly metadata: Uint8Array;
      }[];
    };
  };
  syncGroup: {
    request: ClassicIdentity & {
      /** null: not told. */
      readonly protocolType: string | null;
      readonly protocol: string | null;
      readonly assignments: readonly {
        readonly memberId: string;
        readonly assignment: Uint8Array;
      }[];
    };
    answer: {
      readonly protocolType: string;
      readonly protocol: string;
      readonly assignment: Uint8Array;
    };
  };
  heartbeat: { request: ClassicIdentity; answer: object };
  leaveGroup: {
    request: {
      readonly members: readonly {
        readonly memberId: string;
        readonly instanceId: string | null;
        readonly reason: string | null;
      }[];
    };
    answer: {
      readonly members: readonly {
        readonly memberId: string;
        readonly instanceId: string | null;
        readonly code: Code | null;
      }[];
    };
  };
  consumerHeartbeat: {
    request: Client & {
      readonly memberId: string;
      /** 0 joins, -1 leaves, -2 leaves for a while (static members). */
      readonly memberEpoch: number;
      readonly instanceId: string | null;
      /** null and -1: as before. */
      readonly rackId: string | null;
      readonly rebalanceTimeoutMs: number;
      readonly topics: readonly string[] | null;
      readonly pattern: string | null;
      readonly assignor: string | null;
      readonly owned: readonly OwnedByMember[] | null;
      readonly sessionTimeoutMs: number;
      /** As in the member's record; left out: as before. */
      readonly skipsInternalTopics?: boolean;
      /** Also when it is as it was told before. */
      readonly wantsAssignment?: boolean;
    };
    answer: {
      readonly memberId: string;
      readonly memberEpoch: number;
      readonly heartbeatIntervalMs: number;
      /** null: as told before. */
      readonly assignment: readonly OwnedByMember[] | null;
      /** As in the member's record; left out: it has no pattern. */
      readonly forbiddenTopics?: readonly string[];
    };
  };
  shareHeartbeat: {
    request: Client & {
      readonly memberId: string;
      /** 0 joins, -1 leaves. */
      readonly memberEpoch: number;
      /** null: as before. */
      readonly rackId: string | null;
      readonly topics: readonly string[] | null;
    };
    answer: {
      readonly memberEpoch: number;
      readonly heartbeatIntervalMs: number;
      /** null: as told before. */
      readonly assignment: readonly OwnedByMember[] | null;
    };
  };
  /** For who leases records: the group is made when there is none. */
  useShareGroup: { request: object; answer: { readonly configs: ShareConfigs } };
  /** From a door: all topics that the member's pattern must not bring it from now on. */
  forbidTopics: {
    request: { readonly memberId: string; readonly topics: readonly string[] };
    answer: object;
  };
  /** A fetch loop's one request: what it has done, that it is there, and what it has from now on. An older epoch is good
   *  while nothing that was done went to somebody else. */
  poll: {
    request: Exchanges["consumerHeartbeat"]["request"] & {
      /** `isBeginning`: only where the group has no offset yet. Older versions ignore it. */
      readonly done: readonly OfTopic<PartitionOffset & { readonly isBeginning?: true }>[];
    };
    answer: Exchanges["consumerHeartbeat"]["answer"] & {
      /** `since`: the epochs from which on the member has had each partition without a break. */
      readonly assignment: readonly (OwnedByMember & { readonly since: readonly number[] })[];
    };
  };
  commitOffsets: {
    request: ClassicIdentity & {
      readonly topics: readonly OfTopic<PartitionOffset>[];
      /** Whether the caller can be told that its epoch is over (Kafka's version 9). */
      readonly knowsEpochs: boolean;
      /** Only of partitions that the member still has: a fetch loop gives up a topic within its epoch, and its earlier tokens
       *  still name that. Others may commit anything in their epoch, as in Kafka. */
      readonly isByToken?: boolean;
      /** The offsets are kept at least so long (Kafka's versions 2 to 4). */
      readonly retentionMs?: number;
      /** They count when it commits. Who names no member may commit so, whoever is in the group. */
      readonly transaction?: VerifiedProducer;
      /** Its place among the commits of one sender. One that `yields` is refused with precondition_failed where this leader has
       *  taken a later one. Older versions ignore it. */
      readonly order?: { readonly of: string; readonly place: number; readonly yields: boolean };
    };
    answer: { readonly topics: readonly OfTopic<PartitionOutcome>[] };
  };
  fetchOffsets: {
    request: {
      /** The topics' ids are what the asking node takes their names for just now: refused while the coordinator differs. */
      readonly isPassedOn?: boolean;
      /** null: not a member. */
      readonly memberId: string | null;
      readonly memberEpoch: number;
      /** null: all. */
      readonly topics: readonly OfTopic<number>[] | null;
    };
    /** Offset -1: none is committed. */
    answer: { readonly topics: readonly OfTopic<FetchedOffset>[] };
  };
  deleteOffsets: {
    request: { readonly topics: readonly OfTopic<number>[] };
    answer: { readonly topics: readonly OfTopic<PartitionOutcome>[] };
  };
  describeGroup: { request: object; answer: DescribedGroup };
  describeConfigs: {
    request: object;
    answer: {
      readonly configs: readonly {
        readonly name: string;
        readonly value: string;
        readonly default: string;
        /** Left out: "int". */
        readonly type?: "int" | "string" | "boolean";
        /** Set for this group. */
        readonly isOwn: boolean;
      }[];
    };
  };
  alterConfigs: {
    request: {
      /** null: as by default. */
      readonly changes: readonly { readonly name: string; readonly value: string | null }[];
      readonly validateOnly: boolean;
    };
    answer: object;
  };
  deleteGroup: { request: object; answer: { readonly wasShareGroup?: true } };
  commitHistory: {
    request: {
      readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
      readonly samplesMax: number;
    };
    answer: {
      readonly stepMs: number;
      /** Oldest first; offsets in the order of the partitions, null where none was committed. */
      readonly samples: readonly {
        readonly at: number;
        readonly offsets: readonly (number | null)[];
      }[];
    };
  };
  /** Of one partition of the log: all that it coordinates. */
  listGroups: {
    /** Without a query: all groups, and `configured`. `confirms`: a deposed leader, who lacks the newest, does not answer. */
    request: { readonly query?: GroupQuery; readonly confirms?: boolean };
    answer: {
      readonly groups: readonly ListedGroup[];
      /** Names with configs of their own, also where there is no group yet. */
      readonly configured: readonly string[];
    };
  };
}

export interface OwnedByMember {
  readonly topicId: string;
  readonly partitions: readonly number[];
}

export type RequestKind = keyof Exchanges;

export type RequestOf<K extends RequestKind> = RequestIn<Exchanges[K], K, "groupId">;
export type AnswerOf<K extends RequestKind> = AnswerIn<Exchanges[K]>;

export type GroupRequest = { readonly [K in RequestKind]: RequestOf<K> }[RequestKind];
export type GroupAnswer = AnswerOf<RequestKind>;
