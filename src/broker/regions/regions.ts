// What reading at home needs: where nodes are, which logs are cut off, and how old the replicas of this region are.

import type { Controller } from "../../cluster/controller.ts";
import type { ReplicaHost } from "../../consensus/replica.ts";
import type { Refusal } from "../../errors.ts";
import type { Journal } from "../../journal/journal.ts";
import { limits } from "../../limits.ts";
import type { Calls } from "../../transport/calls.ts";
import type { World } from "../../world.ts";
import type { Assignments } from "../assignments.ts";
import { list, nullable, number, shape, text, yes } from "../call-fields.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { PartitionLogs } from "../partition-logs.ts";
import { describedMax } from "../partition-verbs.ts";
import { CutOff } from "./cut-off.ts";
import { Marks } from "./marks.ts";
import { RegionMap } from "./region-map.ts";

const askMs = 1_000;
/** Of the oldest of these replicas; null: not known. */
const ageCall = {
  name: "age",
  question: shape({ logIds: list(text, describedMax) }),
  answer: shape({ ok: yes, ageMs: nullable(number) }),
};

export interface RegionsParts {
  readonly world: World;
  readonly nodeId: number;
  readonly host: ReplicaHost;
  readonly journal: Pick<Journal, "sync">;
  readonly calls: Calls;
  readonly controller: Controller;
  readonly assignments: Assignments;
  readonly reachable: (nodeId: number) => boolean;
}

/** Readers of replicas of this age are better served by the leaders, which can be asked. */
export function lags(logs: readonly PartitionLog[], ageMs: number): boolean {
  return ageMs > limits.followerAgeMsMax && logs.every(({ cutOff }) => cutOff === null);
}

/** An idle log has no leader after a restart, and so no marks, and its replicas may not know what is committed. */
export function seekLeader({ here, finder }: PartitionLog): void {
  if (here?.replica.role.leaderId === 0) void finder.find(askMs);
}

export class Regions {
  readonly map: RegionMap;
  readonly cutOff: CutOff;
  readonly marks: Marks;
  readonly #parts: RegionsParts;
  readonly #logs: PartitionLogs;
  /** Regions that were not reached at the last look. */
  #lostCount = 0;

  constructor(parts: RegionsParts, logs: PartitionLogs) {
    const { controller, nodeId, calls, assignments } = parts;
    this.#parts = parts;
    this.#logs = logs;
    this.map = new RegionMap(controller, nodeId);
    this.cutOff = new CutOff({ ...parts, map: this.map });
    this.marks = new Marks({ ...parts, map: this.map, onRound: () => this.#saveCommits() });
    this.marks.start();
    controller.onChange(() => this.marks.start());
    calls.serve(ageCall.name, async ({ head }) => {
      const { logIds } = ageCall.question(head, ageCall.name);
      const known = logIds.filter((logId) => assignments.of(logId).length > 0);
      const asked = known.map((logId) => logs.log(logId));
      const ageMs = await this.#ageHere(asked);
      // The asker's metadata may be ahead: the replica could be here, and empty, when its read comes.
      const hasAll = asked.filter(({ here }) => here !== null).length === logIds.length;
      return { head: { ok: true, ageMs: hasAll && ageMs < Infinity ? ageMs : null } };
    });
  }

  /** How long a replica may take to hear what its leader has committed, ms. */
  commitWaitMs({ finder }: PartitionLog): number {
    return Math.max(200, 2 * (this.#parts.host.tripMs(finder.known() ?? 0) ?? 0));
  }

  /** Its replicas lie in several regions. */
  isSpread(logId: string): boolean {
    const replicas = this.map.areSeveral ? this.#parts.assignments.withReaders(logId) : [];
    return replicas.some(({ nodeId }) => this.map.of(nodeId) !== this.map.of(replicas[0].nodeId));
  }

  /** Other nodes of this region that hold a replica and are reached. */
  neighboursOf(logId: string): readonly number[] {
    const { assignments, nodeId: own, reachable } = this.#parts;
    const nodes = assignments.withReaders(logId).map(({ nodeId }) => nodeId);
    return nodes.filter(
      (one) => one !== own && this.map.of(one) === this.map.own && reachable(one),
    );
  }

  /** Of the oldest replica that a local read of these logs uses, ms; Infinity: not known. Asks no other region. */
  async ageMs(logs: readonly PartitionLog[]): Promise<number> {
    if (this.#parts.assignments.isAlone) return 0;
    const ages = [await this.#ageHere(logs)];
    for (const [to, some] of Map.groupBy(logs, ({ neighbour }) => neighbour?.nodeId ?? null)) {
      if (to === null) continue;
      for (let at = 0; at < some.length; at += describedMax) {
        const logIds = some.slice(at, at + describedMax).map(({ logId }) => logId);
        const told = await this.#logs.peers.ask(ageCall, { logIds }, { to, timeoutMs: askMs });
        ages.push((told.ok ? told.ageMs : null) ?? Infinity);
      }
    }
    return Math.max(...ages);
  }

  /** Work that needs the controller's majority, as CutOff.guard() does it. */
  withController<T extends object>(
    work: () => Promise<T>,
    sideEffects: Refusal["sideEffects"],
  ): Promise<T | Refusal> {
    const check = () => this.cutOff.of(this.#parts.controller.replica);
    return this.cutOff.guard(work, { check, sideEffects });
  }

  /** A commit index reaches the disk with the next write, and none follows a cut. After a crash the replicas here would have less
   *  than they have shown, and their readers be sent to a leader that cannot be reached. */
  #saveCommits(): void {
    const { lostCount } = this.cutOff;
    // The journal tells of its faults itself.
    if (lostCount > this.#lostCount) this.#parts.journal.sync().catch(() => undefined);
    this.#lostCount = lostCount;
  }

  async #ageHere(logs: readonly PartitionLog[]): Promise<number> {
    await Promise.all(logs.flatMap((log) => log.open() ?? []));
    logs.forEach(seekLeader);
    return this.marks.ageMs(logs.flatMap(({ here }) => here?.replica ?? []));
  }
}
