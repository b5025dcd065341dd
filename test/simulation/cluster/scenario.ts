// What a seed means: the size of the cluster, its speed, its clocks, and which faults may happen (a swarm: each seed
// enables a random subset, and a quarter of the seeds none at all).
//
// Promise: everything comes from the seed, nothing from the course of the simulation. Left to others:
// causing the faults (nemesis.ts).

import type { packetKinds } from "../../../src/consensus/wire/packet-kinds.ts";
import { Stream } from "../../world/random.ts";

const commonFaults = [
  // network
  "loss",
  "delay",
  "cut-one-way",
  "cut",
  "split",
  "isolate",
  "clog",
  "reset",
  // processes
  "crash",
  "power-cut",
  "crash-at-commit",
  "power-cut-all",
  "stop",
  "pause",
  "clock-jump",
  "clock-leap",
  // disks
  "disk-failed",
  "disk-full",
  "disk-hang",
  "disk-slow",
  "reads-held",
  "bit-flip",
  "older-folder",
  // operators
  "membership",
  "transfer",
  "tug-of-war",
  "replace-node",
] as const;
/** Aimed at single writes (interruptions.ts). Drawn from a stream of their own, so that known seeds keep the rest. */
const interruptions = ["crash-behind-write", "writes-refused"] as const;
/** Never drawn. Among other faults, and once in a thousand times by itself, the first meets a limit that docs/cluster.md tells;
 *  the second would change what known seeds mean. */
const onRequest = ["forgotten-election", "parted-logs"] as const;
/** Never drawn either, for a seed would cost more or mean something else: bits flip in logs that have one replica
 *  (lone-log.ts); states have megabytes; all records of a log are deleted. */
const extras = ["lasting-damage", "large-states", "purge"] as const;
export const faultKinds = [
  ...commonFaults,
  ...interruptions,
  "downtime",
  ...onRequest,
  ...extras,
] as const;
export type FaultKind = (typeof faultKinds)[number];

export interface Scenario {
  readonly seed: number;
  readonly nodes: number;
  readonly logs: number;
  readonly clients: number;
  readonly restMsMax: number;
  readonly loadMs: number;
  readonly delay: { readonly minMs: number; readonly maxMs: number };
  readonly diskSlowness: number;
  readonly fileRowsMax: number;
  readonly cacheBytesMax: number;
  /** How far each node's clock may be off: wall ms, rate. */
  readonly clockOffsetMsMax: number;
  readonly clockDriftMax: number;
  /** Of every topic. Nothing grows an hour old here. */
  readonly retention: { readonly retentionMs: 3_600_000; readonly retentionBytes: number | null };
  readonly faults: readonly FaultKind[];
  /** Mean time from one fault to the next, ms. */
  readonly faultEveryMs: number;
  /** "os" only for a node that is alone, as in the product; it loses power once. */
  readonly durability: "full" | "os";
  /** Packets that only the newer of two programs knows (upgrade.ts); none: all nodes run one program. */
  readonly newerPackets: readonly PacketName[];
  /** By so much every saved state is larger than its machine makes it. */
  readonly ballastBytes: number;
}

export type PacketName = keyof typeof packetKinds;

/** Groups take records without these. */
const optionalPackets: readonly PacketName[] = [
  "question",
  "page",
  "welcome",
  "statePart",
  "copyPart",
  "rangeWanted",
  "relayOrder",
];

/** They put an older copy of a folder back. */
export const needCopies: ReadonlySet<FaultKind> = new Set(["older-folder", ...onRequest]);

/** Permanent losses need a majority of others, and so does a wrong clock; a group of one or two has none. */
const needThree: ReadonlySet<FaultKind> = new Set([
  "replace-node",
  "bit-flip",
  ...needCopies,
  "clock-leap",
]);

export function scenarioOf(options: {
  readonly seed: number;
  readonly loadMs?: number;
  readonly only?: readonly FaultKind[];
  readonly restMsMax?: number;
}): Scenario {
  const { seed, only } = options;
  const draw = new Stream(seed, "scenario");
  const nodes = draw.pick([3, 3, 3, 3, 3, 3, 4, 5, 5, 2, 1]);
  const calm = draw.chance(0.25);
  const share = draw.pick([0.15, 0.3, 0.5]);
  const aimed = new Stream(seed, "interruptions");
  const drawn = [
    ...commonFaults.filter(() => draw.chance(share)),
    ...interruptions.filter(() => aimed.chance(share)),
    ...(aimed.chance(share) ? (["downtime"] as const) : []),
  ];
  const possible = (only ?? (calm ? [] : drawn)).filter(
    (kind) => nodes >= 3 || !needThree.has(kind),
  );
  const slow = draw.chance(0.2);
  const scenario: Scenario = {
    seed,
    nodes,
    logs: draw.between(1, 3),
    clients: draw.between(2, 6),
    restMsMax: draw.pick([10, 40, 40, 150]),
    loadMs: draw.pick([6_000, 8_000, 12_000]),
    delay: slow ? { minMs: 5, maxMs: 60 } : { minMs: 0.05, maxMs: draw.pick([0.5, 2, 10]) },
    diskSlowness: draw.pick([0.3, 1, 1, 5]),
    fileRowsMax: draw.pick([60, 200, 1_000]),
    cacheBytesMax: draw.pick([0, 2_000, 20_000, 200_000, 4_000_000]),
    clockOffsetMsMax: draw.pick([0, 50, 5_000]),
    clockDriftMax: draw.pick([0, 0.001, 0.05]),
    retention: { retentionMs: 3_600_000, retentionBytes: draw.pick([null, 10_000, 100_000]) },
    faults: possible,
    faultEveryMs: draw.pick([150, 400, 400, 1_000]),
    durability: nodes === 1 && only === undefined && draw.chance(0.6) ? "os" : "full",
    newerPackets:
      nodes > 1 && only === undefined && draw.chance(0.15)
        ? optionalPackets.filter(() => draw.chance(0.6))
        : [],
    ballastBytes: possible.includes("large-states") ? draw.between(500_000, 2_500_000) : 0,
  };
  const { loadMs = scenario.loadMs, restMsMax = scenario.restMsMax } = options;
  return { ...scenario, loadMs, restMsMax };
}
