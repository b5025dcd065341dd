// What a cluster remembers of its mirrors. The rows lie among the security tables because they hold credentials.

import { table } from "../cluster/security-state.ts";
import type { Acl } from "../security/acls.ts";

/** How another cluster is reached. */
export interface Endpoint {
  /** Origins of its HTTP doors, at least one. */
  readonly urls: readonly string[];
  /** Never shown or logged. In a row it is sealed, where the nodes have a seal.key. */
  readonly token: string | null;
  /** The authority to trust, as PEM or "sha256:HEX"; null: the system's. */
  readonly ca: string | null;
}

export interface NewMirror {
  readonly name: string;
  readonly from: Endpoint;
  /** RE2, for whole names. */
  readonly topics: string;
  readonly acls: boolean;
}

export interface Mirror extends NewMirror {
  /** Of the source: another cluster at its address is not read. */
  readonly clusterId: string;
  /** How the source can reach this cluster, until it was told. */
  readonly back: Endpoint | null;
}

export interface Problem {
  /** null: of the whole mirror. */
  readonly topic: string | null;
  readonly detail: string;
}

/** Where a group is at the source. */
export interface GroupOffset {
  readonly groupId: string;
  readonly kind: "consumer" | "share";
  readonly topic: string;
  readonly partition: number;
  readonly sourceOffset: number;
}

export interface Ahead extends GroupOffset {
  /** The owner epoch of a switch that goes on although members keep the group ahead. It is named until that epoch ends. */
  readonly leftIn?: number;
}

/** Why a partition's copy gets nothing. It holds while the copy ends at that offset. */
export interface Stall {
  readonly topicId: string;
  readonly partition: number;
  readonly offset: number;
  readonly detail: string;
}

export interface Report {
  /** All that the source had acknowledged then is here; ms since the epoch, null: that was never so. */
  readonly completeAt: number | null;
  readonly problems: readonly Problem[];
  /** Of groups that are further here, or have members and no offset: for a promotion, which cannot ask. Since level 4. */
  readonly ahead?: readonly Ahead[];
}

export const mirrorTable = table<Mirror>("mirrors");
export const reportTable = table<Report>("mirrorReports");
/** Under "mirror/node": what the partitions' leaders know, for the supervisor's report. `at`: ms since the epoch. */
export const stallTable = table<{
  readonly mirror: string;
  readonly at: number;
  readonly stalls: readonly Stall[];
}>("mirrorStalls");
/** Under the ACL's own key: those that a mirror added, and may remove. */
export const mirroredAclTable = table<{ readonly mirror: string; readonly acl: Acl }>(
  "mirroredAcls",
);
