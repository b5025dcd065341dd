// The answers of /v1 that the console reads, as far as it reads them. Those that the client has types for are its.

import type { ClusterView } from "../client/cluster-view.ts";
import type { GroupLag, GroupView } from "../client/group-view.ts";

export type { Topic, TopicConfig } from "../client/admin.ts";
export type { LagHistory } from "../client/group-view.ts";
export type { Histogram, Stats, TopicStats } from "../client/stats.ts";

export interface List<T> {
  readonly items: readonly T[];
  /** For `after`; null: these are the last. */
  readonly next: string | null;
}

export type Header = readonly [name: string, value: string | null | { readonly base64: string }];

/** Key and value are text, null, or base64 where they are no UTF-8. */
export interface LogRecord {
  readonly partition: number;
  readonly offset: number;
  readonly timestamp: number;
  readonly key?: string | null;
  readonly keyBase64?: string;
  readonly value?: string | null;
  readonly valueBase64?: string;
  /** By which schema the value was decoded, or why it was not. */
  readonly valueSchemaId?: number;
  readonly valueError?: string;
  /** Only of a value that was cut: its whole size. */
  readonly valueBytes?: number;
  readonly headers: readonly Header[];
}

export interface RecordPage {
  readonly records: readonly LogRecord[];
  readonly cursor: string;
  readonly partitions: readonly {
    readonly partition: number;
    readonly nextOffset: number;
    readonly logStartOffset: number;
    readonly highWatermark: number;
    /** Where a transaction is open: its first offset. Reads end there. */
    readonly lastStableOffset?: number;
  }[];
}

/** Of a read backwards: newest first. */
export interface OlderPage extends RecordPage {
  readonly more: boolean;
  /** Where a read forwards goes on. */
  readonly endCursor: string;
}

export interface Group extends GroupView {
  readonly epoch: number;
  readonly assignor: string;
  readonly type?: "classic" | "consumer" | "share";
}
export type GroupPartition = Group["partitions"][number];

/** What is optional is missing while the group's coordinator is away. */
export type GroupRow = Pick<GroupLag, "name" | "state"> &
  Partial<GroupLag> & { readonly type?: string };

export interface ReplicatedLog {
  readonly leader: number | null;
  readonly term: number;
  readonly members: readonly {
    readonly nodeId: number;
    readonly voter: boolean;
    readonly inSync: boolean;
    readonly lagMs: number;
  }[];
}

export interface ClusterPartition extends ReplicatedLog {
  readonly topic: string;
  readonly partition: number;
  readonly assigned: readonly number[];
  readonly logStartOffset: number;
  readonly highWatermark: number;
}

export interface Cluster extends ClusterView {
  readonly controller: ReplicatedLog;
}
export type ClusterNode = Cluster["nodes"][number];

export interface Acl {
  readonly principal: string;
  readonly host: string;
  readonly operation: string;
  readonly permission: string;
  readonly resourceType: string;
  readonly patternType: string;
  readonly name: string;
}

export interface Session {
  readonly auth: "off" | "observe" | "on";
  readonly insecure: boolean;
  readonly providers: readonly string[];
  readonly audience: string | null;
  readonly principal: string;
  readonly subject: string | null;
  readonly expiresAt: number | null;
  readonly superUser: boolean;
  readonly acls: readonly Acl[];
  readonly may: readonly Readonly<Record<string, string>>[] | null;
  readonly allowed: Readonly<Record<"cluster" | "topic" | "group", readonly string[]>>;
}
