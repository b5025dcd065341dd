// SQL without a broker: the real planner, operators and formats over topics and a registry that lie in memory.
//
// Promise: when a call has resolved, every query has dealt with every record, one at a time and in the order in which
// they were written. By default each gives its results at once, as ksqlDB does with its cache off.
// Unlike a node it has one partition a topic, does not order records by their times, and keeps stream time by Kafka's rule.

import { Buffer, isUtf8 } from "node:buffer";
import type { Payload } from "../dataflow/change.ts";
import type { InputRecord, OutputRecord, Registry, ViewRow } from "../dataflow/ports.ts";
import { MemoryStore } from "../dataflow/store/memory.ts";
import { Topology, type TopologyOptions } from "../dataflow/topology.ts";
import { changed, emptyCatalogue, type Catalogue, type PersistentQuery } from "./catalogue.ts";
import { fail } from "./errors.ts";
import { MemoryRegistry } from "./memory-registry.ts";
import { parseStatements } from "./parser.ts";
import {
  isPlanned,
  planStatement,
  type ChangePlan,
  type Plan,
  type PlanContext,
  type TopicFacts,
} from "./plan.ts";
import { change } from "./plan/change.ts";
import { register } from "./plan/schemas.ts";
import { canTerminate, termination } from "./plan/terminate.ts";
import {
  persistentGraph,
  pushedRow,
  transientGraph,
  type Environment,
  type PushedRow,
  type Runnable,
} from "./run.ts";
import type { Statement } from "./syntax.ts";

export interface SandboxOptions extends Pick<TopologyOptions, "changes"> {
  readonly environment?: Environment;
  readonly settings?: Readonly<Record<string, unknown>>;
  /** What a topic that nobody has made is taken to be. Default: it does not exist. */
  readonly anyTopic?: TopicFacts;
}

interface Running {
  readonly topology: Topology;
  readonly store: MemoryStore;
  /** Into the log. */
  position: number;
  /** Up to `end`, where the log ended when it began, it reads only the topics that it begins at their earliest. */
  readonly skipped: { readonly end: number; readonly from: Runnable["from"] };
  /** Of a push query, which writes no topic. */
  readonly pushed?: PushedRow[];
}

/** Of all topics together: a query may feed itself. */
const recordsMax = 1_000_000;

export class Sandbox {
  catalogue: Catalogue = emptyCatalogue;
  readonly settings: Record<string, unknown>;
  readonly topics = new Map<string, TopicFacts>();
  readonly schemas = new MemoryRegistry();
  /** The rows of each view, by its name and their ids. */
  readonly views = new Map<string, Map<string, ViewRow>>();
  readonly registry: Registry = (path, body) => this.schemas.call(path, body);
  readonly #options: SandboxOptions;
  /** The records of all topics, as they were written. */
  #log: (InputRecord | undefined)[] = [];
  readonly #ends = new Map<string, number>();
  readonly #queries = new Map<string, Running>();
  #sequence = 0;

  constructor(options: SandboxOptions = {}) {
    this.#options = options;
    this.settings = { ...options.settings };
  }

  /** Carries out a script; gives the plans. Throws SqlError, also for a row that cannot be written. */
  async run(text: string, parameters: PlanContext["parameters"] = []): Promise<Plan[]> {
    const plans: (Plan | undefined)[] = [];
    for (const { statement } of parseStatements(text))
      plans.push(await this.execute(statement, parameters));
    return plans.filter((plan) => plan !== undefined);
  }

  /** A SELECT and an EXPLAIN are only planned. */
  async execute(
    statement: Statement,
    parameters: PlanContext["parameters"] = [],
  ): Promise<Plan | undefined> {
    if (!isPlanned(statement)) {
      if (statement.kind === "terminate") await this.#terminate(statement.id);
      else this.#set(statement);
      return undefined;
    }
    const plan = await planStatement(statement, {
      catalogue: this.catalogue,
      settings: { ...this.settings },
      parameters,
      sequence: this.#sequence,
      environment: this.#options.environment ?? {},
      registry: this.registry,
      describeTopic: async (name) =>
        this.topics.get(name) ??
        (statement.kind === "createSource" ? this.#assumed(name, statement) : undefined),
    });
    // What is stored is JSON, so that is all that may be needed.
    if (plan.kind === "change") await this.#change(JSON.parse(JSON.stringify(plan)) as ChangePlan);
    if (plan.kind === "insert") await this.write(await plan.records(0));
    return plan;
  }

  #assumed(name: string, { properties }: { properties: object }): TopicFacts | undefined {
    const { anyTopic } = this.#options;
    if (anyTopic === undefined || "PARTITIONS" in properties) return undefined;
    this.topics.set(name, anyTopic);
    return anyTopic;
  }

  #terminate(id: string | undefined): Promise<void> {
    const { queries } = this.catalogue;
    const ending =
      id === undefined
        ? [...queries.values()].filter(canTerminate)
        : [queries.get(id) ?? fail("unknown_source", `No query has the id ${id}`)];
    const changes = ending.flatMap((query) => termination(query, this.catalogue));
    return this.#change(change("", { changes }));
  }

  #set(statement: Statement): void {
    if (statement.kind === "set") this.settings[statement.name] = statement.value;
    else if (statement.kind === "unset") delete this.settings[statement.name];
    else if (statement.kind !== "define" && statement.kind !== "undefine")
      fail("unsupported", "This statement needs a server");
  }

  async #change(plan: ChangePlan): Promise<void> {
    for (const { name, partitions, replicas } of plan.createTopics)
      this.topics.set(name, { partitions, replicas: replicas ?? 1 });
    for (const schema of plan.registerSchemas) await register(this.registry, schema);
    for (const name of plan.deleteTopics) {
      this.topics.delete(name);
      this.#log = this.#log.map((record) => (record?.topic === name ? undefined : record));
    }
    this.catalogue = changed(this.catalogue, plan.changes);
    for (const { of, name, value } of plan.changes) {
      if (of === "sources" && value?.view === undefined) this.views.delete(name);
      if (of !== "queries") continue;
      if (value === null) this.#queries.delete(name);
      else await this.#startPersistent(value);
    }
    await this.write([]);
  }

  /** One that is replaced goes on with its state, from where it was. */
  async #startPersistent(query: PersistentQuery): Promise<void> {
    const old = this.#queries.get(query.id);
    if (old === undefined) this.#sequence++;
    const runnable = persistentGraph(query, this.#options.environment);
    for (const sink of runnable.graph.sinks) await sink.prepare?.(this.registry);
    this.#queries.set(query.id, this.#started(runnable, old));
  }

  #started({ graph, from }: Runnable, old: Running | undefined): Running {
    const store = old?.store ?? new MemoryStore();
    const topology = new Topology(graph, store, {
      changes: this.#options.changes ?? "every",
      time: "highest",
    });
    return {
      topology,
      store,
      position: old?.position ?? 0,
      skipped: old?.skipped ?? { end: this.#log.length, from },
    };
  }

  /** Starts a push query. Its rows come into the array for as long as the sandbox lives. */
  async push(
    text: string,
    parameters: PlanContext["parameters"] = [],
  ): Promise<readonly PushedRow[]> {
    const [plan] = await this.run(text, parameters);
    if (plan?.kind !== "push") fail("invalid_statement", "Wanted a SELECT with EMIT CHANGES");
    const pushed: PushedRow[] = [];
    const running = this.#started(transientGraph(plan.query, this.#options.environment), undefined);
    this.#queries.set(`push ${this.#sequence++}`, { ...running, pushed });
    await this.write([]);
    return pushed;
  }

  /** With "net" changes, the records of one call are one epoch. */
  async write(records: readonly OutputRecord[]): Promise<void> {
    for (const record of records) this.#append(record);
    for (let isBehind = true; isBehind;) {
      isBehind = false;
      for (const running of this.#queries.values())
        while (running.position < this.#log.length) {
          isBehind = true;
          await this.#epoch(running);
        }
    }
  }

  read(topic: string): InputRecord[] {
    return this.#log.filter((record): record is InputRecord => record?.topic === topic);
  }

  #append({ topic, timestamp, key, value, headers = [] }: OutputRecord): void {
    if (this.#log.length >= recordsMax)
      fail("limit_exceeded", `Without a server, topics may hold ${recordsMax} records`);
    const offset = this.#ends.get(topic) ?? 0;
    this.#ends.set(topic, offset + 1);
    this.#log.push({
      topic,
      partition: 0,
      offset,
      timestamp,
      key: asRead(key),
      value: asRead(value),
      headers,
    });
  }

  async #epoch(running: Running): Promise<void> {
    const { topology, position, skipped, pushed } = running;
    const { topics, graph } = topology;
    running.position = this.#log.length;
    const records = this.#log
      .slice(position)
      .filter(
        (record, at): record is InputRecord =>
          record !== undefined &&
          topics.includes(record.topic) &&
          (position + at >= skipped.end || skipped.from(record.topic) === "earliest"),
      );
    for (const source of graph.sources)
      await source.prepare?.(
        records.filter(({ topic }) => topic === source.topic),
        this.registry,
      );
    for (const record of records) topology.process(record);
    const { outputs, views } = topology.endEpoch();
    for (const output of outputs)
      if (pushed === undefined) this.#append(output);
      else pushed.push(pushedRow(output));
    for (const { view, id, row } of views) {
      const rows = this.views.get(view) ?? new Map<string, ViewRow>();
      this.views.set(view, rows);
      if (row === undefined) rows.delete(id);
      else rows.set(id, row);
    }
  }
}

/** As a node hands it over: what is UTF-8 comes as text, whatever its format. */
const asRead = (payload: Payload): Payload =>
  payload instanceof Uint8Array && isUtf8(payload) ? Buffer.from(payload).toString() : payload;
