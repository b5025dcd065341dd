// The topic __jobs as one node uses it: specs are written onto the very log that they were checked against, every node
// follows it, and the node that leads it places the tasks.
//
// Promise: two nodes that both take themselves for the leader do no harm, for placements too are written at an expected offset.

import { FoldedLog, type TextRecord } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { jobsTopic } from "../cluster/topic-names.ts";
import { Fault, granted } from "../errors.ts";
import { sleep, type World } from "../world.ts";
import type { JobName, JobSpec, NewJob } from "./job.ts";
import { jobKey, JobTable, placesRecord, specRecord } from "./job-table.ts";
import { plan, type PlannedNode } from "./placement.ts";

export const jobLimits = {
  nameCharsMax: 200,
  tasksMax: 256,
  specBytesMax: 600 * 1024,
  /** Every node has all specs in memory. */
  jobsMax: 2_000,
  allSpecsCharsMax: 64 * 1024 * 1024,
} as const;

const planMs = 1_000;
/** So that one batch holds them. */
const plannedJobsMax = 100;
const triesMax = 50;

export class JobsLog {
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #log: FoldedLog<JobTable>;
  readonly #changed: (table: JobTable) => void;
  /** When each node was first seen as it is now. */
  readonly #seen = new Map<number, { readonly isUp: boolean; readonly at: number }>();
  #toldOffset = -1;

  /** `changed` is called whenever this node has read more. */
  constructor(world: World, broker: LocalBroker, changed: (table: JobTable) => void) {
    this.#world = world;
    this.#broker = broker;
    this.#changed = changed;
    const { slabs, topics } = broker.forJobs;
    this.#log = new FoldedLog({ world, slabs, topics, broker }, jobsTopic, () => new JobTable());
  }

  /** With all that was committed before the call; borrowed until the next await. Rejects with a Fault. */
  async current(): Promise<JobTable> {
    return (await this.#fold()).state;
  }

  async put(job: NewJob, ifRevision: number | null): Promise<JobSpec> {
    checkJob(job);
    if (this.#broker.topics.named(jobsTopic) === null)
      granted(await this.#broker.forJobs.admin.internal(jobsTopic));
    const { kind, name, config, tasks, target, principal, narrowed = null, region } = job;
    const fields = { kind, name, config, tasks, target, principal, narrowed };
    let spec!: JobSpec;
    await this.#change((table, offset) => {
      const before = ifRevision === null ? undefined : specOf(table, job);
      if (before === undefined) checkRoom(table, job);
      else if (before.revision !== ifRevision)
        throw new Fault("precondition_failed", `The ${kind} ${name} was changed meanwhile`);
      const revisions = {
        revision: offset + 1,
        firstRevision: before?.firstRevision ?? offset + 1,
      };
      spec = { ...fields, ...(region !== undefined && { region }), ...revisions };
      return [specRecord(spec, spec)];
    });
    // Else the leader does it within a second.
    if (this.#leads) await this.#place().catch(() => undefined);
    return spec;
  }

  async delete(job: JobName): Promise<void> {
    await this.#change((table) => [specRecord(specOf(table, job), null), placesRecord(job, null)]);
  }

  /** Reads what comes, and places tasks while this node leads. Never rejects. */
  async follow(signal: AbortSignal): Promise<void> {
    void this.#planNowAndThen(signal);
    while (!signal.aborted) {
      try {
        const { offset } = await this.#fold();
        if (this.#leads) await this.#place();
        const positions = [{ topic: jobsTopic, partition: 0, offset, maxBytes: 1 }];
        const wait = { maxBytes: 1, minBytes: 1, maxWaitMs: 10_000, signal };
        const fetched = granted(await this.#broker.records.fetch({ positions, ...wait }));
        fetched.release();
        granted(fetched.partitions[0]);
      } catch {
        // No topic yet, or no leader. Tasks go on meanwhile: their fences keep them safe.
        await sleep(this.#world, planMs);
      }
    }
  }

  get #leads(): boolean {
    return this.#broker.cluster.leaderIdOf(jobsTopic, 0) === this.#broker.forJobs.nodeId;
  }

  async #fold() {
    const fold = await this.#log.current();
    if (fold.offset !== this.#toldOffset) {
      this.#toldOffset = fold.offset;
      this.#changed(fold.state);
    }
    return fold;
  }

  async #change(decide: (table: JobTable, offset: number) => readonly TextRecord[]): Promise<void> {
    for (let tries = 0; tries < triesMax; tries += 1) {
      const { topicId, offset, state } = await this.#fold();
      const records = this.#log.encode(decide(state, offset));
      if (records.length === 0) return;
      if (await this.#log.append({ topicId, offset }, records))
        return void (await this.#fold().catch(() => undefined));
      await sleep(this.#world, this.#world.random() * 10 * tries);
    }
    throw new Fault("overloaded", "Too many jobs are being changed at once");
  }

  async #planNowAndThen(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const nodes = this.#nodes();
      if (this.#leads && plan(this.#log.known(), nodes).size > 0)
        await this.#place().catch(() => undefined);
      await sleep(this.#world, planMs);
    }
  }

  #place(): Promise<void> {
    return this.#change((table) =>
      [...plan(table, this.#nodes())]
        .slice(0, plannedJobsMax)
        .map(([spec, places]) => placesRecord(spec, places)),
    );
  }

  #nodes(): PlannedNode[] {
    const { controller, cluster } = this.#broker;
    const now = this.#world.monotonic();
    return Array.from(controller.state.nodes.values(), (node) => {
      const { nodeId, region, draining, maintenance } = node;
      const isUp = cluster.reaches(nodeId);
      const known = this.#seen.get(nodeId);
      const seen = known?.isUp === isUp ? known : { isUp, at: now };
      this.#seen.set(nodeId, seen);
      const isLeaving = draining || maintenance !== "none";
      return { nodeId, region, isUp, sinceMs: now - seen.at, isLeaving };
    });
  }
}

/** Throws the Fault job_not_found. */
export function specOf(table: JobTable, job: JobName): JobSpec {
  const spec = table.specs.get(jobKey(job));
  if (spec !== undefined) return spec;
  throw new Fault("job_not_found", `There is no ${job.kind} ${job.name.slice(0, 200)}`);
}

function checkJob({ kind, name, tasks, config }: NewJob): void {
  const { nameCharsMax, tasksMax, specBytesMax } = jobLimits;
  const refuse = (why: string) => new Fault("invalid_request", `Cannot store the ${kind}: ${why}`);
  if (!/^\P{C}+$/u.test(name) || name.length > nameCharsMax)
    throw refuse(`its name must have 1 to ${nameCharsMax} characters, none a control character`);
  if (!Number.isInteger(tasks) || tasks < 0 || tasks > tasksMax)
    throw refuse(`it may have up to ${tasksMax} tasks, got ${tasks}`);
  const { length } = new TextEncoder().encode(JSON.stringify(config));
  if (length > specBytesMax) throw refuse(`it may have ${specBytesMax} bytes, got ${length}`);
}

function checkRoom({ specs }: JobTable, job: NewJob): void {
  const { jobsMax, allSpecsCharsMax } = jobLimits;
  if (specs.has(jobKey(job)))
    throw new Fault("job_already_exists", `The ${job.kind} ${job.name} already exists`);
  const chars = specs.values().reduce((sum, spec) => sum + JSON.stringify(spec).length, 0);
  if (specs.size < jobsMax && chars < allSpecsCharsMax) return;
  const detail = `A cluster may have ${jobsMax} jobs, of ${allSpecsCharsMax} characters together`;
  throw new Fault("policy_violation", detail);
}
