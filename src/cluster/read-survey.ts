// Each node counts what its clients read, by their region; each minute the controller's leader collects the counts.
//
// Promise: in a cluster of one region nobody asks, and nothing is counted. The counts are bounded by partitions times
// regions, whatever clients call their racks. Left to others: what follows from them (read-demand.ts).

import type { Calls } from "../transport/calls.ts";
import type { Timer, World } from "../world.ts";
import type { Controller } from "./controller.ts";
import { JsonCall } from "./json-call.ts";
import { ReadDemand, type RegionReads } from "./read-demand.ts";
import { regionOf } from "./regions.ts";

const verb = "region-reads";
const surveyMs = 60_000;
const askMs = 5_000;

export interface ReadSurveyParts {
  readonly world: World;
  readonly controller: Controller;
  readonly calls: Calls;
  readonly nodeId: number;
}

export class ReadSurvey {
  /** Since this node began to lead the controller. */
  demand = new ReadDemand();
  readonly #parts: ReadSurveyParts;
  /** By region and log id; no regions until this node is first asked. */
  #counts = new Map<string, Map<string, RegionReads>>();
  readonly #call: JsonCall<readonly RegionReads[]>;
  #timer: Timer;

  constructor(parts: ReadSurveyParts) {
    this.#parts = parts;
    this.#call = new JsonCall({ ...parts, verb, timeoutMs: askMs }, () => this.#take());
    this.#timer = parts.world.setTimer(surveyMs, () => void this.#survey());
  }

  get isCounting(): boolean {
    return this.#counts.size > 0;
  }

  /** A client has read. It stands in its `rack`, where that is a region of the cluster, else beside this node. */
  count({ logId, records, end }: Omit<RegionReads, "region">, rack = ""): void {
    const { controller, nodeId } = this.#parts;
    const own = controller.state.nodes.get(nodeId)?.region ?? null;
    const region = regionOf(this.#counts.has(regionOf(rack)!) ? rack : own) ?? "";
    const logs = this.#counts.get(region);
    logs?.set(logId, { logId, region, records: records + (logs.get(logId)?.records ?? 0), end });
  }

  close(): void {
    this.#timer.cancel();
  }

  async #survey(): Promise<void> {
    const { world, controller } = this.#parts;
    this.#timer = world.setTimer(surveyMs, () => void this.#survey());
    if (!controller.leads) this.demand = new ReadDemand();
    if (!controller.leads || this.#regions().size < 2) return;
    const answers = await Promise.all(
      [...controller.state.nodes.keys()].map((to) => this.#call.ask(to)),
    );
    // A node that does not answer has served nobody.
    this.demand.record(answers.flatMap((reads) => reads ?? []));
  }

  #take(): readonly RegionReads[] {
    const counted = [...this.#counts.values()].flatMap((logs) => [...logs.values()]);
    this.#counts = new Map([...this.#regions()].map((region) => [region, new Map()]));
    return counted;
  }

  #regions(): ReadonlySet<string> {
    const nodes = [...this.#parts.controller.state.nodes.values()];
    return new Set(nodes.flatMap(({ region }) => regionOf(region) ?? []));
  }
}
