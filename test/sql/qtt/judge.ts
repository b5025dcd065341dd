// Runs one case in a sandbox, and compares as ksqlDB's own runner does: every record of each expected topic, in order, by
// key, window, value, headers and time; then the sources and topics that `post` describes.
//
// Not compared: ksqlDB's internal topics, which do not exist here; the text of registered schemas; the words of a refusal.

import { Buffer } from "node:buffer";
import type { InputRecord, OutputRecord } from "../../../src/dataflow/ports.ts";
import { columnsOf } from "../../../src/sql/catalogue.ts";
import { SqlError } from "../../../src/sql/errors.ts";
import { splitWindow, withWindow } from "../../../src/sql/formats/windowed-key.ts";
import { parseStatement } from "../../../src/sql/parser.ts";
import { columnsText } from "../../../src/sql/plan/describe-steps.ts";

import type { Stored } from "../../../src/sql/plan/storage.ts";
import { resolveType } from "../../../src/sql/resolve-type.ts";
import { Sandbox } from "../../../src/sql/sandbox.ts";
import type { CreateSource } from "../../../src/sql/syntax.ts";
import type { Column, SqlType } from "../../../src/sql/types.ts";
import { caseFunctions } from "../case-functions.ts";
import {
  Numeral,
  type Case,
  type CaseRecord,
  type Json,
  type PostSource,
  type PostTopic,
} from "./cases.ts";
import { bytesOf, jsonOf } from "./payloads.ts";
import { anyTopic, setUp } from "./setup.ts";

export interface Verdict {
  readonly passed: boolean;
  /** Why it failed; or the words of a refusal that was wanted. */
  readonly reason: string;
}

class Difference extends Error {}

export async function judge(test: Case): Promise<Verdict> {
  const logged: string[] = [];
  const sandbox = new Sandbox({
    environment: { functions: caseFunctions, log: ({ message }) => logged.push(message) },
    settings: JSON.parse(JSON.stringify(test.properties ?? {})) as Record<string, unknown>,
    anyTopic,
  });
  const wanted = test.expectedException;
  try {
    await setUp(test, sandbox);
    await sandbox.run(test.statements.join("\n"));
    await sandbox.write(await inputsOf(test, sandbox));
    if (wanted !== undefined)
      return { passed: false, reason: `accepted, where ksqlDB says: ${wanted.message}` };
    await checkOutputs(test, sandbox);
    for (const source of test.post?.sources ?? []) checkSource(source, sandbox);
    for (const topic of test.post?.topics?.topics ?? []) checkTopic(topic, sandbox);
    return { passed: true, reason: "" };
  } catch (error) {
    if (error instanceof Difference)
      return {
        passed: false,
        reason: error.message + (logged.length > 0 ? ` (logged: ${logged[0]})` : ""),
      };
    if (!(error instanceof SqlError))
      return {
        passed: false,
        reason: `crashed: ${(error as Error).stack?.split("\n", 3).join(" ")}`,
      };
    // A function that we lack is no refusal of what the case is about.
    const isAccident =
      error.code === "unknown_function" &&
      !/find any function|unknown function/i.test(wanted?.message ?? "");
    return wanted !== undefined && !isAccident
      ? { passed: true, reason: error.message }
      : { passed: false, reason: `refused: ${error.message}` };
  }
}

function sourceOver(topic: string, sandbox: Sandbox): Stored | undefined {
  return sandbox.catalogue.sources.values().find((source) => source.topic?.name === topic) as
    Stored | undefined;
}

export async function inputsOf(test: Case, sandbox: Sandbox): Promise<OutputRecord[]> {
  const records: OutputRecord[] = [];
  for (const input of test.inputs ?? []) {
    const source = sourceOver(input.topic, sandbox);
    if (source === undefined) continue;
    try {
      records.push(await recordOf(input, source, sandbox));
    } catch (error) {
      throw new Difference(
        `the harness cannot write ${JSON.stringify(input)}: ${(error as Error).message}`,
      );
    }
  }
  return records;
}

async function recordOf(
  { topic, key, value, timestamp, window, headers = [] }: CaseRecord,
  source: Stored,
  sandbox: Sandbox,
): Promise<OutputRecord> {
  const plain =
    source.keys.length === 0 && typeof key === "string"
      ? Buffer.from(key)
      : await bytesOf(source.keys.length === 0 ? null : key, { source, part: "KEY", sandbox });
  const bounds = window && { start: Number(window.start), end: Number(window.end) };
  return {
    topic,
    timestamp: Number(timestamp ?? 0),
    key: plain && bounds && source.window ? withWindow(plain, bounds, source.window) : plain,
    value: await bytesOf(value, { source, part: "VALUE", sandbox }),
    headers: headers.map(({ KEY, VALUE }) => [
      KEY,
      VALUE === null ? null : Buffer.from(VALUE, "base64"),
    ]),
  };
}

const isInternal = (topic: string): boolean => topic.startsWith("_confluent-ksql-");

export async function checkOutputs(test: Case, sandbox: Sandbox): Promise<void> {
  for (const [topic, wanted] of Map.groupBy(test.outputs ?? [], (output) => output.topic)) {
    if (isInternal(topic)) continue;
    const source = sourceOver(topic, sandbox);
    if (source === undefined) throw new Difference(`no source has the topic ${topic}`);
    const found = await Promise.all(
      sandbox.read(topic).map((record) => shown(record, source, sandbox)),
    );
    for (let at = 0; at < Math.max(wanted.length, found.length); at++) {
      const part = wanted[at] && found[at] ? differenceOf(wanted[at], found[at], source) : "count";
      if (part !== undefined)
        throw new Difference(
          `${part} of record ${at} of ${topic}: wanted ${brief(wanted[at])}, found ${brief(found[at])}`,
        );
    }
  }
}

const brief = (record: CaseRecord | undefined): string =>
  record ? JSON.stringify({ ...record, topic: undefined }) : "none";

async function shown(record: InputRecord, source: Stored, sandbox: Sandbox): Promise<CaseRecord> {
  const bytes = binary(record.key);
  const { key, window } =
    bytes && source.window ? splitWindow(bytes, source.window) : { key: bytes, window: undefined };
  const headers = record.headers.map(([KEY, value]) => ({
    KEY,
    VALUE: value && Buffer.from(value).toString("base64"),
  }));
  return {
    topic: record.topic,
    key: await jsonOf(key, { source, part: "KEY", sandbox }),
    value: await jsonOf(binary(record.value), { source, part: "VALUE", sandbox }),
    timestamp: numeral(record.timestamp),
    ...(window && {
      window: { start: numeral(window.start), end: numeral(window.end), type: source.window!.kind },
    }),
    ...(headers.length > 0 && { headers }),
  };
}

const binary = (payload: InputRecord["key"]): Uint8Array | null =>
  typeof payload === "string" ? Buffer.from(payload) : payload;

const numeral = (value: number): Numeral => new Numeral(String(value));

function differenceOf(
  wanted: CaseRecord,
  found: CaseRecord,
  { keys, values, topic }: Stored,
): string | undefined {
  if (!matches(wanted.key ?? null, found.key ?? null, typeOf(keys, true))) return "key";
  if (boundsText(wanted) !== boundsText(found)) return "window";
  if (
    !matches(
      wanted.value ?? null,
      found.value ?? null,
      typeOf(values, topic.valueFormat.wrap === false),
    )
  )
    return "value";
  if (headersText(wanted) !== headersText(found)) return "headers";
  return wanted.timestamp === undefined || wanted.timestamp.text === found.timestamp?.text
    ? undefined
    : "time";
}

const boundsText = ({ window }: CaseRecord): string => `${window?.start.text}/${window?.end.text}`;

const headersText = ({ headers = [] }: CaseRecord): string =>
  JSON.stringify(headers.map(({ KEY, VALUE }) => [KEY, VALUE]));

const typeOf = (columns: readonly Column[], isBare: boolean): SqlType =>
  isBare && columns.length === 1 ? columns[0].type : { kind: "STRUCT", fields: columns };

/** A field may be expected in lower case. A DECIMAL must have the digits that are wanted; a DOUBLE may be off by a millionth. */
export function matches(wanted: Json, found: Json, type: SqlType | undefined): boolean {
  if (found instanceof Numeral) {
    if (!(wanted instanceof Numeral) && !(typeof wanted === "string" && type?.kind === "DECIMAL"))
      return false;
    const [one, other] = [wanted.toString(), found.text];
    if (type?.kind === "DECIMAL" && !/e/i.test(one)) return one.replace(/^0+(?=\d)/, "") === other;
    return /^-?\d+$/.test(one) && /^-?\d+$/.test(other)
      ? BigInt(one) === BigInt(other)
      : Math.abs(Number(one) - Number(other)) < 1e-6;
  }
  if (found === null || wanted === null || typeof found !== "object" || typeof wanted !== "object")
    return wanted === found;
  if (wanted instanceof Numeral || Array.isArray(wanted) !== Array.isArray(found)) return false;
  const members = new Map(Object.entries(found));
  const expected = Object.entries(wanted);
  return (
    expected.length === members.size &&
    expected.every(([name, value]) =>
      matches(
        value,
        members.get(name) ?? members.get(name.toUpperCase()) ?? null,
        typeIn(type, name),
      ),
    )
  );
}

function typeIn(type: SqlType | undefined, name: string): SqlType | undefined {
  if (type?.kind === "STRUCT")
    return type.fields.find((field) => field.name.toUpperCase() === name.toUpperCase())?.type;
  return type?.kind === "ARRAY" ? type.item : type?.kind === "MAP" ? type.value : undefined;
}

function expectSame(
  what: string,
  { wanted, found }: { wanted: string | undefined; found: string | undefined },
): void {
  if (wanted !== undefined && wanted !== found)
    throw new Difference(`${what}: wanted ${wanted}, found ${found}`);
}

function checkSource(post: PostSource, sandbox: Sandbox): void {
  const source = sandbox.catalogue.sources.get(post.name);
  const check = (what: string, wanted: string | undefined, found: string | undefined) =>
    expectSame(`${what} of ${post.name}`, { wanted, found });
  check("kind", post.type.toLowerCase(), source?.kind);
  check("key format", post.keyFormat?.format, source?.topic?.keyFormat.name);
  check("value format", post.valueFormat, source?.topic?.valueFormat.name);
  check("window", post.keyFormat?.windowType?.toLowerCase(), source?.window?.kind);
  check("window size", post.keyFormat?.windowSize?.text, String(source?.window?.sizeMs));
  check("read-only", post.isSource?.toString(), String(source?.readOnly));
  if (post.schema === undefined) return;
  const { columns } = parseStatement(`CREATE STREAM s (${post.schema})`) as CreateSource;
  const wanted = (roles: RegExp): Column[] =>
    columns
      .filter(({ role }) => roles.test(role))
      .map(({ name, type }) => ({ name, type: resolveType(type) }));
  check("key", columnsText(wanted(/key/)), columnsText(source!.keys));
  check(
    "columns",
    columnsText([/key/, /value/, /header/].flatMap(wanted)),
    columnsText(columnsOf(source!)),
  );
}

function checkTopic(post: PostTopic, sandbox: Sandbox): void {
  if (isInternal(post.name)) return;
  const topic = sourceOver(post.name, sandbox)?.topic;
  expectSame(`partitions of ${post.name}`, {
    wanted: post.partitions?.text,
    found: String(sandbox.topics.get(post.name)?.partitions),
  });
  expectSame(`key format of ${post.name}`, {
    wanted: post.keyFormat?.format,
    found: topic?.keyFormat.name,
  });
  expectSame(`value format of ${post.name}`, {
    wanted: post.valueFormat?.format,
    found: topic?.valueFormat.name,
  });
}
