// Consumer groups as a node tells of them (GET /v1/groups).

/** How far a group is behind. */
export interface GroupLag {
  readonly name: string;
  readonly state: string;
  readonly members: number;
  readonly topics: readonly {
    readonly topic: string;
    readonly lag: number;
    readonly lagMs: number | null;
  }[];
  /** Records that wait. */
  readonly lag: number;
  /** How long the first of them has waited; null: it cannot be told now. */
  readonly lagMs: number | null;
}

export interface GroupView extends Omit<GroupLag, "members" | "topics"> {
  readonly members: readonly {
    readonly id: string;
    readonly client: string;
    readonly host: string;
    readonly region: string | null;
    readonly partitions: readonly {
      readonly topic: string;
      readonly partitions: readonly number[];
    }[];
    readonly lag: number;
    readonly lastHeardMs: number;
  }[];
  readonly partitions: readonly {
    readonly topic: string;
    readonly partition: number;
    /** Next offset wanted; null: nothing is committed. */
    readonly offset: number | null;
    readonly logStartOffset: number;
    readonly highWatermark: number;
    readonly lag: number;
    readonly lagMs: number | null;
    /** Who reads it; null: nobody. */
    readonly memberId: string | null;
  }[];
  /** Why and when it rebalanced last. */
  readonly rebalance: { readonly reason: string; readonly time: number } | null;
}

export interface LagHistory {
  readonly stepMs: number;
  readonly partitions: readonly { readonly topic: string; readonly partition: number }[];
  /** Oldest first; the last is now. Times that are not known are left out. */
  readonly samples: readonly {
    /** ms since the epoch. */
    readonly at: number;
    readonly lag: number;
    readonly lagMs: number | null;
    /** Both in the order of `partitions`. */
    readonly committed: readonly (number | null)[];
    readonly highWatermarks: readonly number[];
  }[];
}
