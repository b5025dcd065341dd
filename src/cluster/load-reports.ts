// What each node holds and leads, told to whoever asks. Nothing of it is in the metadata.
//
// Rates are measured from one question to the next, and smoothed; the controller's leader asks every ten seconds
// (rebalancer.ts). Only writes count as load, because any replica can serve reads. Cost of a report: a sort of the node's replicas.

import type { ReplicaHost } from "../consensus/replica.ts";
import type { Journal } from "../journal/journal.ts";
import type { Calls } from "../transport/calls.ts";
import type { World } from "../world.ts";
import { controllerLogId, type Controller } from "./controller.ts";
import { JsonCall } from "./json-call.ts";
import type { Leaderships } from "./leaderships.ts";

/** An entry counts like so many bytes, on top of its own: many small writes cost more than one large. */
const entryBytes = 4_096;
const listedMax = 100;
const sampleMsMin = 5_000;
const newSampleWeight = 0.3;

/** Partitions by descending amount. */
export type Ranking = readonly (readonly [logId: string, amount: number])[];

export interface LoadReport {
  readonly nodeId: number;
  /** Of its replicas. Unlike the size of its files, this falls as soon as one has left. */
  readonly bytes: number;
  /** Its files and the volume's free space. */
  readonly capacityBytes: number;
  /** Of the partitions that it leads: bytes a second, with entryBytes for each entry. */
  readonly load: number;
  /** Of its process, for whatever purpose; 100 is one core. Left out: not measured yet, or by an older program. */
  readonly cpuPercent?: number;
  /** As Leaderships.transferable() counts them. */
  readonly transferable: number;
  /** By load: 100 at most. */
  readonly busiest: Ranking;
  /** By bytes: 100, or a tenth of all if that is more. */
  readonly largest: Ranking;
}

export interface LoadReportsParts {
  readonly world: World;
  readonly controller: Controller;
  readonly host: ReplicaHost;
  readonly journal: Journal;
  readonly calls: Calls;
  readonly leaderships: Leaderships;
  readonly nodeId: number;
}

interface Sample {
  readonly index: number;
  readonly bytes: number;
  /** null: it is the first sample. */
  readonly load: number | null;
}

export class LoadReports {
  readonly #parts: LoadReportsParts;
  readonly #call: JsonCall<LoadReport>;
  /** By log id, of the partitions led here. */
  #samples = new Map<string, Sample>();
  #sampledAt = -Infinity;
  #cpu: { readonly usedMs: number; readonly percent?: number } | null = null;

  constructor(parts: LoadReportsParts) {
    this.#parts = parts;
    this.#call = new JsonCall({ ...parts, verb: "load-report", timeoutMs: 3_000 }, () =>
      this.#report(),
    );
  }

  /** null: the node does not answer. */
  of(nodeId: number): Promise<LoadReport | null> {
    return this.#call.ask(nodeId);
  }

  /** Of the members that answer. */
  async all(): Promise<readonly LoadReport[]> {
    const members = [...this.#parts.controller.state.nodes.keys()];
    return (await Promise.all(members.map((nodeId) => this.of(nodeId)))).filter(
      (one) => one !== null,
    );
  }

  #report(): LoadReport {
    const { journal, leaderships, nodeId } = this.#parts;
    const sizes = [...journal.replicas()]
      .filter(({ logId }) => logId !== controllerLogId)
      .map(({ logId, replica }) => [logId, journal.liveBytes(replica)] as const);
    this.#sample(new Map(sizes));
    const loads = [...this.#samples].map(
      ([logId, { load }]) => [logId, Math.round(load ?? 0)] as const,
    );
    const space = journal.metrics();
    const percent = this.#cpu?.percent;
    return {
      nodeId,
      ...(percent !== undefined && { cpuPercent: Math.round(percent) }),
      bytes: sumOf(sizes),
      capacityBytes: Math.min(space["used_bytes"] + space["free_bytes"], Number.MAX_SAFE_INTEGER),
      load: sumOf(loads),
      transferable: leaderships.transferable(),
      busiest: topOf(loads, listedMax),
      largest: topOf(sizes, Math.max(listedMax, sizes.length / 10)),
    };
  }

  #sample(sizes: ReadonlyMap<string, number>): void {
    const { world, host } = this.#parts;
    const [before, ms] = [this.#samples, world.monotonic() - this.#sampledAt];
    if (ms < sampleMsMin) return;
    this.#sampledAt = world.monotonic();
    this.#sampleCpu(ms);
    this.#samples = new Map();
    for (const { logId, commitIndex: index } of host.led()) {
      const [bytes, last] = [sizes.get(logId), before.get(logId)];
      if (bytes === undefined) continue;
      this.#samples.set(logId, {
        index,
        bytes,
        load: last === undefined ? null : loadSince(last, { index, bytes }, ms),
      });
    }
  }

  #sampleCpu(elapsedMs: number): void {
    const [last, usedMs] = [this.#cpu, this.#parts.world.cpuMs?.()];
    if (usedMs === undefined) return;
    const percent = last && smoothed((100 * (usedMs - last.usedMs)) / elapsedMs, last.percent);
    this.#cpu = { usedMs, ...(percent !== null && { percent }) };
  }
}

function loadSince(
  last: Sample,
  { index, bytes }: Omit<Sample, "load">,
  ms: number,
): number | null {
  // Retention or compaction hides what was written.
  if (bytes < last.bytes) return last.load;
  const load = ((bytes - last.bytes + (index - last.index) * entryBytes) * 1_000) / ms;
  return smoothed(load, last.load ?? load);
}

const smoothed = (sample: number, before = sample): number =>
  newSampleWeight * sample + (1 - newSampleWeight) * before;

const sumOf = (amounts: Ranking): number => amounts.reduce((sum, [, amount]) => sum + amount, 0);

const topOf = (amounts: Ranking, count: number): Ranking =>
  amounts
    .filter(([, amount]) => amount > 0)
    .sort((a, b) => b[1] - a[1])
    .slice(0, count);
