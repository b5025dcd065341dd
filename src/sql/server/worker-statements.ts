// The statements that run in a Worker, with the rights of their caller. The other half is script.ts.
//
// A change of the catalogue takes up to three answers, and the node does its part between them:
//
//   planned --(rights)--> topics and schemas are made; prepared --(the write)--> topics are deleted; done

import { derivedConfigs } from "../../derived-placement.ts";
import { Fault } from "../../errors.ts";
import { findTopic, lacksTopic, unless } from "../../jobs/client-errors.ts";
import { ensureDerived, findTopics } from "../../jobs/derived-topics.ts";
import type { TaskContext } from "../../jobs/task.ts";
import { plural } from "../../plural.ts";
import { subjectPath } from "../../records/schema-id.ts";
import { qualify } from "../../registry/subject-names.ts";
import { registryOf } from "../../streams/runtime/registry-calls.ts";
import {
  changed,
  emptyCatalogue,
  type Catalogue,
  type CatalogueChange,
  type Settings,
} from "../catalogue.ts";
import { fail, SqlError } from "../errors.ts";
import type { ParsedStatement } from "../parser.ts";
import {
  isPlanned,
  planStatement,
  type ChangePlan,
  type PlanContext,
  type PlannedStatement,
} from "../plan.ts";
import { register, subjectOf } from "../plan/schemas.ts";
import type { Statement } from "../syntax.ts";
import { assertSchema, assertTopic } from "./assertions.ts";
import { connectorStatement } from "./connectors.ts";
import { environmentOf, newTroubleLog, type RunEnvironment } from "./environment.ts";
import type { Done, Outcome, SqlEvent } from "./events.ts";
import { printEvents } from "./print.ts";
import { pushEvents } from "./push.ts";

export interface WorkerQuestion {
  readonly statements: readonly ParsedStatement[];
  readonly entries: readonly CatalogueChange[];
  readonly sequence: number;
  readonly settings: Settings;
  readonly parameters: NonNullable<PlanContext["parameters"]>;
  readonly cursor: string | undefined;
}

export type WorkerAnswer =
  | SqlEvent
  | { readonly type: "planned"; readonly plan: ChangePlan }
  /** Unless topics are to be deleted, the write of the catalogue ends the statement: the node can say so though it stops, and has lost the Worker. */
  | { readonly type: "prepared"; readonly plan: ChangePlan; readonly done: Done }
  | ({ readonly type: "refused" } & Pick<SqlError, "code" | "message" | "position">);

/** Throws RivuletError and Fault. */
export async function* runStatements(
  question: WorkerQuestion,
  context: TaskContext,
): AsyncGenerator<WorkerAnswer> {
  try {
    const runner = new Runner(question, context, await environmentOf(context, question.settings));
    for (const parsed of question.statements) yield* runner.run(parsed);
  } catch (thrown) {
    if (!(thrown instanceof SqlError)) throw thrown;
    yield {
      type: "refused",
      code: thrown.code,
      message: thrown.message,
      position: thrown.position,
    };
  }
}

class Runner {
  readonly #question: WorkerQuestion;
  readonly #context: TaskContext;
  readonly #environment: RunEnvironment;
  #catalogue: Catalogue;
  #sequence: number;

  constructor(question: WorkerQuestion, context: TaskContext, environment: RunEnvironment) {
    this.#question = question;
    this.#context = context;
    this.#environment = environment;
    this.#catalogue = changed(emptyCatalogue, question.entries);
    this.#sequence = question.sequence;
  }

  async *run({ statement, text }: ParsedStatement): AsyncGenerator<WorkerAnswer> {
    if (isPlanned(statement)) yield* this.#planned(statement, text);
    else if (statement.kind === "print") yield* printEvents(this.#context, { statement, text });
    else yield { type: "done", text, ...(await this.#unplanned(statement)) };
  }

  async *#planned(statement: PlannedStatement, text: string): AsyncGenerator<WorkerAnswer> {
    const { client, world, signal } = this.#context;
    const environment = { ...this.#environment, ...newTroubleLog() };
    const plan = await planStatement(statement, {
      ...this.#question,
      catalogue: this.#catalogue,
      sequence: this.#sequence,
      text,
      environment,
      registry: registryOf(client, signal),
      describeTopic: (name) => this.#describeTopic(name),
    });
    switch (plan.kind) {
      case "change":
        yield* this.#change(plan, { statement, text });
        break;
      case "push":
        yield* pushEvents(this.#context, {
          plan,
          text,
          environment,
          cursor: this.#question.cursor,
        });
        break;
      case "explain":
        yield { type: "done", text, listing: { of: "plan", plan } };
        break;
      case "insert": {
        const records = await plan.records(world.now());
        const options = { createTopics: false, signal };
        const { length } = await client.atomically(records, options).catch(adviseCompaction);
        yield {
          type: "done",
          text,
          message: `Inserted ${plural(length, "row")}`,
        };
        break;
      }
      case "pull":
        throw new Error("A pull query over views is the node's to run");
    }
  }

  async *#change(
    plan: ChangePlan,
    { statement, text }: ParsedStatement,
  ): AsyncGenerator<WorkerAnswer> {
    const { client, signal } = this.#context;
    yield { type: "planned", plan };
    const placement = await this.#placementOf(plan);
    for (const { name, replicas: replicationFactor, ...topic } of plan.createTopics)
      await ensureDerived(client, name, {
        ...topic,
        configs: { ...topic.configs, ...placement },
        ...(replicationFactor && { replicationFactor }),
        signal,
      });
    for (const schema of plan.registerSchemas) await register(registryOf(client, signal), schema);
    const queryId = plan.changes.find(({ of, value }) => of === "queries" && value !== null)?.name;
    const command = {
      id: commandIdOf(statement),
      sequence: this.#sequence,
      ...(queryId && { queryId }),
    };
    const done = { type: "done", text, message: plan.message, command } as const;
    yield { type: "prepared", plan, done };
    this.#catalogue = changed(this.#catalogue, plan.changes);
    if (plan.changes.length > 0) this.#sequence += 1;
    if (plan.deleteTopics.length === 0) return;
    const sentences = [plan.message];
    for (const topic of plan.deleteTopics) sentences.push(...(await this.#deleteTopic(topic)));
    yield { ...done, message: sentences.join(". ") };
  }

  /** Of its query's results. Throws also where no topic is to be made: a new query could not make its changelog. */
  async #placementOf({ changes, createTopics }: ChangePlan) {
    const { client, signal } = this.#context;
    const query = changes.flatMap((one) => (one.of === "queries" ? (one.value ?? []) : [])).at(0);
    if (query === undefined) return {};
    if (createTopics.length === 0 && this.#catalogue.queries.has(query.id)) return {};
    const inputs = query.reads.flatMap(({ topic }) => topic?.name ?? []);
    return derivedConfigs(query.sink.name, await findTopics(client, inputs, { signal }));
  }

  /** With its subjects; resolves with a sentence for each that stays, whose schema the next topic of that name would get. */
  async #deleteTopic(topic: string): Promise<string[]> {
    const { client, signal } = this.#context;
    await client.admin.deleteTopic(topic, { signal }).catch(unless("unknown_topic_or_partition"));
    const users = new Map<string, string>();
    for await (const { name, configs } of client.admin.listTopics({ signal }))
      for (const subject of [configs["key.schema.subject"], configs["value.schema.subject"]])
        if (subject && name !== topic) users.set(qualify(subject), name);
    const sentences: string[] = [];
    for (const subject of [subjectOf(topic, "KEY"), subjectOf(topic, "VALUE")]) {
      const why = users.has(subject)
        ? `the topic ${users.get(subject)} names it`
        : await this.#deleteSubject(subject);
      if (why !== null) sentences.push(`The subject ${subject} was not deleted: ${why}`);
    }
    return sentences;
  }

  /** Resolves with why it stays; null: it is gone. */
  async #deleteSubject(subject: string): Promise<string | null> {
    const { client, signal } = this.#context;
    const ask = async (method: "GET" | "DELETE", path: string) => {
      const answer = await client.fetch(`/compat/registry${path}`, { method, signal });
      const body = (await answer.json().catch(() => null)) as Record<string, string> | null;
      const isRefused = !answer.ok && answer.status !== 404;
      return { alias: body?.alias, why: isRefused ? (body?.message ?? answer.statusText) : null };
    };
    // The registry would delete what an alias stands for, by which other topics are written.
    const { alias, why } = await ask("GET", `/config/${encodeURIComponent(subject)}`);
    if (alias) return `it is an alias of ${alias}`;
    return why ?? (await ask("DELETE", subjectPath(subject))).why;
  }

  async #unplanned(statement: Statement): Promise<Outcome> {
    const { functions } = this.#environment;
    if (statement.kind === "assertTopic") return await assertTopic(this.#context, statement);
    if (statement.kind === "assertSchema") return await assertSchema(this.#context, statement);
    if (statement.kind === "show" && statement.what === "functions")
      return { listing: { of: "functions", functions: functions.list() } };
    if (statement.kind === "describe" && statement.what === "function") {
      const { name } = functions.get(statement.name);
      return {
        listing: { of: "function", function: functions.list().find((one) => one.name === name)! },
      };
    }
    if (statement.kind === "alterSystem")
      fail(
        "unsupported",
        "A node's settings are its flags; SET changes a property for this session",
      );
    if (statement.kind === "runScript")
      fail("unsupported", "A node reads no scripts: use rivulet sql --file FILE");
    if (statement.kind === "assertValues" || statement.kind === "assertSource")
      fail("unsupported", "This ASSERT is for test scripts: rivulet sql test FILE");
    return await connectorStatement(this.#context, statement);
  }

  async #describeTopic(name: string) {
    const { client, signal } = this.#context;
    const topic = await findTopic(client, name, { signal });
    if (topic === null) return undefined;
    const { partitions, replicationFactor: replicas, configs } = topic;
    return {
      partitions,
      replicas,
      subjects: { KEY: configs["key.schema.subject"], VALUE: configs["value.schema.subject"] },
      ...("retention.ms" in configs && { retentionMs: Number(configs["retention.ms"]) }),
    };
  }
}

/** As ksqlDB names them: stream/`ORDERS`/create. */
function commandIdOf(statement: Statement): string {
  const {
    source = "type",
    name = "",
    target,
  } = statement as { source?: string; name?: string; target?: string };
  const action = /^(?:drop|alter)/.exec(statement.kind)?.[0] ?? "create";
  return target === undefined ? `${source}/\`${name}\`/${action}` : `stream/\`${target}\`/create`;
}

/** For catch(). No write of SQL makes a deleted topic anew: with the cluster's defaults, a table's rows would expire. */
export function adviseCompaction(error: unknown): never {
  if (!lacksTopic(error)) throw error;
  const detail = `${error.problem?.detail}. Give it its former partitions, and a table's also cleanup.policy=compact`;
  throw new Fault("unknown_topic_or_partition", detail);
}
