// The connectors of a cluster as one caller manages them: the rules behind Connect's REST API and /v1/connectors.
//
// Promise: nothing is stored that was not checked; a hidden value is never returned. Every method throws Fault. Left to
// others: who may (the door), and all that needs a connector's code (runtime/connector-job.ts).

import { isDeepStrictEqual } from "node:util";
import type { Caller } from "../authorize.ts";
import { Fault, granted } from "../errors.ts";
import { fenceIdOf } from "../jobs/fence.ts";
import { firstOf, type Jobs, type JobSpec, type NewJob, type Target } from "../jobs/job.ts";
import { jobLimits } from "../jobs/jobs-log.ts";
import { isSealed } from "../sealed-secrets.ts";
import type { RawConfig } from "./config.ts";
import { mask, type Checked, type ConnectorOffset, type ConnectorSpec } from "./connector-spec.ts";
import type { Questions } from "./connector-spec.ts";

export type StoredConnector = JobSpec<ConnectorSpec>;
type Holder = Pick<NewJob, "principal" | "narrowed"> & { readonly host?: string };

export interface AdminParts {
  readonly jobs: Jobs;
  /** Whether its coordinator has it now. */
  readonly isRaised: (fenceId: string) => Promise<boolean>;
  readonly caller: Pick<Caller, "principal" | "narrowed" | "host">;
  /** The caller has left, or has waited too long. */
  readonly signal: AbortSignal;
  /** The node can be reached from beyond its machine. */
  readonly isExposed: boolean;
}

const kind = "connector";
const deadLetters = "errors.deadletterqueue.topic.name";
const triesMax = 5;
/** Settings that say whom a connector calls, and how it knows that it is that one. And the separator of headers: whether one
 *  spoils a stored header tells its letters, one by one. */
const placeName =
  /^(connector\.class|header\.separator)$|(^|[._-])(ur[il]s?|host(name)?s?|port|servers?|address|endpoint|ssl\w*|tls|connection\.string)($|[._-])/i;

export class ConnectorAdmin {
  readonly #parts: AdminParts;
  readonly #jobs: Jobs;

  constructor(parts: AdminParts) {
    this.#parts = parts;
    this.#jobs = parts.jobs;
  }

  async list(): Promise<readonly StoredConnector[]> {
    return granted(await this.#jobs.list<ConnectorSpec>(kind)).specs;
  }

  /** What `tell` says of each. One that is deleted meanwhile is left out. */
  async map<T>(tell: (connector: StoredConnector) => Promise<T>): Promise<T[]> {
    const settled = await Promise.allSettled((await this.list()).map(tell));
    return settled.flatMap((told) => {
      if ("value" in told) return [told.value];
      if (told.reason instanceof Fault && told.reason.code === "job_not_found") return [];
      throw told.reason;
    });
  }

  async get(name: string): Promise<StoredConnector> {
    const found = await this.find(name);
    if (found !== null) return found;
    throw new Fault("job_not_found", `Connector ${name.slice(0, 200)} not found`);
  }

  async find(name: string): Promise<StoredConnector | null> {
    const found = await this.#jobs.get<ConnectorSpec>({ kind, name });
    return !found.ok && found.code === "job_not_found" ? null : granted(found).spec;
  }

  /** Creates, or replaces `before`. From then on the tasks have the caller's rights. */
  async save(
    settings: RawConfig,
    { before, target }: { readonly before: StoredConnector | null; readonly target?: Target },
  ): Promise<StoredConnector> {
    const { spec, tasks, unsealed } = valid(await this.check(settings, before));
    if (unsealed.length > 0 && this.#parts.isExposed) throw unsealable(unsealed);
    if (before !== null && before.config.type !== spec.type)
      throw new Fault("invalid_config", `A ${before.config.type} cannot become a ${spec.type}`);
    const { principal, narrowed } = this.#parts.caller;
    const was = before && [
      before.principal,
      before.narrowed ?? null,
      before.tasks,
      before.config.settings,
    ];
    if (isDeepStrictEqual(was, [principal, narrowed ?? null, tasks, spec.settings])) return before!;
    const keepsDeadLetters = before?.config.settings[deadLetters] === spec.settings[deadLetters];
    const region = settings["tasks.region"]?.trim();
    const job = {
      kind,
      name: settings["name"],
      config: { ...spec, retryEnds: keepsDeadLetters ? before?.config.retryEnds : undefined },
      target: target ?? before?.target ?? "running",
      tasks,
      principal,
      narrowed,
      ...(region && { region }),
    } as const;
    return granted(await this.#jobs.put(job, { ifRevision: before?.revision ?? null })).spec;
  }

  /** Masks stand for the values that `before` has. */
  check(settings: RawConfig, before: StoredConnector | null): Promise<Checked> {
    return this.ask("check", { settings: unmasked(settings, before) });
  }

  async preview(given: object) {
    const named = { name: "preview", ...settingsIn(given) };
    const { spec } = valid(await this.check(named, await this.find(named.name)));
    return await this.ask("preview", { settings: spec.settings });
  }

  async delete(name: string): Promise<void> {
    granted(await this.#jobs.delete(await this.get(name)));
  }

  setTarget(name: string, target: Target): Promise<void> {
    return this.#change(name, async (now) => (now.target === target ? null : { ...now, target }));
  }

  /** The dead letters that there are now, but for those that were tried again before. */
  retry(name: string): Promise<void> {
    return this.#change(name, async (now) => {
      const retryEnds = await this.ask("deadLetterEnds", storedOf(now), now);
      return { ...now, config: { ...now.config, retryEnds } };
    });
  }

  async tasksOf(connector: StoredConnector) {
    return granted(await this.#jobs.status(connector)).tasks;
  }

  async restart({ name }: StoredConnector, task: number): Promise<void> {
    granted(await this.#jobs.restart({ kind, name, task }));
  }

  /** Of all tasks whose nodes answer, oldest first. */
  async logs({ name, tasks }: StoredConnector) {
    const each = Array.from({ length: tasks }, async (_, task) => {
      const told = await this.#jobs.logs({ kind, name, task });
      return told.ok ? told.lines.map((line) => ({ ...line, task })) : [];
    });
    return (await Promise.all(each)).flat().toSorted((a, b) => a.time - b.time);
  }

  /** That its tasks have used on their present nodes. */
  async topicsOf(connector: StoredConnector): Promise<string[]> {
    const tasks = await this.tasksOf(connector);
    const all = tasks.flatMap(({ report }) => (report["topics"] as string[] | undefined) ?? []);
    return [...new Set(all)].toSorted();
  }

  /** Tasks that do not run begin anew with them anyway. */
  async forgetTopics({ name, tasks }: StoredConnector): Promise<void> {
    const each = Array.from({ length: tasks }, (_, task) =>
      firstOf(this.#jobs.ask({ kind, name, task }, null, this.#parts.signal)),
    );
    await Promise.allSettled(each);
  }

  offsetsOf(connector: StoredConnector) {
    return this.ask("offsets", storedOf(connector), connector);
  }

  /** null forgets all. */
  async alterOffsets(connector: StoredConnector, offsets: readonly ConnectorOffset[] | null) {
    if (connector.target !== "stopped") {
      const detail = `Connectors must be in the STOPPED state before their offsets can be modified: PUT /connectors/${connector.name}/stop`;
      throw new Fault("invalid_request", detail);
    }
    const tasks = await this.#tasksToFence(connector);
    await this.ask("alterOffsets", { ...storedOf(connector), tasks, offsets }, connector);
  }

  /** A task of an earlier configuration, or of a deleted namesake, may commit as long as a coordinator has its fence. One that
   *  raises it only now will not use it (jobs/fence.ts). A source counts its former tasks itself. */
  async #tasksToFence({ name, config, tasks }: StoredConnector): Promise<number> {
    if (config.type === "source") return tasks;
    const raised = Array.from({ length: jobLimits.tasksMax }, (_, task) =>
      this.#parts.isRaised(fenceIdOf({ kind, name, task })),
    );
    return Math.max(tasks, 1 + (await Promise.all(raised)).lastIndexOf(true));
  }

  /** In a Worker of its own, with the rights of `as`. */
  async ask<Verb extends keyof Questions>(
    verb: Verb,
    of: Parameters<Questions[Verb]>[0],
    { principal, narrowed = null, host }: Holder = this.#parts.caller,
  ): Promise<Awaited<ReturnType<Questions[Verb]>>> {
    const asked = this.#jobs.transient(
      { kind, principal, narrowed, ...(host !== undefined && { host }) },
      { verb, of },
      this.#parts.signal,
    );
    for await (const answer of asked) return answer as never;
    throw new Fault("request_timed_out", "The connector's code has not answered in time");
  }

  async #change(name: string, next: (now: StoredConnector) => Promise<NewJob | null>) {
    for (let tries = 1; ; tries += 1) {
      const now = await this.get(name);
      const job = await next(now);
      const put = job && (await this.#jobs.put(job, { ifRevision: now.revision }));
      if (put === null || put.ok) return;
      if (put.code !== "precondition_failed" || tries === triesMax) granted(put);
    }
  }
}

/** As a caller may see them. */
export function shown({ settings, hidden }: ConnectorSpec): RawConfig {
  return { ...settings, ...Object.fromEntries(hidden.map((name) => [name, mask])) };
}

/** Texts by name, from a JSON object whose numbers and booleans count as texts. null is left out. */
export function settingsIn(given: unknown): RawConfig {
  if (typeof given !== "object" || given === null || Array.isArray(given))
    throw new Fault("invalid_request", "A connector's configuration must be a JSON object");
  const entries = Object.entries(given).filter(([, value]) => value !== null);
  const nested = entries.find(([, value]) => typeof value === "object");
  if (nested !== undefined)
    throw new Fault("invalid_request", `The setting ${nested[0].slice(0, 200)} must be a text`);
  return Object.fromEntries(entries.map(([name, value]) => [name, String(value)]));
}

/** A stored password goes only where it went before, and a sealed one is never taken from a caller: else whoever may
 *  change a connector could have any password sent to a server of their own. */
function unmasked(settings: RawConfig, before: StoredConnector | null): RawConfig {
  const sealed = Object.keys(settings).find((name) => isSealed(settings[name]));
  if (sealed !== undefined)
    throw new Fault("invalid_config", `${sealed} must be given as it is, not sealed`);
  const masked = Object.keys(settings).filter((name) => settings[name] === mask);
  const unknown = masked.find((name) => before?.config.hidden.includes(name) !== true);
  if (unknown !== undefined)
    throw new Fault("invalid_config", `${unknown} is ${mask}, and no value is stored for it`);
  if (masked.length === 0) return settings;
  const stored = before!.config.settings;
  const whole = { ...settings, ...Object.fromEntries(masked.map((name) => [name, stored[name]])) };
  const moved = Object.keys({ ...stored, ...whole }).find(
    (name) => placeName.test(name) && whole[name] !== stored[name],
  );
  if (moved === undefined) return whole;
  const detail = `${moved} has changed, so ${masked.join(", ")} must be given anew: ${mask} holds for the same server and use alone`;
  throw new Fault("invalid_config", detail);
}

function valid(checked: Checked): Checked {
  const errors = Object.values(checked.errors).flat();
  if (errors.length === 0) return checked;
  const head = `Connector configuration is invalid and contains the following ${errors.length} error(s):`;
  throw new Fault("invalid_config", [head, ...errors].join("\n"));
}

function unsealable(names: readonly string[]): Fault {
  const detail = `Cannot store ${names.join(", ")} in plain text. Write \${env:RIVULET_SECRET_NAME} or \${file:PATH:KEY}, or give every node the same seal.key in its --secrets folder`;
  return new Fault("invalid_config", detail);
}

const storedOf = ({ name, config, tasks }: StoredConnector) => ({ name, spec: config, tasks });
