// What every handler of one door shares: the broker, memory, clock, counters. Made once by createDoor().

import type { Broker, TopicView } from "../../src/broker/broker.ts";
import type { SlabPool } from "../../src/bytes/slab.ts";
import type { DurableStreams } from "../../src/durable-streams/durable-streams.ts";
import { Fault } from "../../src/errors.ts";
import type { RecordCodecs } from "../../src/registry/record-codecs.ts";
import type { S2 } from "../../src/s2/s2.ts";
import type { Security } from "../../src/security/security.ts";
import type { World } from "../../src/world.ts";
import type { Precedence } from "../http/precedence.ts";
import type { TimeSlices } from "../../src/time-slices.ts";
import type { TurnBudget } from "../../src/turn-budget.ts";
import type { Instances } from "./compat/kafka-rest/instances.ts";
import type { Encoders } from "./content-encoding.ts";
import type { ResponseHeaders } from "./response-headers.ts";
import type { Deadlines } from "./deadlines.ts";
import type { DoorTls } from "./joining.ts";
import type { DoorMetrics } from "./metrics.ts";
import type { Route } from "./route.ts";
import type { GroupCommits } from "./group-commits.ts";
import type { LargeReads } from "./large-reads.ts";
import type { LiveFeeds } from "./live-feed.ts";
import type { LiveStats } from "./live-stats.ts";
import type { Steps } from "./steps.ts";
import type { Turns } from "./turns.ts";
import type { TurnsByTarget } from "./turns-by-target.ts";
import type { Crowd } from "../../src/sockets/crowd.ts";
import type { UnderWay } from "../../src/sockets/under-way.ts";
import type { Views } from "../../src/views/views.ts";
import type { Jobs } from "../../src/jobs/job.ts";
import type { Address } from "../../src/address.ts";
import type { Push } from "../../src/push/push.ts";
import type { Diagnostics } from "../../src/monitoring/diagnostics.ts";
import type { Monitor } from "../../src/monitoring/monitor.ts";
import type { Tracer } from "../../src/monitoring/tracer.ts";
import type { AnswerBackup } from "../../src/backup/answers.ts";
import type { Mirrors } from "../../src/mirror/mirrors.ts";

/** One line for the log of the node; the door formats nothing. */
export interface DoorLogLine {
  readonly level: "debug" | "warn" | "error";
  readonly message: string;
  readonly requestId: string;
  /** As the caller sent it, or null. */
  readonly traceparent: string | null;
  readonly method: string;
  readonly path: string;
  readonly status: number;
  /** What was thrown, or undefined. */
  readonly cause?: unknown;
}

export interface DoorOptions {
  /** Names beside those that nobody else can have, in lower case and without port, for which the node answers. */
  readonly hosts: readonly string[];
  /** Origins that may call from a web page, exactly as browsers send them; "*": any, for public topics. */
  readonly corsOrigins: readonly string[];
  /** Left out: no port of the node has TLS. */
  readonly tls?: DoorTls | undefined;
  /** "host:port" of its peer port; left out: it has none. */
  readonly peer?: string | undefined;
  /** Where Kafka's clients are sent; the host may stand for every interface. Left out or null: it has no such port. */
  readonly kafka?: () => Pick<Address, "host" | "port"> | null;
  /** Loaded at the first call. Left out: the door stands without a node. */
  readonly mirrors?: () => Promise<Mirrors>;
  readonly backups?: AnswerBackup;
  /** Loaded at the first call. Left out: the door stands without a node. */
  readonly jobs?: () => Promise<Jobs>;
  /** Likewise. */
  readonly views?: () => Promise<Views>;
  /** Likewise. */
  readonly durableStreams?: () => Promise<DurableStreams>;
  /** Likewise. */
  readonly push?: () => Promise<Push>;
  /** Likewise. */
  readonly monitor?: () => Promise<Monitor>;
  /** Left out: no spans are made. */
  readonly tracer?: Tracer | undefined;
  /** Left out: whoever started the node keeps neither its options nor its log. */
  readonly diagnostics?: (() => Promise<Diagnostics>) | undefined;
  /** Of Upstash's API and the REST Proxy's; loaded at the first call. Left out: the door stands without a node. */
  readonly instances?: () => Promise<Instances>;
  /** The node's, as they were given, under Kafka's names. */
  readonly settings?: Readonly<Record<string, string>> | undefined;
  /** Loaded at the first call. Left out: the door stands without a node. */
  readonly s2?: () => Promise<S2>;
  /** --allow-deploy: callers may send code for the nodes to run. */
  readonly allowDeploy?: boolean;
  /** --secrets: the folder that may have seal.key. */
  readonly secrets?: string | null | undefined;
  /** Its port is bound beyond loopback. */
  readonly isExposed?: boolean;
  /** How long an append may take before the answer is request_timed_out, ms. */
  readonly requestTimeoutMs: number;
  /** Left out: auth is off. */
  readonly security?: Security;
  /** Called for each answer of status 500 or above; null: nobody listens. */
  readonly log: ((line: DoorLogLine) => void) | null;
  /** `log` is called for all other answers too, at the level debug. */
  readonly logsAll: boolean;
}

export interface Services {
  readonly broker: Broker;
  readonly security: Security;
  readonly slabs: SlabPool;
  readonly world: World;
  readonly options: DoorOptions;
  readonly metrics: DoorMetrics;
  readonly deadlines: Deadlines;
  readonly heads: ResponseHeaders;
  /** Requests until their handlers have ended. Strangers cannot take the room of connections that have logged in. */
  readonly underWay: Readonly<Record<"users" | "strangers", UnderWay>>;
  /** For large bodies. */
  readonly turns: Turns;
  readonly heavyTurns: TurnsByTarget;
  /** For large pages, until they are on their way to their reader. */
  readonly pageTurns: Turns;
  readonly largeReads: LargeReads;
  /** Of pages too short for a turn of their own: one write can wake a thousand long polls. */
  readonly pageBudget: TurnBudget;
  readonly encoders: Encoders;
  readonly codecs: RecordCodecs;
  /** For all requests but those for records, whose work is counted. */
  readonly slices: TimeSlices;
  /** What long lists are made from while they are read (listing.ts). */
  readonly listings: Crowd;
  readonly steps: Steps;
  readonly precedence: Precedence;
  /** Long polls and tails. One that makes room answers with what there is; a tail's reader comes back. */
  readonly waiters: Crowd;
  readonly groupCommits: GroupCommits;
  readonly feeds: LiveFeeds;
  readonly liveStats: LiveStats;
  /** The routing table, for the door's own description. */
  readonly routes: readonly Route[];
  /** Starts anew for each request without keys, so that they spread over the partitions. */
  nextKeylessPartition(view: TopicView): number;
  nextRequestId(): string;
  /** The door is closing: waits end, tails say `end`. */
  readonly closing: AbortSignal;
}

/** Throws the Fault not_found where the door stands without a node. */
export function nodePart<Name extends keyof DoorOptions>({ options }: Services, name: Name) {
  const part = options[name];
  if (part === undefined) throw new Fault("not_found", `A door without a node has no ${name}`);
  return part as Required<DoorOptions>[Name];
}
