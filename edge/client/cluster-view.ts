// The cluster as a node tells of it (GET /v1/cluster).

export interface ClusterView {
  readonly clusterId: string;
  /** The node that answered. */
  readonly nodeId: number;
  readonly nodes: readonly {
    readonly nodeId: number;
    readonly version: string;
    /** "up": the node that answered hears it. */
    readonly state: "up" | "down";
    /** Set by `rivulet cluster drain`; "restart": only its leaderships move. */
    readonly maintenance: "none" | "restart" | "drain";
    /** Its removal has begun. Older nodes do not tell. */
    readonly removing?: boolean;
    readonly http: string | null;
    readonly kafka: string | null;
    readonly region: string | null;
    /** There and back from the node that answered; null: not measured. */
    readonly tripMs: number | null;
    /** Partitions of which it has a replica, and that it leads. */
    readonly replicas: number;
    readonly leads: number;
  }[];
  readonly controller: { readonly leader: number | null; readonly term: number };
  /** Of all topics. */
  readonly partitions: number;
}
