// What a node says of itself: whether it is ready, and why not.

export interface BrokerStatus {
  readonly nodeId: number;
  readonly clusterId: string;
  readonly version: string;
  /** Confirmed term of the controller. */
  readonly term: number;
  readonly ready: boolean;
  /** It answers local reads, with a majority or without. */
  readonly readyForReads: boolean;
  /** It takes no records until its disk has room. */
  readonly storageFull: boolean;
  readonly region: string | null;
  /** Why the node is not ready, or null. */
  readonly reason: string | null;
  readonly topics: number;
  readonly partitions: number;
}
