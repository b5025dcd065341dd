// Pull queries: any SELECT over views, from strangers.
//
//   a query without functions that reads a few hundred small rows in a few ms  ->  on the node's thread
//   all others, and those that turn out to need more                           ->  a child process, killed at its limits
//
// Promise: no text of a query reaches SQLite, which only scans (scan.ts); expressions, joins and aggregates are ours, so
// they mean what they mean in a query that runs on. Left to others: who may read a view, and keeping its epochs whole.

import { Fault, stoppingFault } from "../errors.ts";
import type { ReadRows, ViewTable } from "../views/table.ts";
import type { Timer, World } from "../world.ts";
import { valueOfCell, type Cell } from "./cells.ts";
import { compileCondition } from "./compile.ts";
import { fail } from "./errors.ts";
import { builtIn } from "./functions/catalogue.ts";
import { parseExpression, parseOrderings } from "./parser.ts";
import { answer, answerBytesMax, type Answer, type Question } from "./pull/answer.ts";
import { Child, tooSlow } from "./pull/child.ts";
import { cellCharsMaxOf, isLight } from "./pull/cost.ts";
import { Frame, jsonColumn, viewInput } from "./pull/frame.ts";
import { glanceRowsMax, Scanner, TooMuch } from "./pull/scan.ts";
import type { Query } from "./syntax.ts";
import { nodesOf } from "./walk.ts";

export interface PullsOptions {
  readonly world: Pick<World, "setTimer" | "monotonic">;
  /** Absolute paths of modules that export functions made by defineFunction(). */
  readonly plugins?: readonly string[];
  /** What one query may take. Default 256. */
  readonly memoryMbMax?: number;
}

export interface Limits {
  /** An abort ends the query, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined;
  /** With the wait for a process. Default 10,000. */
  readonly timeoutMs?: number | undefined;
  /** Who asks. Nobody gets all processes, nor all places to wait for one. */
  readonly principal?: string | undefined;
}

/** An answer whose rows are text. It counts against the node's memory until it is disposed of. */
export interface Lines extends Omit<Answer, "rows">, Disposable {
  /** Each has the JSON arrays of some rows, with line breaks between them. */
  readonly pieces: readonly string[];
}

interface Turn extends PromiseWithResolvers<Child> {
  readonly principal: string | undefined;
}

const childrenMax = { all: 3, each: 2 };
const waitingMax = { all: 400, each: 100 };
/** Of answers that their readers have not taken yet. One of a single small piece is always let in. */
const heldCharsMax = 4 * answerBytesMax;
const smallCharsMax = 256 * 1024;
const idleMs = 30_000;
const glanceMsMax = 10;

/** It starts no process before a query needs one, and keeps none that is idle for long. */
export class Pulls {
  readonly #options: PullsOptions;
  readonly #scanner = new Scanner();
  readonly #idle = new Map<Child, Timer>();
  /** With the principal that it works for. */
  readonly #busy = new Map<Child, string | undefined>();
  readonly #waiting = new Set<Turn>();
  #heldChars = 0;
  #isClosed = false;
  #between: (() => void) | null = null;

  constructor(options: PullsOptions) {
    this.#options = options;
  }

  /**
   * `query` has its parameters put in, and can read `tables` alone. An answer has at most 32 MB.
   * Throws SqlError (limit_exceeded among others) and Fault (overloaded, shutting_down, those of the storage).
   */
  run(query: Query, tables: readonly ViewTable[], limits: Limits = {}): Promise<Answer> {
    return this.#answer({ query, tables }, limits);
  }

  /** As run(), but the text is made where the query runs, within its limits. */
  async lines(
    query: Query,
    tables: readonly ViewTable[],
    { settings = {}, ...limits }: Limits & Pick<Question, "settings"> = {},
  ): Promise<Lines> {
    const { rows, ...rest } = await this.#answer(
      { query, tables, asLines: true, settings },
      limits,
    );
    const pieces = rows.map(([piece]) => piece as string);
    const chars = pieces.reduce((sum, { length }) => sum + length, 0);
    if (chars > smallCharsMax && this.#heldChars + chars > heldCharsMax)
      throw new Fault("overloaded", "Too many large answers wait for their readers at this node");
    this.#heldChars += chars;
    return { ...rest, pieces, [Symbol.dispose]: () => void (this.#heldChars -= chars) };
  }

  async #answer({ tables, ...asked }: Question, limits: Limits): Promise<Answer> {
    if (this.#isClosed) throw stoppingFault();
    limits.signal?.throwIfAborted();
    // What a reader of views hands out may hold more than can be sent.
    const plain = tables.map(({ name, path, table, columns, lacksColumns, indexes, asOf }) => ({
      name,
      path,
      table,
      columns,
      lacksColumns,
      indexes,
      asOf,
    }));
    const question = { ...asked, tables: plain };
    return this.#glance(question) ?? (await this.#inChild(question, limits));
  }

  /** Some of a view's rows. `where` and `order` are what follows WHERE and ORDER BY. Throws as run(). */
  async rows(
    table: ViewTable,
    asked: {
      readonly where?: string | undefined;
      readonly order?: string | undefined;
      readonly limit: number;
      readonly offset?: number | undefined;
    } & Limits &
      Pick<Question, "copy">,
  ): Promise<ReadRows> {
    const query: Query = {
      with: [],
      distinct: false,
      select: [{ kind: "expression", expression: jsonColumn }],
      from: { kind: "source", name: table.name, alias: table.name.toUpperCase() },
      joins: [],
      ...(asked.where !== undefined && { where: parseExpression(asked.where) }),
      groupBy: [],
      partitionBy: [],
      orderBy: asked.order === undefined ? [] : parseOrderings(asked.order),
      limit: { kind: "integer", text: String(asked.limit) },
      offset: { kind: "integer", text: String(asked.offset ?? 0) },
    };
    // An app's view has no columns before its first row.
    if (table.columns.length === 0) return { rows: [], asOf: table.asOf };
    const question = { query, tables: [table], copy: asked.copy };
    const { rows, asOf = table.asOf } = await this.#answer(question, asked);
    return { rows: rows.map(([json]) => json as string), asOf };
  }

  /** Calls `work` as soon as no process reads the file, and starts no query in one until then. It replaces work that waits. */
  betweenQueries(work: () => void): void {
    this.#between = work;
    this.#handOut();
  }

  /** Queries that run or wait throw Fault (shutting_down). Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const turn of this.#waiting) turn.reject(stoppingFault());
    for (const timer of this.#idle.values()) timer.cancel();
    for (const child of [...this.#idle.keys(), ...this.#busy.keys()]) child.kill(stoppingFault());
    this.#scanner.close();
  }

  #glance(question: Question): Answer | undefined {
    const columns = question.tables.flatMap((table) => table.columns);
    if (!isLight(question.query, columns)) return undefined;
    const { world } = this.#options;
    let [count, deadline] = [0, Infinity];
    const tick = () => {
      if (count === 0) deadline = world.monotonic() + glanceMsMax;
      if (++count > 4 * glanceRowsMax || world.monotonic() > deadline) throw new TooMuch();
    };
    try {
      return answer(question, {
        functions: builtIn,
        tick,
        scan: (scan) => this.#scanner.glance(scan),
      });
    } catch (thrown) {
      if (thrown instanceof TooMuch) return undefined;
      throw thrown;
    }
  }

  async #inChild(question: Question, limits: Limits): Promise<Answer> {
    const { signal, timeoutMs = 10_000, principal } = limits;
    const { world, memoryMbMax = 256 } = this.#options;
    const own = [...this.#waiting].filter((one) => one.principal === principal);
    if (this.#waiting.size >= waitingMax.all || own.length >= waitingMax.each)
      throw new Fault("overloaded", `${this.#waiting.size} pull queries are waiting already`);
    const turn = { ...Promise.withResolvers<Child>(), principal };
    let child: Child | undefined;
    const end = (reason: unknown) =>
      this.#waiting.delete(turn) ? turn.reject(reason) : child?.kill(reason);
    const abort = () => end(signal!.reason);
    const timer = world.setTimer(timeoutMs, () => end(tooSlow(timeoutMs)));
    signal?.addEventListener("abort", abort);
    this.#waiting.add(turn);
    this.#handOut();
    try {
      child = await turn.promise;
      signal?.throwIfAborted();
      if (this.#isClosed) throw stoppingFault();
      return await child.ask({ ...question, timeMs: timeoutMs, memoryMb: memoryMbMax });
    } finally {
      timer.cancel();
      signal?.removeEventListener("abort", abort);
      if (child !== undefined) this.#takeBack(child);
    }
  }

  /** To who has the fewest, and among those to who has waited longest. */
  #handOut(): void {
    if (this.#isClosed || (this.#between !== null && this.#busy.size > 0)) return;
    this.#between?.();
    this.#between = null;
    const heldBy = ({ principal }: Turn): number =>
      [...this.#busy.values()].filter((one) => one === principal).length;
    while (this.#waiting.size > 0 && this.#busy.size < childrenMax.all) {
      const turn = this.#waiting.values().reduce((a, b) => (heldBy(b) < heldBy(a) ? b : a));
      if (heldBy(turn) >= childrenMax.each) return;
      const child =
        this.#idle.keys().find(({ isDead }) => !isDead) ?? new Child(this.#options.plugins ?? []);
      this.#idle.get(child)?.cancel();
      this.#idle.delete(child);
      this.#busy.set(child, turn.principal);
      this.#waiting.delete(turn);
      turn.resolve(child);
    }
  }

  #takeBack(child: Child): void {
    const retire = () => (this.#idle.delete(child), child.kill(null));
    this.#busy.delete(child);
    if (!child.isDead) this.#idle.set(child, this.#options.world.setTimer(idleMs, retire));
    this.#handOut();
  }
}

/**
 * For a live tail: whether a row, given as the cells of all columns, passes a WHERE. It runs on the caller's thread, so it
 * is short and has no functions or subqueries. Throws SqlError, as the filter does at a cell that is too long for it.
 */
export function rowFilter(
  table: Pick<ViewTable, "name" | "columns">,
  where: string,
): (cells: readonly Cell[]) => boolean {
  const condition = parseExpression(where);
  const names = new Set(nodesOf(condition).map((node) => node.kind === "column" && node.name));
  const named = table.columns.filter(
    ({ name }) => names.has(name) || names.has(name.toUpperCase()),
  );
  if (!isLight(condition, named))
    fail(
      "unsupported",
      "The condition of a tail must be short and without functions: a push query takes any",
    );
  const frame = new Frame(undefined);
  frame.add(viewInput(table as ViewTable, table.name.toUpperCase()));
  const passes = compileCondition(condition, {
    slotOf: (node) => (node.kind === "column" ? frame.slotOf(node) : undefined),
  });
  const reads = [...frame.inputs[0].slots].map(([at, slot]) => ({
    at,
    slot,
    value: valueOfCell(table.columns[at]),
  }));
  const charsMax = cellCharsMaxOf(condition);
  return (cells) => {
    for (const { at, slot, value } of reads) {
      const cell = cells[at] ?? null;
      if (typeof cell === "string" && cell.length > charsMax)
        fail(
          "limit_exceeded",
          `This condition of a tail may read values of ${charsMax} characters, got ${cell.length}: a shorter one may read more`,
        );
      frame.row[slot] = value(cell);
    }
    return passes(frame.row);
  };
}
