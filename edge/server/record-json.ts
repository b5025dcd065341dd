// Parses `{"records": [...]}` into records: one pass over the text, no value built that is not kept.
//
// Promise: valueJson and keyJson are kept as their text, digit for digit; what is wrong is told by record, up to
// `errorsMax` faults, where reading ends; a field twice, unknown, of the wrong type or ill-formed is a fault. The
// schema of the same shape, for the document, is schemas.ts; a test holds the two against each other. Left to others:
// partitions that are not there.
//
// Why our own: it was measured at 1.1 to 2.3 times the speed of JSON.parse plus encoding.

import { parseKnownNames } from "../../src/bytes/numeric-names.ts";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { clipped } from "../../src/clipped.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { NewRecord, RecordHeader } from "../../src/records/batch-builder.ts";
import { shapes } from "../contract/schemas.ts";
import { commitFields } from "../contract/transaction-schemas.ts";
import { JsonFault, JsonReader, TooLong } from "./json-reader.ts";
import { valuesAtOnce } from "./json-values.ts";
import type { InputError } from "./problem.ts";
import { unknownName } from "./validate.ts";

/** A record as it came in: `timestamp` -1 and `partition` -1 where the body names none. */
export interface RecordInput extends NewRecord {
  /** Only in an atomic commit. */
  topic?: string;
  /** By which schema its JSON is to be encoded (schema-write.ts). */
  keySchemaId?: number;
  valueSchemaId?: number;
  /** It came as keyJson or valueJson. Only told where it has headers, one of which may claim that it is encoded. */
  sentAsJson?: { readonly key: boolean; readonly value: boolean };
  partition: number;
  /** It brought its own timestamp. */
  dated: boolean;
  key: Uint8Array | null;
  value: Uint8Array | null;
  headers: readonly RecordHeader[];
  timestamp: number;
}

/** Behind this many faults a body is read no further: the caller has seen the point, and each fault costs time. */
export const errorsMax = 100;

/** Thrown within a parser at the last fault that is told. */
const enoughFaults = Symbol("enough faults");

/** In a "commit" each record names its topic, there may be none, and the body has more members. */
type Form = "write" | "commit";

/** `members`: those beside the records, each as `"name":JSON`. */
export type RecordsInput =
  | {
      readonly ok: true;
      readonly records: readonly RecordInput[];
      readonly members?: readonly string[];
    }
  | Refusal;

/** Text that is read before others have their turn: half a millisecond; where each character is a value, two. One record
 *  is read in one turn: one of a megabyte may take 20 ms. */
const turnChars = 65_536;

/** Waits until others had their turn (steps.ts). */
type Step = () => Promise<void>;

/** The records of a body, or invalid_request with `errors`; message_too_large where one of them could never be stored
 *  in `messageBytesMax`. A long text is read in steps. */
export function parseRecords(
  text: string,
  {
    messageBytesMax,
    step,
    form = "write",
  }: { readonly messageBytesMax: number; readonly step: Step; readonly form?: Form },
): RecordsInput | Promise<RecordsInput> {
  const parser = new RecordsParser(text, messageBytesMax, form);
  const turn = (): RecordsInput | null =>
    orRefusal(
      () => parser.body(),
      (fault) => notTheBody(fault, form === "commit" ? "" : `. ${ownJson}`, parser.openIndex),
    );
  return turn() ?? restInSteps(turn, step);
}

async function restInSteps(turn: () => RecordsInput | null, step: Step): Promise<RecordsInput> {
  for (;;) {
    await step();
    const input = turn();
    if (input !== null) return input;
  }
}

/** One record: the text holds it and nothing else. */
export function parseRecord(
  text: string,
  messageBytesMax: number,
  form: Form = "write",
): { readonly ok: true; readonly record: RecordInput } | Refusal {
  const parser = new RecordsParser(text, messageBytesMax, form);
  return orRefusal(() => parser.line(), notTheLine);
}

function orRefusal<T>(parse: () => T, refusalOf: (fault: JsonFault) => Refusal): T | Refusal {
  try {
    return parse();
  } catch (thrown) {
    if (thrown instanceof JsonFault) return refusalOf(thrown);
    if (!(thrown instanceof TooLong)) throw thrown;
    const detail = `A record is longer than max.message.bytes of the topic allows, or JSON in it than ${limits.jsonValueCharsMax}: that goes as text, in value`;
    return refuse("message_too_large", detail);
  }
}

function notTheBody({ message }: JsonFault, advice: string, index?: number): Refusal {
  return invalidRecords(`The body is not the JSON that is wanted: ${message}${advice}`, [
    { index, code: "invalid_request", detail: message },
  ]);
}

function notTheLine({ column, what }: JsonFault): Refusal {
  const detail = `column ${column}: ${what}`;
  return invalidRecords(`The line is not one JSON object: ${detail}`, [
    { code: "invalid_request", detail },
  ]);
}

function invalidRecords(detail: string, errors: readonly InputError[]): Refusal {
  return refuse("invalid_request", detail, { members: { errors } });
}

/** RFC 4648 section 4, padded, no white space, unused bits zero; null when it is not that. */
export function decodeBase64(text: string): Uint8Array | null {
  if (text.length % 4 !== 0 || /[^A-Za-z0-9+/=]/.test(text)) return null;
  try {
    return Uint8Array.fromBase64(text, { lastChunkHandling: "strict" });
  } catch {
    return null;
  }
}

const noHeaders: readonly RecordHeader[] = [];
/** `topic` is the last, so that a field has the same bit in both forms. */
const fieldNames = Object.keys(shapes.TransactionRecord.properties);
const namesOf = {
  write: { fields: fieldNames.slice(0, -1), members: ["records"] },
  commit: { fields: fieldNames, members: ["records", ...Object.keys(commitFields)] },
};
const bit = (name: string): number => 1 << fieldNames.indexOf(name);
const valueFields = bit("value") | bit("valueJson") | bit("valueBase64");
const keyFields = bit("key") | bit("keyJson") | bit("keyBase64");
/** Go, Jackson and .NET write null for what was not set. */
const noneIfNull: ReadonlySet<string> = new Set(["headers", "timestamp", "partition"]);

/** A byte that is stored takes six characters at the most, as \\u0001. Names, numbers and white space come on top. */
const textMaxOf = (messageBytesMax: number): number => 6 * messageBytesMax + 65_536;

/** Who posts a document of their own, as most HTTP logs take it. */
const ownJson = `A body is {"records":[{"valueJson":...}]}; POST /v1/topics/{topic}/webhook takes any JSON as one record`;
const ownLines = `A line is {"valueJson":...}; POST /v1/topics/{topic}/webhook?each=line takes each line as it is`;

class RecordsParser {
  /** Of the record whose fields are being read. A fault names it, so that a producer can send the others without it. */
  openIndex: number | undefined;
  readonly #reader: JsonReader;
  readonly #textMax: number;
  readonly #records: RecordInput[] = [];
  readonly #errors: InputError[] = [];
  readonly #members: string[] = [];
  readonly #isCommit: boolean;
  readonly #names: (typeof namesOf)[Form];
  #headers = 0;
  #place: "start" | "body" | "records" | "end" = "start";
  /** Nothing was read yet of the object or list that is open. */
  #first = true;
  #seen = false;

  constructor(text: string, messageBytesMax: number, form: Form) {
    this.#isCommit = form === "commit";
    this.#names = namesOf[form];
    this.#reader = new JsonReader(text);
    this.#reader.passMark();
    this.#reader.rawMax = Math.min(messageBytesMax, limits.jsonValueCharsMax);
    this.#textMax = textMaxOf(messageBytesMax);
  }

  /** null: not all of it is read yet, and another call goes on. */
  body(): RecordsInput | null {
    try {
      if (!this.#read(this.#reader.at + turnChars)) return null;
    } catch (thrown) {
      if (thrown !== enoughFaults) throw thrown;
    }
    return this.#outcome();
  }

  /** Up to the end, or to the first member or record that begins behind `turnEnd`. */
  #read(turnEnd: number): boolean {
    const reader = this.#reader;
    if (this.#place === "start") this.#enter("body");
    while (this.#place !== "end") {
      // The brackets that end a body are not worth the wait for a step.
      if (reader.at >= turnEnd && reader.text.length - reader.at > 16) return false;
      reader.bound = reader.at + this.#textMax;
      const more = reader.more(this.#place === "records" ? "list" : "object", this.#first);
      this.#first = false;
      if (!more) this.#place = this.#place === "records" ? "body" : "end";
      else if (this.#place === "body") this.#member();
      else if (this.#records.length < limits.recordsPerRequestMax) this.#record();
      else reader.fail(`at most ${limits.recordsPerRequestMax} records`);
    }
    reader.finish();
    if (this.#isCommit) return true;
    if (!this.#seen) this.#error("records is missing: a list of records is wanted");
    else if (this.#records.length === 0 && this.#errors.length === 0)
      this.#error("records is empty: at least one record is wanted");
    return true;
  }

  #enter(place: "body" | "records"): void {
    this.#reader.open(place === "body" ? "object" : "list");
    this.#place = place;
    this.#first = true;
  }

  /** A member of the body. */
  #member(): void {
    const reader = this.#reader;
    const name = reader.name();
    if (name === "records") {
      if (this.#seen) reader.fail('"records" once');
      this.#seen = true;
      if (reader.kind() === "list") return this.#enter("records");
      this.#error("records must be a list");
    } else if (this.#names.members.includes(name)) {
      if (this.#members.some((one) => one.startsWith(`"${name}"`))) reader.fail(`"${name}" once`);
      this.#members.push(`"${name}":${reader.raw()}`);
      return;
    } else this.#error(unknownName("field of the body", name, this.#names.members));
    reader.raw();
  }

  line(): { readonly ok: true; readonly record: RecordInput } | Refusal {
    this.#reader.bound = this.#textMax;
    let seen = 0;
    try {
      seen = this.#record();
      if (this.#reader.kind() === "object")
        this.#reader.fail(
          "the end of the line (curl --data drops line ends, --data-binary keeps them)",
        );
      this.#reader.finish();
    } catch (thrown) {
      if (thrown !== enoughFaults) throw thrown;
    }
    if (this.#errors.length === 0) return { ok: true, record: this.#records[0] };
    const errors = this.#errors.map(({ code, detail }) => ({ code, detail }));
    const advice = (seen & valueFields) !== 0 || this.#isCommit ? "" : `. ${ownLines}`;
    return invalidRecords(`Cannot write the record: ${errors[0].detail}${advice}`, errors);
  }

  #outcome(): RecordsInput {
    if (this.#errors.length === 0)
      return { ok: true, records: this.#records, members: this.#members };
    const count = `${this.#errors.length}${this.#errors.length === errorsMax ? " or more" : ""}`;
    const several = this.#errors.length === 1 ? "" : `${count} faults, the first: `;
    const detail = `Cannot write records: ${several}${this.#errors[0].detail}`;
    return invalidRecords(
      this.#seen || this.#isCommit ? detail : `${detail}. ${ownJson}`,
      this.#errors,
    );
  }

  /** Returns the bits of its fields. */
  #record(): number {
    const reader = this.#reader;
    const record: RecordInput = {
      partition: -1,
      dated: false,
      key: null,
      value: null,
      headers: noHeaders,
      timestamp: -1,
    };
    const index = this.#records.push(record) - 1;
    if (reader.kind() !== "object") {
      this.#error("a record must be an object", index);
      reader.raw();
      return 0;
    }
    let seen = 0;
    reader.open("object");
    this.openIndex = index;
    for (let first = true; reader.more("object", first); first = false) {
      seen = this.#field(record, index, seen);
    }
    this.openIndex = undefined;
    if (record.headers.length > 0)
      record.sentAsJson = {
        key: (seen & bit("keyJson")) !== 0,
        value: (seen & bit("valueJson")) !== 0,
      };
    this.#headers += record.headers.length;
    if (this.#headers > limits.headersPerRequestMax)
      reader.fail(`at most ${limits.headersPerRequestMax} headers in all records`);
    const values = seen & valueFields;
    if (values === 0 || areSeveral(values)) this.#error(valueCount(values), index);
    if (this.#isCommit && (seen & bit("topic")) === 0) this.#error("topic is missing", index);
    if (areSeveral(seen & keyFields)) this.#error("only one of key, keyJson, keyBase64", index);
    return seen;
  }

  /** Reads one field and returns `seen` with its bit. */
  #field(record: RecordInput, index: number, seen: number): number {
    const reader = this.#reader;
    const name = reader.name();
    const at = this.#names.fields.indexOf(name);
    if (at < 0) {
      this.#error(unknownName("field", name, this.#names.fields), index);
      reader.raw();
      return seen;
    }
    if ((seen & (1 << at)) !== 0) this.#error(`${name} comes twice`, index);
    if (noneIfNull.has(name) && reader.kind() === "null") {
      reader.literal("null");
      return seen | (1 << at);
    }
    const fault = readers[name](reader, record);
    if (fault !== null) this.#error(`${name} ${fault}`, index);
    return seen | (1 << at);
  }

  #error(detail: string, index?: number): void {
    if (index === undefined) this.#errors.push({ code: "invalid_request", detail });
    else this.#errors.push({ index, code: "invalid_record", detail });
    if (this.#errors.length >= errorsMax) throw enoughFaults;
  }
}

const areSeveral = (bits: number): boolean => (bits & (bits - 1)) !== 0;

function valueCount(values: number): string {
  const found = fieldNames.filter((_, at) => (values & (1 << at)) !== 0);
  const what = found.length === 0 ? "none" : found.join(" and ");
  return `exactly one of value, valueJson, valueBase64 must be given, got ${what}`;
}

/** Reads a field's value into the record; a sentence's end when it is not what is wanted. */
type FieldReader = (reader: JsonReader, record: RecordInput) => string | null;

const illFormed = "is not well-formed Unicode: it holds a lone surrogate";

/** A text or null into the record, else what is wrong. `json` names the field that would take the value. */
function readText(
  reader: JsonReader,
  json: string,
  keep: (bytes: Uint8Array | null) => void,
): string | null {
  const kind = reader.kind();
  if (kind === "null") {
    reader.literal("null");
    keep(null);
    return null;
  }
  if (kind !== "text") {
    reader.raw();
    return `must be text or null, got ${kind}: put JSON into ${json}`;
  }
  const text = reader.string();
  if (reader.escaped && !text.isWellFormed()) return illFormed;
  keep(encodeUtf8(text));
  return null;
}

function readBase64(reader: JsonReader, keep: (bytes: Uint8Array) => void): string | null {
  if (reader.kind() !== "text") {
    reader.raw();
    return "must be text in base64";
  }
  const bytes = decodeBase64(reader.string());
  if (bytes === null) return "is not base64 (RFC 4648, standard alphabet, padded)";
  keep(bytes);
  return null;
}

const readers: Readonly<Record<string, FieldReader>> = {
  value: (reader, record) => readText(reader, "valueJson", (bytes) => (record.value = bytes)),
  valueJson(reader, record) {
    record.value = encodeUtf8(reader.raw());
    return null;
  },
  valueBase64: (reader, record) => readBase64(reader, (bytes) => (record.value = bytes)),
  key: (reader, record) => readText(reader, "keyJson", (bytes) => (record.key = bytes)),
  keyJson(reader, record) {
    record.key = encodeUtf8(reader.raw());
    return null;
  },
  keyBase64: (reader, record) => readBase64(reader, (bytes) => (record.key = bytes)),
  keySchemaId: (reader, record) =>
    readInteger(reader, "a schema's id", (id) => (record.keySchemaId = id)),
  valueSchemaId: (reader, record) =>
    readInteger(reader, "a schema's id", (id) => (record.valueSchemaId = id)),
  headers: readHeaders,
  topic(reader, record) {
    const isText = reader.kind() === "text";
    record.topic = isText ? reader.string() : reader.raw();
    return isText && record.topic.length <= limits.topicNameCharsMax
      ? null
      : "must be a topic's name";
  },
  timestamp: (reader, record) =>
    readInteger(reader, "ms since the Unix epoch", (ms) => {
      record.timestamp = ms;
      record.dated = true;
    }),
  partition: (reader, record) =>
    readInteger(reader, "a partition's number", (n) => (record.partition = n)),
};

function readInteger(
  reader: JsonReader,
  what: string,
  keep: (value: number) => void,
): string | null {
  const text = reader.kind() === "number" ? reader.number() : reader.raw();
  const value = Number(text);
  if (!Number.isSafeInteger(value) || value < 0) {
    return `must be an integer from 0 to 2^53 - 1 (${what}), got ${clipped(text)}`;
  }
  keep(value);
  return null;
}

function readHeaders(reader: JsonReader, record: RecordInput): string | null {
  if (reader.kind() !== "list") {
    reader.raw();
    return wantedHeaders;
  }
  const headers: RecordHeader[] = [];
  let fault: string | null = null;
  reader.open("list");
  for (let read = 0; reader.more("list", read === 0); read++) {
    if (read === limits.headersPerRecordMax) reader.fail(`at most ${read} headers`);
    const header = headerOf(reader.raw());
    if (typeof header === "string") fault ??= header;
    else headers.push(header);
  }
  record.headers = headers;
  return fault;
}

const wantedHeaders = 'must be a list of [name, text | null | {"base64": "..."}]';

/** One header out of its JSON text, or what is wrong with it. */
function headerOf(text: string): RecordHeader | string {
  const pair = parsePair(text);
  if (!Array.isArray(pair) || pair.length !== 2 || typeof pair[0] !== "string")
    return wantedHeaders;
  const [name, value] = pair as [string, unknown];
  if (!name.isWellFormed()) return illFormed;
  if (value === null) return [name, null];
  if (typeof value === "string")
    return value.isWellFormed() ? [name, encodeUtf8(value)] : illFormed;
  const base64 = (value as { base64?: unknown }).base64;
  if (typeof value !== "object" || typeof base64 !== "string" || Object.keys(value).length !== 1)
    return wantedHeaders;
  const bytes = decodeBase64(base64);
  return bytes === null ? "hold a value that is not base64 (RFC 4648, padded)" : [name, bytes];
}

/** Null for a long one with more values than a header has: a megabyte of `{},` takes 100 ms. */
function parsePair(json: string): unknown {
  if (json.length <= 256) return parseKnownNames(json);
  try {
    return valuesAtOnce(json, { valuesMax: 4 });
  } catch {
    return null;
  }
}

/** The headers of a raw record: the same JSON list, from the request's own header. */
export function parseHeaderList(text: string): readonly RecordHeader[] | string {
  const record = { headers: noHeaders } as RecordInput;
  try {
    const reader = new JsonReader(text);
    const fault = readHeaders(reader, record);
    reader.finish();
    return fault ?? record.headers;
  } catch (thrown) {
    if (thrown instanceof JsonFault) return `must be JSON: ${thrown.message}`;
    throw thrown;
  }
}
