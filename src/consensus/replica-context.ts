// What all replicas of a node share: given to each by the host, owned by the host.

import type { RawNode } from "../../raft/index.ts";
import type { Journal } from "../journal/journal.ts";
import type { Levels } from "../levels.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { World } from "../world.ts";
import type { AppendQuota } from "./append-quota.ts";
import type { CatchUp } from "./catch-up.ts";
import type { Payload } from "./payload.ts";
import type { Recollection } from "./recollection.ts";
import type { DamagedReplica } from "./replica.ts";
import type { MessageSender } from "./wire/message-sender.ts";
import type { SnapshotSchedule } from "./snapshot-schedule.ts";
import type { AgreedClock } from "./liveness/agreed-clock.ts";
import type { LivenessListener, NodeLiveness } from "./liveness/node-liveness.ts";
import type { LearnerWaits } from "./learner-entries.ts";
import type { Mending } from "./mending.ts";
import type { Relays } from "./relays.ts";

/** What the host calls of a replica that has told it so. */
export interface Scheduled {
  /** True: once more in the next turn. */
  turn(): boolean;
  /** 100 ms passed. False: time does not concern the replica any more. `scope`: see tickScope(). */
  tick(scope: "all" | "urgent"): boolean;
}

export interface ReplicaContext {
  readonly world: World;
  /** For the time of entries. */
  readonly clock: AgreedClock;
  readonly journal: Journal;
  readonly levels: Levels;
  readonly quota: AppendQuota;
  readonly schedule: SnapshotSchedule;
  readonly sender: MessageSender;
  readonly catchUp: CatchUp;
  readonly mending: Mending;
  readonly learnerWaits: LearnerWaits;
  /** See HostOptions. */
  readonly onLostCommand?: ((index: number) => void) | undefined;
  readonly onReadFailed?: ((logId: string, detail: string) => void) | undefined;
  readonly relays: Relays;
  readonly nodeId: number;
  /** What is known of the other nodes; null: this node is alone. */
  readonly liveness: NodeLiveness<LivenessListener> | null;
  /** Batches that leaders on other nodes sent: handed to the journal and not durable yet. */
  readonly received: { bytes: number };
  readonly counters: typeof nothingCounted;
  readonly onCore: (logId: string, incarnation: number, core: RawNode<Payload>) => void;
  /** What was found at the start, and may be less than there was; null: this node is alone. */
  readonly recollection: Recollection | null;
  readonly damaged: (found: DamagedReplica) => void;
  /** The replica has work for the host's next turn. */
  readonly changed: (replica: Scheduled) => void;
  /** The replica runs and has peers: time may concern it (tick() tells). */
  readonly ticking: (replica: Scheduled) => void;
}

/** What each part of one replica is told. */
export interface ReplicaParts {
  readonly context: ReplicaContext;
  readonly number: LocalReplicaId;
  readonly logId: string;
  readonly raftId: number;
}

export const nothingCounted = {
  turns: 0,
  /** Packets that could not be read. */
  packetsRefused: 0,
  /** Messages for replicas that are not here. */
  unknownReplicas: 0,
  elections: 0,
  leadershipsLost: 0,
  messagesIgnored: 0,
  snapshotsSaved: 0,
  snapshotsFailed: 0,
  snapshotsSent: 0,
  snapshotsUnderWay: 0,
  snapshotsInstalled: 0,
};
