// Runs test scripts in ksqlDB's form, without a broker: statements, INSERT INTO .. VALUES, and what must come of them.
//
//   --@test: sums by key                     begins a test, which has a sandbox of its own
//   --@expected.error: any text              it must be refused, with a message that holds
//   --@expected.message: does not exist      this, where one is given
//   ASSERT VALUES t (id, total) VALUES (1, 5);        the next record of t's topic has these values; other columns may be any
//   ASSERT NULL VALUES t (id) KEY (1);                the next record is a tombstone
//   ASSERT TABLE t (id INT PRIMARY KEY, total INT) WITH (KAFKA_TOPIC='T');

import { textOf } from "./cast.ts";
import { sourceNamed, type Source } from "./catalogue.ts";
import { constantOf } from "./compile.ts";
import { fail, SqlError } from "./errors.ts";
import { parseStatements } from "./parser.ts";
import { bind } from "./plan/bind.ts";
import { columnsText } from "./plan/describe-steps.ts";
import { RecordCodec } from "./plan/records.ts";
import { rowColumnsOf } from "./plan/select.ts";
import type { Stored } from "./plan/storage.ts";
import { printName } from "./printer.ts";
import { resolveColumn } from "./resolve-type.ts";
import type { Environment } from "./run.ts";
import { Sandbox } from "./sandbox.ts";
import type { Statement } from "./syntax.ts";
import type { Column, Value } from "./types.ts";
import { fingerprint } from "./values.ts";

export interface TestOutcome {
  readonly name: string;
  /** Where it begins, from 1. */
  readonly line: number;
  /** Absent: it passed. */
  readonly failure?: string;
}

export interface ScriptOptions {
  readonly environment?: Environment;
  /** The text of a file that RUN SCRIPT names. Default: RUN SCRIPT is refused. */
  readonly readScript?: (path: string) => Promise<string>;
}

/** An outcome for each test of the text; one without `--@test:` is a single test. Throws only for a bug. */
export async function runScript(text: string, options: ScriptOptions = {}): Promise<TestOutcome[]> {
  const outcomes: TestOutcome[] = [];
  let line = 1;
  for (const part of text.split(/^(?=--@test:)/m)) {
    const name = directive(part, "test");
    // The empty lines keep the places in errors right.
    const test = "\n".repeat(line - 1) + part;
    if (name !== undefined || /^\s*(?!--)\S/m.test(part)) {
      const failure = await failureOf(test, options);
      outcomes.push({
        name: name ?? "the script",
        line,
        ...(failure !== undefined && { failure }),
      });
    }
    line += part.split("\n").length - 1;
  }
  return outcomes;
}

const directive = (text: string, name: string): string | undefined =>
  text
    .split("\n")
    .find((line) => line.startsWith(`--@${name}:`))
    ?.slice(name.length + 4)
    .trim();

async function failureOf(text: string, options: ScriptOptions): Promise<string | undefined> {
  const message = directive(text, "expected.message");
  const mustFail = message !== undefined || directive(text, "expected.error") !== undefined;
  try {
    await new Test(options).run(text, 0);
    return mustFail ? "Wanted an error, but all statements were carried out" : undefined;
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    if (!mustFail) return error.message;
    return error.message.includes(message ?? "")
      ? undefined
      : `Wanted an error with "${message}", found: ${error.message}`;
  }
}

type StatementOf<Kind> = Extract<Statement, { kind: Kind }>;

const scriptDepthMax = 8;

class Test {
  readonly #options: ScriptOptions;
  readonly #sandbox: Sandbox;
  /** By topic: how many of its records have been asserted. */
  readonly #asserted = new Map<string, number>();

  constructor(options: ScriptOptions) {
    this.#options = options;
    this.#sandbox = new Sandbox({
      environment: options.environment ?? {},
      anyTopic: { partitions: 1 },
    });
  }

  async run(script: string, depth: number): Promise<void> {
    for (const { statement, text } of parseStatements(script))
      try {
        await this.#execute(statement, depth);
      } catch (error) {
        throw error instanceof SqlError
          ? new SqlError(error.code, `${error.message}\n  in: ${text}`)
          : error;
      }
  }

  async #execute(statement: Statement, depth: number): Promise<void> {
    const { readScript } = this.#options;
    if (statement.kind === "assertValues") await this.#assertValues(statement);
    else if (statement.kind === "assertSource") this.#assertSource(statement);
    else if (statement.kind === "select")
      fail("unsupported", "A test cannot SELECT: make a stream or table of it, and ASSERT VALUES");
    else if (statement.kind !== "runScript") await this.#sandbox.execute(statement);
    else if (readScript === undefined) fail("unsupported", "RUN SCRIPT cannot read files here");
    else if (depth >= scriptDepthMax)
      fail("limit_exceeded", `Scripts may run each other ${scriptDepthMax} deep`);
    else await this.run(await readScript(statement.path), depth + 1);
  }

  async #assertValues({
    target,
    tombstone,
    columns,
    values,
  }: StatementOf<"assertValues">): Promise<void> {
    const source = sourceNamed(this.#sandbox.catalogue.sources, target);
    if (source.topic === undefined)
      fail(
        "unsupported",
        `${printName(target)} is a view, which has no records: test it as a TABLE`,
      );
    const found = await this.#nextRow(source as Stored);
    if (tombstone !== found.isTombstone)
      fail(
        "invalid_value",
        tombstone ? "Wanted a tombstone, found a row" : "Wanted a row, found a tombstone",
      );
    const names =
      columns.length > 0
        ? columns
        : [...source.keys, ...(tombstone ? [] : source.values)].map(({ name }) => name);
    if (names.length !== values.length)
      fail(
        "invalid_statement",
        `Wanted a value for each of ${names.join(", ")}, found ${values.length}`,
      );
    for (const [at, name] of names.entries()) {
      const column = rowColumnsOf(source).find((each) => each.name === name);
      if (column === undefined || !found.row.has(name))
        fail("unknown_column", `The record has no column ${printName(name)}`);
      const [wanted, actual] = [
        constantOf(values[at], column.type, this.#options.environment),
        found.row.get(name)!,
      ];
      const [wantedText, actualText] = [wanted, actual].map((value) =>
        value === null ? "NULL" : textOf(value, column.type),
      );
      if (fingerprint(wanted, column.type) !== fingerprint(actual, column.type))
        fail("invalid_value", `Wanted ${printName(name)} = ${wantedText}, found ${actualText}`);
    }
  }

  async #nextRow(source: Stored): Promise<{ row: Map<string, Value>; isTombstone: boolean }> {
    const topic = source.topic.name;
    const at = this.#asserted.get(topic) ?? 0;
    const record =
      this.#sandbox.read(topic)[at] ??
      fail("invalid_value", `Wanted another record, but ${printName(source.name)} has only ${at}`);
    this.#asserted.set(topic, at + 1);
    const codec = new RecordCodec(source);
    await codec.prepareToRead([record], this.#sandbox.registry);
    const { key, window, value } = codec.decode(record);
    const row = new Map<string, Value>([["ROWTIME", record.timestamp]]);
    if (window !== undefined) row.set("WINDOWSTART", window.start).set("WINDOWEND", window.end);
    for (const [place, { name }] of source.keys.entries()) row.set(name, key?.[place] ?? null);
    for (const [place, { name }] of source.values.entries())
      if (value !== null) row.set(name, value[place]);
    return { row, isTombstone: value === null };
  }

  #assertSource({ name, source: kind, columns, properties }: StatementOf<"assertSource">): void {
    const { sources, types } = this.#sandbox.catalogue;
    const source = sourceNamed(sources, name);
    const wanted = (roles: readonly string[]): Column[] =>
      bind(columns, { parameters: [], types })
        .filter(({ role }) => roles.includes(role))
        .map(resolveColumn);
    const facts = factsOf(source);
    const checks: [what: string, wanted: unknown, found: unknown][] = [["kind", kind, source.kind]];
    if (columns.length > 0)
      checks.push(
        ["key", columnsText(wanted(["key", "primary key"])), columnsText(source.keys)],
        ["value", columnsText(wanted(["value"])), columnsText(source.values)],
      );
    for (const [property, value] of Object.entries(properties)) {
      if (!Object.hasOwn(facts, property))
        fail(
          "invalid_property",
          `ASSERT can check ${Object.keys(facts).join(", ")}, not ${property}`,
        );
      const isExact = property === "KAFKA_TOPIC" || property === "TIMESTAMP_FORMAT";
      checks.push([
        property,
        isExact ? value : String(value).toUpperCase(),
        isExact ? facts[property] : facts[property]?.toUpperCase(),
      ]);
    }
    for (const [what, one, other] of checks)
      if (one !== other)
        fail("invalid_value", `Wanted the ${what} ${String(one)}, found ${String(other)}`);
  }
}

function factsOf({ topic }: Source): Record<string, string | undefined> {
  return {
    KAFKA_TOPIC: topic?.name,
    KEY_FORMAT: topic?.keyFormat.name,
    VALUE_FORMAT: topic?.valueFormat.name,
    FORMAT: topic?.keyFormat.name === topic?.valueFormat.name ? topic?.valueFormat.name : undefined,
    WRAP_SINGLE_VALUE: String(topic?.valueFormat.wrap ?? true),
    TIMESTAMP: topic?.timestamp?.column,
    TIMESTAMP_FORMAT: topic?.timestamp?.pattern,
  };
}
