// Answering from at least what a caller has seen or written before, whichever node it asked then.
//
//   the replica here has it, or gets it within a trip  ->  the read goes on as it was asked for
//   none in this region, or one that lags              ->  linearizable: a majority's word, once the leader has it
//   the leader has less, however long it is waited for ->  session_ahead_of_log: what was acknowledged is gone
//
// Promise: only partitions that are read are waited for, and no longer than waitMs beyond what the leader takes to answer.
// Left to others: the read itself, which brings the offsets along (`seen`), for a replica may go back meanwhile;
// what a session looks like (edge/contract/session.ts).

import type { Controller } from "../cluster/controller.ts";
import { metadataBarrier } from "../cluster/refresh-metadata.ts";
import { refuse, type Done, type Refusal } from "../errors.ts";
import { sharedRun } from "../shared-run.ts";
import type { World } from "../world.ts";
import type { ReadConsistency, SeenOffset } from "./broker.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { Regions } from "./regions/regions.ts";
import type { Topics } from "./topics.ts";

/** How long records are waited for that the leader has not committed, ms: those of an append with acks=1 may be on their way. */
const waitMs = 3_000;
/** Between the first two questions to the leader, ms; then twice as long each. */
const pauseMs = 50;

type Reads = ReadConsistency | undefined;

/** A log of which this node has not got what somebody has seen. */
interface Behind {
  readonly log: PartitionLog;
  readonly place: { readonly name: string; readonly partition: number };
  readonly offset: number;
}

interface SessionsParts {
  readonly world: World;
  readonly topics: Topics;
  readonly controller: Controller;
  readonly regions: Regions;
}

export class Sessions {
  readonly #world: World;
  readonly #topics: Topics;
  readonly #controller: Controller;
  readonly #regions: Regions;
  readonly #askController = sharedRun(() =>
    this.#regions.withController(() => metadataBarrier(this.#controller, waitMs), "none"),
  );

  constructor({ world, topics, controller, regions }: SessionsParts) {
    this.#regions = regions;
    this.#world = world;
    this.#topics = topics;
    this.#controller = controller;
  }

  /** Once it resolves with ok, all of the metadata that was committed before the call is known here. However many ask,
   *  one question is under way, and one follows for all who came meanwhile. */
  catchUp(): Promise<Done> {
    return this.#controller.alone ? Promise.resolve({ ok: true }) : this.#askController();
  }

  /** As a replica's age (regions/marks.ts). */
  metadataAgeMs(): number {
    const { alone, isBeingReplaced } = this.#controller;
    if (isBeingReplaced) return Infinity;
    return alone ? 0 : this.#regions.marks.metadataAgeMs();
  }

  /** How a read must be done to see everything below the offsets: as it was asked for, or linearizable. The value itself
   *  when the replicas here have it all. */
  reach(
    name: string,
    seen: readonly SeenOffset[],
    asked: Reads,
  ): Reads | Refusal | Promise<Reads | Refusal> {
    const topic = this.#topics.byName(name);
    const behind = seen.flatMap(({ partition, offset }) => {
      const log = topic?.log(partition) ?? null;
      return log === null || log.has(offset) ? [] : [{ log, place: { name, partition }, offset }];
    });
    return behind.length === 0 ? asked : this.#reachAll(behind, asked);
  }

  async #reachAll(behind: readonly Behind[], asked: Reads): Promise<Reads | Refusal> {
    const found = await Promise.all(behind.map((one) => this.#find(one)));
    const refusal = found.find((one) => typeof one === "object");
    if (refusal !== undefined) return refusal;
    return found.includes("leader") ? "linearizable" : asked;
  }

  async #find({ log, place, offset }: Behind): Promise<"here" | "leader" | Refusal> {
    const refusal = await log.open();
    if (refusal !== null) return refusal;
    if (log.isAtHome && (await log.reaches(offset, this.#regions.commitWaitMs(log)))) return "here";
    const until = this.#world.monotonic() + waitMs;
    for (let pause = pauseMs; ; pause *= 2) {
      const bounds = await log.currentBounds({ consistency: "linearizable" });
      if ("ok" in bounds) return bounds;
      if (bounds.highWatermark >= offset) return "leader";
      if (this.#world.monotonic() >= until) return lost(place, offset, bounds.highWatermark);
      await log.reaches(offset, pause);
    }
  }
}

function lost({ name, partition }: Behind["place"], offset: number, found: number): Refusal {
  const detail = `Cannot read ${name}-${partition} as the session wants: it saw the log up to ${offset}, which ends at ${found} now; records that were acknowledged are gone (acks=1, a node restored from an older copy, or a recovery that accepted the loss). Go on without the session`;
  const members = { partition, highWatermark: found };
  return refuse("session_ahead_of_log", detail, { members });
}
