// Records out of lines: batches of what has come, each line with its number.
//
// Promise: lines are read in order and one at a time; the first that is not one record ends it, with what came before
// it intact; blank lines are passed over and counted. Lines that wait here count as held for their caller, and are let go when that
// is gone. Left to others: which topic, which partition (ndjson-write.ts).

import { freeBytes } from "../../src/bytes/free.ts";
import { decodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { batchBytes } from "../../src/records/batch-builder.ts";
import type { RouteContext } from "./route-context.ts";
import type { LineIntake, Lines } from "./ndjson-intake.ts";
import { objectBytes } from "./object-turn.ts";
import { parseRecord, type RecordInput } from "./record-json.ts";
import type { Services } from "./services.ts";
import { ownStepBytesMin, stepBytesMin } from "./steps.ts";
import type { Turn } from "./turns.ts";

export interface LineBatch {
  readonly records: readonly RecordInput[];
  /** Number of each record's line, from 1. */
  readonly lines: readonly number[];
  /** Of the records as batches, about. */
  readonly bytes: number;
  /** "more": ask again. "end": the body is over. A refusal: of line `line`, behind the records. */
  readonly follows: "more" | "end" | Refusal;
  readonly line: number;
  /** To be ended when all of it is done; null for little. */
  readonly turn: Turn | null;
}

/** Ten thousand small records take this, whatever their bytes are. */
const batchBytesWorked = 4 * 1_048_576;

/** Lines that are read before others have their turn: a millisecond. */
export const linesPerStep = 1_000;

/** A record in a batch costs no more than alone: its distances from the first one are longer numbers. */
const distanceBytes = 16;

/** The record that a line is. One that is not UTF-8 comes as bytes, borrowed. */
export type ParseLine = (
  line: string | Uint8Array,
  recordBytesMax: number,
) => { readonly ok: true; readonly record: RecordInput } | Refusal;

export const parseJsonLine: ParseLine = (line, recordBytesMax) =>
  typeof line === "string" ? parseRecord(line, recordBytesMax) : notUtf8;

const notUtf8 = refuse(
  "invalid_request",
  "The line is not valid UTF-8; convert a file in UTF-16 or a Windows code page first",
);

export class LineRecords {
  readonly #intake: LineIntake;
  readonly #services: Pick<Services, "steps" | "turns">;
  readonly #address: string;
  readonly #recordBytesMax: () => number;
  readonly #parse: ParseLine;
  #block = noLines;
  #line = 0;
  /** The lists of the batch that is being read. */
  #begun: readonly unknown[][] = [];

  /** `recordBytesMax`: what the topic takes as one batch, asked for each time. */
  constructor(
    intake: LineIntake,
    call: RouteContext,
    of: { readonly recordBytesMax: () => number; readonly parse: ParseLine },
  ) {
    this.#intake = intake;
    this.#services = call.services;
    this.#address = call.context.request.address;
    this.#recordBytesMax = of.recordBytesMax;
    this.#parse = of.parse;
    intake.onGone(() => {
      this.#block = noLines;
      for (const list of this.#begun) list.length = 0;
    });
  }

  /** Lines that were read, the blank ones included. */
  get line(): number {
    return this.#line;
  }

  /** Waits for the first line that is not blank: null when it is a record, "end" when there is none. */
  async first(): Promise<"end" | Refusal | null> {
    const state = await this.#here();
    if (state !== null) return state;
    const parsed = this.#parse(this.#block.line ?? this.#block.lineBytes, this.#recordBytesMax());
    return parsed.ok ? null : parsed;
  }

  /** The records that are here, at most `bytesMax` as one batch; one that is larger comes alone. */
  async next(bytesMax: number): Promise<LineBatch> {
    const records: RecordInput[] = [];
    const lines: number[] = [];
    this.#begun = [records, lines];
    let turn: Turn | null = null;
    let bytes = 0;
    const cut = (follows: LineBatch["follows"]): LineBatch => {
      this.#begun = [];
      this.#intake.hold(this.#block.unread);
      return { records, lines, bytes, follows, line: this.#line + 1, turn };
    };
    const state = await this.#here();
    if (state !== null) return cut(state);
    if (this.#block.length > stepBytesMin) turn = await this.#turn();
    const recordBytesMax = this.#recordBytesMax();
    for (let text = this.#block.line; text !== undefined; text = this.#pass()) {
      if (text !== null && isBlank(text)) continue;
      const parsed = this.#parse(text ?? this.#block.lineBytes, recordBytesMax);
      if (!parsed.ok) return cut(parsed);
      const alone = batchBytes([parsed.record]);
      if (alone > recordBytesMax) return cut(tooLarge(alone, recordBytesMax));
      bytes += alone + distanceBytes;
      const full = bytes > bytesMax || records.length >= limits.recordsPerRequestMax;
      if (full && records.length > 0) return cut("more");
      records.push(parsed.record);
      lines.push(this.#line + 1);
      if (records.length % linesPerStep !== 0) continue;
      if (turn === null) this.#intake.hold(this.#block.length + records.length * objectBytes);
      await this.#services.steps.next(this.#address);
    }
    return cut("more");
  }

  #pass(): string | null | undefined {
    this.#block.pass();
    this.#line++;
    if (this.#block.line === undefined) this.#block = noLines;
    return this.#block.line;
  }

  /** What waits is counted with the caller's bytes already. */
  async #turn(): Promise<Turn | null> {
    const { turns, steps } = this.#services;
    const turn = await turns.take(this.#address, { bytes: batchBytesWorked, heldBytes: 0 });
    await steps.next(this.#address);
    return turn;
  }

  /** Waits until a line that is not blank stands next; "end" or why there is none. */
  async #here(): Promise<"end" | Refusal | null> {
    for (;;) {
      for (let text = this.#block.line; text !== undefined; text = this.#pass())
        if (text === null || !isBlank(text)) return null;
      this.#intake.hold(0);
      const over = this.#begin(await this.#intake.next());
      if (over !== null) return over;
      if (this.#block.length > ownStepBytesMin) await this.#services.steps.next(this.#address);
    }
  }

  /** Not within #here(), whose variables live for as long as it waits. */
  #begin(lines: Lines): "end" | Refusal | null {
    if (!(lines instanceof Uint8Array)) return lines ?? "end";
    this.#block = new Block(lines);
    this.#intake.hold(lines.length);
    if (this.#block.isDecoded) freeBytes(lines);
    return null;
  }
}

export function cutBefore(batch: LineBatch, end: number, follows: LineBatch["follows"]): LineBatch {
  const [records, lines] = [batch.records.slice(0, end), batch.lines.slice(0, end)];
  return { ...batch, records, lines, follows, line: batch.lines[end] };
}

/** For records that a schema has made longer than their lines: halves them until each part has at most `bytesMax`, or one record. */
export function cutToFit(batch: LineBatch, bytesMax: number): readonly LineBatch[] {
  const { records, lines } = batch;
  if (records.length <= 1 || batchBytes(records) + records.length * distanceBytes <= bytesMax)
    return [batch];
  const half = records.length >> 1;
  const rest = { ...batch, records: records.slice(half), lines: lines.slice(half) };
  return [cutBefore(batch, half, "more"), rest].flatMap((part) => cutToFit(part, bytesMax));
}

/** A byte order mark is white space too. */
export const isBlank = (text: string): boolean => text.trimStart() === "";

function tooLarge(bytes: number, bytesMax: number): Refusal {
  const detail = `Cannot append a record of ${bytes} bytes as a batch: max.message.bytes is ${bytesMax}`;
  return refuse("message_too_large", detail);
}

const newline = 0x0a;

/** Bytes of whole lines, taken apart one at a time: all of them at once would take ten times their bytes. */
export class Block {
  readonly length: number;
  /** The usual case decodes the block at once; null: some line is not UTF-8. */
  readonly #text: string | null;
  readonly #bytes: Uint8Array;
  #start = 0;
  #end = -1;
  /** null: it is not UTF-8; undefined: there is none. */
  line: string | null | undefined;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes.at(-1) === newline ? bytes.subarray(0, -1) : bytes;
    this.#text = decodeUtf8(this.#bytes);
    this.length = bytes.length;
    this.pass();
  }

  /** It needs its bytes no more. */
  get isDecoded(): boolean {
    return this.#text !== null;
  }

  /** About how many bytes are left, `line` among them. */
  get unread(): number {
    return this.line === undefined ? 0 : this.length - this.#end + (this.line?.length ?? 0);
  }

  /** Only of a line that is not UTF-8. Borrowed. */
  get lineBytes(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#end);
  }

  pass(): void {
    const start = this.#end + 1;
    this.#start = start;
    const all = this.#text ?? this.#bytes;
    if (start > all.length || this.length === 0) {
      this.line = undefined;
      return;
    }
    const found = this.#text?.indexOf("\n", start) ?? this.#bytes.indexOf(newline, start);
    this.#end = found < 0 ? all.length : found;
    this.line = this.#text?.slice(start, this.#end) ?? decodeUtf8(this.lineBytes);
  }
}

const noLines = new Block(new Uint8Array(0));
