// Runs a caller's statements at a node, one after the other, until one fails.
//
//   here                                             in a Worker, with the caller's rights (worker-statements.ts)
//   parse; SET; SHOW; pull queries over views
//   rights, then the write of the catalogue   <----  plans, makes topics and schemas
//                                                    INSERT VALUES, push queries, PRINT, ASSERT, connectors
//
// Promise: no expression, schema or plugin of a stranger is evaluated on this thread. A change is written onto the very
// catalogue that it was planned against, or planned again. Statements in a row that need a Worker share one.

import type { SqlRequest, SqlSettings } from "../../../edge/contract/sql-lines.ts";
import type { Broker } from "../../broker/broker.ts";
import { catchUpWith } from "../../broker/late-metadata.ts";
import { Fault, granted } from "../../errors.ts";
import type { Jobs } from "../../jobs/job.ts";
import { topicOfView } from "../../views/table.ts";
import type { Views } from "../../views/views.ts";
import { within, type World } from "../../world.ts";
import type { CatalogueChange, Settings, Source } from "../catalogue.ts";
import { fail, SqlError } from "../errors.ts";
import { parseStatements, type ParsedStatement } from "../parser.ts";
import type { ChangePlan, PullPlan } from "../plan.ts";
import { bind } from "../plan/bind.ts";
import { canTerminate, termination } from "../plan/terminate.ts";
import { planPull } from "../plan/transient.ts";
import { printName } from "../printer.ts";
import type { Statement } from "../syntax.ts";
import type { Done, Listing, SqlEvent } from "./events.ts";
import { excerptFor } from "./excerpt.ts";
import { describeSource, listSources, listTopics, queriesOf, type Lister } from "./listings.ts";
import { pullEvents } from "./pull-events.ts";
import { awaitStart, checkViewName, removeLeftovers } from "./queries.ts";
import { demandToChange, demandToName, namesIn, showsQuery, typeNamesIn } from "./rights.ts";
import type { Rights } from "./rights.ts";
import { checkedSettings, hasEffect, propertiesOf, settingsAfter } from "./settings.ts";
import { aclNameOf, StoredCatalogue, type Owner } from "./stored-catalogue.ts";
import type { WorkerAnswer, WorkerQuestion } from "./worker-statements.ts";

export interface ScriptParts {
  readonly broker: Broker;
  readonly jobs: Jobs;
  readonly views: () => Promise<Views>;
  readonly world: World;
  readonly owner: Owner;
  readonly rights: Rights;
  /** Rejects with a Fault unless current keys let the caller in; `rights` are current then. */
  readonly confirmCaller: () => Promise<void>;
  /** Resolves when other requests have had their turn. */
  readonly step: () => Promise<void>;
  /** Waits until the caller's quota lets it read, or rejects with a Fault. A Worker meets that at the door. */
  readonly throttleRead: () => Promise<void>;
  /** Hears of each statement that has changed the catalogue. */
  readonly onChanged: () => void;
  /** The caller has gone. */
  readonly signal: AbortSignal;
}

/** Parsing this much holds the thread for about 20 ms, or 100 ms if each character is a token. */
export const scriptCharsMax = 64 * 1024;
/** What parameters and types may add to a pull query: they are put in on this thread. */
const boundCharsMax = 128 * 1024;
/** After parsing more than this, other requests get a turn. */
const longChars = 8 * 1024;
const conflictsMax = 20;
/** Then the trouble is the cluster's, and each further sink would wait out its time. */
const failuresMax = 3;
const turnWaitMsMax = 20_000;
const lastTurns = new WeakMap<Jobs, Promise<void>>();
const sourceKinds = { streams: "stream", tables: "table", views: "view" } as const;

type Kinds = readonly Statement["kind"][];
const steeringKinds: Kinds = ["terminate", "pause", "resume"];
const sessionKinds: Kinds = ["set", "unset", "define", "undefine"];
const readingKinds: Kinds = ["select", "print", "show", "describe", "explain", "explainQuery"];
const assertKinds: Kinds = ["assertTopic", "assertSchema", "assertValues", "assertSource"];
const connectorKinds: Kinds = ["createConnector", "dropConnector"];
const repeatableKinds = [...sessionKinds, ...readingKinds, ...assertKinds, ...connectorKinds];
const everydayKinds: Kinds = [...sessionKinds, ...readingKinds, ...assertKinds, "insertValues"];
/** Of the catalogue they need only the sources and types that they name. */
const narrowKinds: Kinds = [...assertKinds, ...connectorKinds, "insertValues", "select", "print"];

export class Script {
  readonly statements: readonly ParsedStatement[];
  readonly #parts: ScriptParts;
  readonly #request: SqlRequest;
  #settings: SqlSettings;
  #stored!: StoredCatalogue;
  #at = 0;
  /** The last statement that has written to the catalogue. */
  #writtenAt = -1;
  #conflicts = 0;

  /** Throws SqlError. A door that makes statements by itself gives them as `statements`. */
  constructor(parts: ScriptParts, request: SqlRequest, statements?: readonly ParsedStatement[]) {
    const { length } = request.sql;
    if (length > scriptCharsMax)
      fail(
        "limit_exceeded",
        `A request may have ${scriptCharsMax} characters of SQL, got ${length}`,
      );
    this.#parts = parts;
    this.#request = request;
    this.#settings = checkedSettings(request);
    this.statements = statements ?? parseStatements(request.sql, this.#settings.variables);
    if (this.statements.length === 0) fail("syntax", "The request has no statement");
    if (request.cursor !== undefined && this.statements.length > 1)
      fail("invalid_statement", "A cursor goes with its push query alone");
  }

  /** The text of the statement that runs, or has failed. */
  get current(): string {
    return this.statements.at(this.#at)?.text ?? "";
  }

  /** Whether any statement writes records, or changes the catalogue. Connectors go by name, so none is made twice. */
  get isChanging(): boolean {
    return this.statements.some(({ statement }) => !repeatableKinds.includes(statement.kind));
  }

  get isOver(): boolean {
    return this.#at === this.statements.length;
  }

  /** The statement that runs, or else the last, makes a change. Its "done" is true also after the signal: a query's may be early. */
  get isAtChange(): boolean {
    const { kind } = this.statements.at(this.isOver ? -1 : this.#at)!.statement;
    return !repeatableKinds.includes(kind) || connectorKinds.includes(kind);
  }

  /** Call it once, with the settings that no caller can make. Throws SqlError or Fault; what was done before stays done. */
  async *run(doorSettings: Settings = {}): AsyncGenerator<SqlEvent> {
    try {
      yield* this.#runAll(doorSettings);
    } catch (thrown) {
      const isFault = thrown instanceof Fault && thrown !== this.#parts.signal.reason;
      throw isFault ? this.#ofStatement(thrown) : thrown;
    }
  }

  /** What was refused may have done nothing though its statement has: a DROP has dropped its source, a lost Worker may have written. */
  #ofStatement(cause: Fault): Fault {
    const { code, message, retryAfterMs, members } = cause;
    const inDoubt = (detail: string): Fault =>
      new Fault(code, detail, { cause, sideEffects: "unknown", retryAfterMs, members });
    if (this.#writtenAt === this.#at)
      return inDoubt(`The statement has taken effect, but was not finished. ${message}`);
    if (this.isAtChange && (code === "task_unavailable" || code === "unknown_server_error"))
      return inDoubt(`${message}. Look whether the statement was done before you run it again`);
    return cause;
  }

  async *#runAll(doorSettings: Settings): AsyncGenerator<SqlEvent> {
    const { jobs, rights, step, signal } = this.#parts;
    if (this.statements.some(({ statement }) => !everydayKinds.includes(statement.kind)))
      await this.#parts.confirmCaller();
    while (this.#at < this.statements.length && !signal.aborted) {
      if (this.#at > 0 || this.#request.sql.length > longChars) await step();
      const { statement, text } = this.statements[this.#at];
      using turn = this.#conflicts > 0 && needsWorker(statement) ? await turnAt(this.#parts) : null;
      this.#stored = await StoredCatalogue.read(jobs);
      await this.#finishEarlierDrop(statement);
      demandToName(rights, statement, this.#stored.catalogue);
      const settings = { ...this.#settings.properties, ...doorSettings };
      const viewQuery = this.#viewQueryOf(statement);
      if (viewQuery === null && needsWorker(statement)) {
        yield* this.#inWorker(settings, turn);
        continue;
      }
      if (viewQuery !== null) {
        const { types } = this.#stored.catalogue;
        const parameters = this.#request.params ?? [];
        const query = bind(viewQuery.query, { parameters, types, charsMax: boundCharsMax });
        yield* pullEvents(this.#parts, {
          ...viewQuery,
          query,
          text,
          settings,
          stored: this.#stored,
        });
      } else {
        const done = await this.#here(statement);
        if (done === null) continue;
        yield { type: "done", text, ...done };
      }
      this.#at += 1;
    }
  }

  /** Without its parameters. null: it is no pull query over views. */
  #viewQueryOf(statement: Statement): PullPlan | null {
    return statement.kind === "select" ? planPull(statement.query, this.#stored.catalogue) : null;
  }

  /** null: it must be tried again. */
  async #here(statement: Statement): Promise<Omit<Done, "type" | "text"> | null> {
    const lister = { ...this.#parts, stored: this.#stored };
    switch (statement.kind) {
      case "show":
        return { listing: await this.#show(statement, lister) };
      case "describe":
        return { listing: await describeSource(lister, statement) };
      case "terminate":
      case "pause":
      case "resume":
        return await this.#steer(statement);
      default: {
        this.#settings = settingsAfter(statement, this.#settings);
        const isIdle = statement.kind === "set" && !hasEffect(statement.name);
        return {
          message: isIdle ? "That property has no effect here" : "Done, for this session",
          settings: this.#settings,
        };
      }
    }
  }

  async #show({ what, extended }: Statement & { kind: "show" }, lister: Lister): Promise<Listing> {
    if (what === "properties") return { of: what, values: propertiesOf(this.#settings) };
    if (what === "variables") return { of: what, values: this.#settings.variables };
    if (what === "queries")
      return { of: what, extended, queries: await queriesOf(lister, () => true) };
    if (what === "topics" || what === "all topics") return listTopics(lister, what);
    if (what !== "types")
      return await listSources(lister, { kind: sourceKinds[what as "streams"], extended });
    const types = [...this.#stored.catalogue.types].map(([name, type]) => ({ name, type }));
    return {
      of: what,
      types: types.filter(({ name }) => lister.rights.may("describe", aclNameOf(name))),
    };
  }

  async #steer({ kind, id }: Statement & { kind: "terminate" | "pause" | "resume" }) {
    const { rights } = this.#parts;
    const stored = this.#stored;
    const all = stored.queries.filter(
      ({ config }) => showsQuery(rights, config) && (kind !== "terminate" || canTerminate(config)),
    );
    const specs = id === undefined ? all : [stored.query(id)];
    for (const { config } of specs) rights.demand("alter", aclNameOf(config.sink.name));
    const target = kind === "pause" ? "paused" : "running";
    const put = specs.map((spec) => ({ ...spec, target }) as const);
    const isWritten =
      kind === "terminate"
        ? await this.#commit(specs.flatMap(({ config }) => termination(config, stored.catalogue)))
        : this.#took(put.length > 0 ? await stored.write({ put, remove: [] }) : stored);
    const ids = specs.map(({ config }) => config.id).join(", ") || "no query";
    const message = `${{ terminate: "Terminated", pause: "Paused", resume: "Resumed" }[kind]} ${ids}`;
    return isWritten
      ? { message, command: { id: `${kind}/${id ?? "ALL"}/execute`, sequence: stored.sequence } }
      : null;
  }

  async *#inWorker(settings: Settings, turn: Disposable | null): AsyncGenerator<SqlEvent> {
    const { jobs, owner, rights, signal } = this.#parts;
    const { catalogue, sequence } = this.#stored;
    const { statements, entries } = excerptFor(this.statements.slice(this.#at), catalogue);
    const isLasting = statements.some(({ statement }) => lasts(statement));
    const question: WorkerQuestion = {
      statements,
      entries,
      sequence,
      cursor: this.#request.cursor,
      settings,
      parameters: this.#request.params ?? [],
    };
    let newest = this.#stored;
    // The Worker goes on only when its next answer is asked for.
    for await (const answer of jobs.transient<WorkerAnswer>(
      { ...owner, kind: "sql", isLasting },
      question,
      signal,
    )) {
      if (answer.type === "refused")
        throw new SqlError(answer.code, answer.message, answer.position);
      let done: Done | undefined;
      if (answer.type === "planned") await this.#allow(answer.plan);
      else if (answer.type === "prepared") {
        const resumed = this.#resumedBy(answer.plan);
        if (!(await this.#commit(answer.plan.changes))) return;
        turn?.[Symbol.dispose]();
        const spared = await this.#sparedTopicsOf(answer.plan);
        const notes = spared + resumed + (await this.#startsOf(answer.plan));
        done = { ...answer.done, message: `${answer.done.message}${notes}` };
        if (spared !== "") {
          // Asked for its next answer, this Worker would delete them.
          yield done;
          this.#at += 1;
          return;
        }
        if (answer.plan.deleteTopics.length > 0) continue;
      } else if (answer.type === "done") done = answer;
      else yield answer;
      if (done === undefined) continue;
      yield done;
      const { kind } = this.statements[this.#at].statement;
      const next = this.statements.at(++this.#at)?.statement;
      if (next === undefined || signal.aborted) return;
      // An ASSERT or a push query may have waited for minutes. Rows in a row need not each cost a trip to the leader.
      if (kind !== "insertValues") newest = await StoredCatalogue.read(jobs);
      if (!this.#stored.agreesWith(newest, neededBy(next))) return;
      await this.#finishEarlierDrop(next);
      demandToName(rights, next, this.#stored.catalogue);
      if (!needsWorker(next) || this.#viewQueryOf(next) !== null) return;
    }
  }

  /** A source that is there leaves the catalogue first: what cannot be deleted must not keep its query running. */
  async #finishEarlierDrop(statement: Statement): Promise<void> {
    if (statement.kind !== "dropSource" || this.#stored.catalogue.sources.has(statement.name))
      return;
    if (this.#parts.rights.may("alter", aclNameOf(statement.name)))
      await removeLeftovers(this.#parts, statement.name);
  }

  async #allow({ changes }: ChangePlan): Promise<void> {
    demandToChange(this.#parts.rights, changes, this.#stored.catalogue);
    for (const { of, name, value } of changes)
      if (of === "sources" && value?.view !== undefined) await checkViewName(this.#parts, name);
  }

  /** False: the catalogue is no longer the one that the changes were planned against. */
  async #commit(changes: readonly CatalogueChange[]): Promise<boolean> {
    const { owner } = this.#parts;
    const before = this.#stored;
    for (const { of, value } of changes)
      if (of === "queries" && value !== null) await removeLeftovers(this.#parts, value.sink.name);
    if (!this.#took(changes.length > 0 ? await before.change(changes, owner) : before))
      return false;
    // A second TERMINATE ALL would find no query, so one that fails must not leave the others' rows to be served.
    const failures = new Map<string, unknown>();
    for (const { of, name, value } of changes) {
      if (value !== null || of === "types") continue;
      const sink = of === "queries" ? before.query(name).config.sink : { name };
      if (failures.has(sink.name) || failures.size === failuresMax) continue;
      await this.#removeLeftoversOf(sink).catch((thrown) => failures.set(sink.name, thrown));
    }
    if (failures.size > 0) throw [...failures.values()][0];
    return true;
  }

  async #removeLeftoversOf({ name, view }: Pick<Source, "name" | "view">): Promise<void> {
    // The query may have made its topics through another node a moment ago.
    if (view !== undefined)
      granted(await catchUpWith(this.#parts.broker, [{ topic: topicOfView(name) }]));
    await removeLeftovers(this.#parts, name);
  }

  #took(written: StoredCatalogue | null): boolean {
    if (written !== null && written !== this.#stored) {
      this.#writtenAt = this.#at;
      this.#parts.onChanged();
    }
    if (written !== null) [this.#stored, this.#conflicts] = [written, 0];
    else if (++this.#conflicts > conflictsMax)
      throw new Fault("overloaded", "Too many statements change the catalogue at once");
    return written !== null;
  }

  /** A sentence for each topic of DELETE TOPIC that has a source again: its name was free while the leftovers went. */
  async #sparedTopicsOf({ deleteTopics }: ChangePlan): Promise<string> {
    if (deleteTopics.length === 0) return "";
    const { catalogue } = await StoredCatalogue.read(this.#parts.jobs);
    const sources = [...catalogue.sources.values()];
    const sentences = deleteTopics.map((topic) => {
      const user = sources.find((source) => source.topic?.name === topic);
      return user && `. The topic ${topic} was not deleted: ${printName(user.name)} uses it by now`;
    });
    return sentences.join("");
  }

  /** Before the commit: a sentence for each paused query that it replaces. */
  #resumedBy({ changes }: ChangePlan): string {
    const put = changes.filter(({ of, value }) => of === "queries" && value !== null);
    return this.#stored.queries
      .filter(
        ({ config, target }) => target === "paused" && put.some(({ name }) => name === config.id),
      )
      .map(({ config }) => `. ${config.id} was paused, and is resumed`)
      .join("");
  }

  /** A sentence for each new query that does not run. */
  async #startsOf({ changes }: ChangePlan): Promise<string> {
    const { jobs, signal } = this.#parts;
    let notes = "";
    for (const { of, name, value } of changes) {
      if (of !== "queries" || value === null) continue;
      const why = await awaitStart(jobs, this.#stored.query(name), signal);
      if (why !== null) notes += `. ${name} has not started yet, and is tried again: ${why}`;
    }
    return notes;
  }
}

/** A node plans again one by one. Side by side only one wins each round: twelve statements took 78 Workers. */
async function turnAt({ jobs, world }: ScriptParts): Promise<Disposable> {
  const [before, turn] = [lastTurns.get(jobs), Promise.withResolvers<void>()];
  lastTurns.set(jobs, turn.promise);
  if (before !== undefined) await within(world, turnWaitMsMax, before);
  return { [Symbol.dispose]: turn.resolve };
}

/** undefined: all of the catalogue. A new Worker for each change of the rest would make a script ten times as slow. */
const neededBy = (statement: Statement) =>
  narrowKinds.includes(statement.kind)
    ? { sources: namesIn(statement), types: typeNamesIn(statement) }
    : undefined;

const lasts = (statement: Statement): boolean =>
  statement.kind === "print" || (statement.kind === "select" && statement.query.emit !== undefined);

function needsWorker(statement: Statement): boolean {
  if (statement.kind === "show") return /functions|connector/.test(statement.what);
  if (statement.kind === "describe") return statement.what !== "source";
  return !steeringKinds.includes(statement.kind) && !sessionKinds.includes(statement.kind);
}
