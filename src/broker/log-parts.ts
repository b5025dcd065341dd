// What the logs of a node share: partition-logs.ts gives it to each partition-log.ts.

import type { PartitionBounds } from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import type { World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import type { ForwardBudget, LineClock } from "./ordered-appends.ts";
import type { PeerCalls } from "./peer-calls.ts";
import type { Regions } from "./regions/regions.ts";
import type { SecondVoter } from "./second-voter.ts";
import type { Shutdown } from "./shutdown.ts";

export interface LogParts {
  readonly world: World;
  readonly clock: LineClock;
  readonly nodeId: number;
  readonly shutdown: Shutdown;
  readonly assignments: Assignments;
  readonly peers: PeerCalls;
  readonly reachable: (nodeId: number) => boolean;
  /** This node's journal writes nothing. Left out: it does. */
  readonly hasStorageFailed?: () => boolean;
  readonly budget: ForwardBudget;
  /** Left out: it is switched off. */
  readonly secondVoter?: SecondVoter;
  /** Left out: there is one. */
  readonly regions?: Regions;
  /** The replica here, opened or created if one belongs here; null: none does. Rejects as opening does. */
  readonly host: (logId: string) => Partition | null | Promise<Partition | null>;
  /** What the journal says of a replica that is not open; null: it holds none. */
  readonly peek: (logId: string) => { readonly bounds: PartitionBounds } | null;
}
