// The topic __jobs as one node uses it: specs are written onto the very log that they were checked against, every node
// follows it, and the node that leads it places the tasks.
//
// Promise: two nodes that both take themselves for the leader do no harm, for placements too are written at an expected offset.

import { FoldedLog, type Decide, type Fold, type TextRecord } from "../broker/folded-log.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { jobsTopic } from "../cluster/topic-names.ts";
import { Fault } from "../errors.ts";
import { shareLeft } from "../fair-share.ts";
import { sleep, type World } from "../world.ts";
import type { JobName, JobsChange, JobSpec, MeantJob, NewJob, Specs, TaskName } from "./job.ts";
import { versionOf } from "./job.ts";
import type { JobKind } from "./kinds.ts";
import { jobKey, JobTable, placesRecord, specRecord } from "./job-table.ts";
import { plan, type PlannedNode } from "./placement.ts";
import { stateRulesOf } from "./state-rules.ts";

export const jobLimits = {
  nameCharsMax: 200,
  tasksMax: 256,
  specBytesMax: 600 * 1024,
  /** Every node has all specs in memory. */
  jobsMax: 2_000,
  allSpecsCharsMax: 64 * 1024 * 1024,
} as const;

/** A task of a job that was removed, and the node where it may still run. */
export interface RemovedTask {
  readonly task: TaskName & MeantJob;
  readonly nodeId: number;
}

const planMs = 1_000;
/** A node that says for so long that it is unfit (node-health.ts), full or cut off from most nodes gives up its tasks. */
const unfitMsMax = 15_000;
/** So that one batch holds them. */
const plannedJobsMax = 100;

export class JobsLog {
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #log: FoldedLog<JobTable>;
  /** When each node was first seen as it is now. */
  readonly #seen = new Map<number, { readonly state: string; readonly at: number }>();

  /** `changed` is called whenever this node has read more. */
  constructor(world: World, broker: LocalBroker, changed: (table: JobTable) => void) {
    this.#world = world;
    this.#broker = broker;
    let toldOffset = -1;
    const read = ({ state, offset }: Fold<JobTable>): void => {
      if (offset === toldOffset) return;
      toldOffset = offset;
      changed(state);
    };
    this.#log = new FoldedLog({ world, broker, read }, jobsTopic, () => new JobTable());
  }

  /** With all that was committed before the call; borrowed until the next await. Rejects with a Fault. */
  current(): Promise<JobTable> {
    return this.#log.table();
  }

  async list(kind: JobKind): Promise<Specs> {
    const { state, offset } = await this.#log.current();
    return { specs: specsOf(state.specs.values(), kind), offset };
  }

  async put(job: NewJob, ifRevision: number | null): Promise<JobSpec> {
    let spec!: JobSpec;
    await this.#store([job], (table, offset) => {
      const before = ifRevision === null ? undefined : specOf(table, job);
      if (before === undefined && table.specs.has(jobKey(job)))
        throw new Fault("job_already_exists", `The ${job.kind} ${job.name} already exists`);
      if (before !== undefined && before.revision !== ifRevision)
        throw new Fault("precondition_failed", `The ${job.kind} ${job.name} was changed meanwhile`);
      spec = revised(job, { before, offset });
      checkRoom(table, [spec]);
      return [specRecord(spec, spec)];
    });
    return spec;
  }

  async change(kind: JobKind, { basis, put, remove }: JobsChange) {
    let after!: Specs;
    let removed!: RemovedTask[];
    await this.#store(put, (table, offset) => {
      const now = specsOf(table.specs.values(), kind);
      if (versionOf(now) !== versionOf(basis))
        throw new Fault("precondition_failed", `The jobs of kind ${kind} were changed meanwhile`);
      const specs = put.map((job, at) =>
        revised(job, { before: table.specs.get(jobKey(job)), offset: offset + at }),
      );
      checkRoom(table, specs);
      const names = new Set([...remove, ...put.map(({ name }) => name)]);
      const kept = now.filter(({ name }) => !names.has(name));
      after = { specs: specsOf([...kept, ...specs], kind), offset: offset + 1 };
      removed = now.flatMap((spec) => (remove.includes(spec.name) ? tasksOf(table, spec) : []));
      const removals = remove.flatMap((name) => removalOf({ kind, name }));
      return [...removals, ...specs.map((spec) => specRecord(spec, spec))];
    });
    return { after, removed };
  }

  async delete(job: JobName): Promise<RemovedTask[]> {
    let removed!: RemovedTask[];
    await this.#log.write((table) => {
      removed = tasksOf(table, specOf(table, job));
      return removalOf(job);
    });
    return removed;
  }

  /** Reads what comes, and places tasks while this node leads. Never rejects. */
  async follow(signal: AbortSignal): Promise<void> {
    void this.#planNowAndThen(signal);
    while (!signal.aborted) {
      try {
        const { offset } = await this.#log.current();
        if (this.#log.isLedHere) await this.#place();
        await this.#log.waitFor(offset, signal);
      } catch {
        // No topic yet, or no leader.
        await sleep(this.#world, planMs);
      }
    }
  }

  async #store(jobs: readonly NewJob[], decide: Decide<JobTable>): Promise<void> {
    jobs.forEach(checkJob);
    await this.#log.write(decide);
    // Else the leader does it within a second.
    if (this.#log.isLedHere) await this.#place().catch(() => undefined);
  }

  async #planNowAndThen(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const nodes = this.#nodes();
      if (this.#log.isLedHere && this.#plan(this.#log.known(), nodes).size > 0)
        await this.#place().catch(() => undefined);
      await sleep(this.#world, planMs);
    }
  }

  #place(): Promise<boolean> {
    return this.#log.write((table) =>
      [...this.#plan(table, this.#nodes())]
        .slice(0, plannedJobsMax)
        .map(([spec, places]) => placesRecord(spec, places)),
    );
  }

  #plan(table: JobTable, nodes: readonly PlannedNode[]) {
    return plan(table, nodes, (spec) => stateRulesOf(spec, this.#broker.controller.state));
  }

  #nodes(): PlannedNode[] {
    const { controller, cluster, internals } = this.#broker;
    const ill = internals.host.peers().filter((one) => one.live && (!one.healthy || one.isFull));
    const unfit = [...ill.map(({ nodeId }) => nodeId), ...cluster.strandedPeers()];
    const now = this.#world.monotonic();
    return Array.from(controller.state.nodes.values(), (node) => {
      const { nodeId, region, draining, maintenance } = node;
      const isUp = cluster.reaches(nodeId);
      const state = !isUp ? "down" : unfit.includes(nodeId) ? "unfit" : "up";
      const known = this.#seen.get(nodeId);
      const seen = known?.state === state ? known : { state, at: now };
      this.#seen.set(nodeId, seen);
      const isStuck = state === "unfit" && now - seen.at >= unfitMsMax;
      const isLeaving = draining || maintenance !== "none" || isStuck;
      return { nodeId, region, isUp, sinceMs: now - seen.at, isLeaving };
    });
  }
}

/** Throws the Fault job_not_found. */
export function specOf(table: JobTable, job: JobName): JobSpec {
  const spec = table.specs.get(jobKey(job));
  if (spec !== undefined) return spec;
  // An app may also run in a process of its owner's, of which the nodes keep no job.
  const kind = job.kind === "app" ? "deployed app" : job.kind;
  throw new Fault("job_not_found", `There is no ${kind} ${job.name.slice(0, 200)}`);
}

const specsOf = (all: Iterable<JobSpec>, kind: JobKind): JobSpec[] =>
  [...all].filter((spec) => spec.kind === kind).sort((a, b) => (a.name < b.name ? -1 : 1));

const tasksOf = (table: JobTable, { kind, name, firstRevision }: JobSpec): RemovedTask[] =>
  table
    .placesOf({ kind, name })
    .map(({ nodeId }, task) => ({ task: { kind, name, firstRevision, task }, nodeId }));

const removalOf = (job: JobName): TextRecord[] => [specRecord(job, null), placesRecord(job, null)];

function revised(
  job: NewJob,
  { before, offset }: { before: JobSpec | undefined; offset: number },
): JobSpec {
  const { kind, name, config, tasks, target, principal, narrowed = null, region } = job;
  const fields = { kind, name, config, tasks, target, principal, narrowed };
  const revisions = { revision: offset + 1, firstRevision: before?.firstRevision ?? offset + 1 };
  return { ...fields, ...(region !== undefined && { region }), ...revisions };
}

function checkJob({ kind, name, tasks, config }: NewJob): void {
  const { nameCharsMax, tasksMax, specBytesMax } = jobLimits;
  const refuse = (why: string) => new Fault("invalid_request", `Cannot store the ${kind}: ${why}`);
  if (!/^\P{C}+$/u.test(name) || name.length > nameCharsMax)
    throw refuse(`its name must have 1 to ${nameCharsMax} characters, none a control character`);
  if (name === "." || name === "..") throw refuse(`no URL could name it ${name}`);
  if (!Number.isInteger(tasks) || tasks < 0 || tasks > tasksMax)
    throw refuse(`it may have up to ${tasksMax} tasks, got ${tasks}`);
  const { length } = new TextEncoder().encode(JSON.stringify(config));
  if (length > specBytesMax) throw refuse(`it may have ${specBytesMax} bytes, got ${length}`);
}

/** What adds neither a job nor a character is always taken, so that a full cluster can be tidied. Jobs that add any have one principal. */
function checkRoom({ specs }: JobTable, put: readonly JobSpec[]): void {
  const { jobsMax, allSpecsCharsMax } = jobLimits;
  const replaced = put.flatMap((spec) => specs.get(jobKey(spec)) ?? []);
  const fits = (max: number, sizeOf: (some: readonly JobSpec[]) => number): boolean => {
    const growth = sizeOf(put) - sizeOf(replaced);
    if (growth <= 0) return true;
    const [all, { principal }] = [[...specs.values()], put[0]];
    const own = () => sizeOf(all.filter((spec) => spec.principal === principal));
    return growth <= shareLeft(principal, { max, taken: sizeOf(all), own });
  };
  if (fits(jobsMax, ({ length }) => length) && fits(allSpecsCharsMax, charsOf)) return;
  const detail = `A cluster may have ${jobsMax} connectors, apps and entries of SQL's catalogue, of ${allSpecsCharsMax} characters together, and a principal as much as it leaves to others`;
  throw new Fault("policy_violation", detail);
}

const charsOf = (all: readonly JobSpec[]): number =>
  all.reduce((sum, spec) => sum + charsOfSpec(spec), 0);

const specChars = new WeakMap<JobSpec, number>();

/** Made once: each change weighs all of them. */
function charsOfSpec(spec: JobSpec): number {
  if (!specChars.has(spec)) specChars.set(spec, JSON.stringify(spec.config).length);
  return specChars.get(spec)!;
}
