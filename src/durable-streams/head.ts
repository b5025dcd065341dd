// What a stream's records say of its writers: who wrote last with which sequence, and whether it is closed. A pure fold.
//
// An append is one record, or one for each message of JSON. Its last record carries what the request said, as headers:
//
//   offset   254      255                 256                  257
//   value    {"a":1}  {"a":2}             {"a":3}              null
//   headers           producer: ["p",0,7] stream-seq: 0042     stream-closed: true
//                                         stream-writers: ...
//
// So data and state are committed in one batch, and no crash parts them. Whenever an append crosses a multiple of 256 it also
// carries the whole state, and a node that knows nothing of a stream reads only from there.

import { parseKnownNames } from "../bytes/numeric-names.ts";
import { decodeUtf8Lenient, encodeUtf8, ownText } from "../bytes/unicode.ts";
import type { RecordHeader } from "../records/batch-builder.ts";
import { streamLimits } from "./limits.ts";

export interface Producer {
  readonly id: string;
  readonly epoch: number;
  readonly seq: number;
}

export interface Append {
  /** None: it only closes. */
  readonly values: readonly Uint8Array[];
  readonly producer: Producer | null;
  /** Stream-Seq. */
  readonly seq: string | null;
  readonly closes: boolean;
}

export type Verdict =
  | { readonly kind: "written" | "closed" | "seq_conflict" | "epoch_not_begun" }
  /** `seq`: the producer's highest; null without a producer. */
  | { readonly kind: "duplicate"; readonly seq: number | null }
  | { readonly kind: "stale_epoch"; readonly epoch: number }
  | { readonly kind: "gap"; readonly expectedSeq: number };

export interface StreamRecord {
  readonly value: Uint8Array | null;
  readonly headers: readonly RecordHeader[];
}

const none: readonly RecordHeader[] = [];
const stateEvery = 256;
/** The most that write() makes, with every character escaped. A forged header may have 16 MiB. */
const rowCharsMax = 6 * streamLimits.textCharsMax + 64;
const stateCharsMax = rowCharsMax * (streamLimits.producersMax + 1);

/** From here to `end` lies a record with the whole state, unless other doors wrote there. */
export const newestStateFrom = (end: number): number =>
  Math.max(0, Math.floor((end - 1) / stateEvery) * stateEvery);

export class Head {
  /** Of the topic: the records below are folded. */
  end = 0;
  /** Whether the fold began at the first record, or has met the whole state since. */
  isWhole = true;
  /** Where the data ends, and who closed it; null while it is open. */
  #closing: { readonly tail: number; readonly by: Producer | null } | null = null;
  #seq: string | null = null;
  /** The one that wrote last comes last. */
  #producers = new Map<string, Producer>();

  /** A fold that passes over what lies before the offset. */
  static from(offset: number): Head {
    return Object.assign(new Head(), { end: offset, isWhole: false });
  }

  get tail(): number {
    return this.#closing?.tail ?? this.end;
  }

  get isClosed(): boolean {
    return this.#closing !== null;
  }

  copy(): Head {
    const copy = Object.assign(new Head(), { end: this.end, isWhole: this.isWhole });
    copy.#closing = this.#closing;
    copy.#seq = this.#seq;
    copy.#producers = new Map(this.#producers);
    return copy;
  }

  /** The protocol's sections 5.2 and 5.2.1. A retry is known before its Stream-Seq is looked at. */
  judge({ values, producer, seq }: Append): Verdict {
    const known = producer === null ? undefined : this.#producers.get(producer.id);
    if (producer !== null && known !== undefined && producer.epoch < known.epoch)
      return { kind: "stale_epoch", epoch: known.epoch };
    if (this.#closing !== null) {
      const isAgain = producer === null ? values.length === 0 : isSame(producer, this.#closing.by);
      return isAgain ? { kind: "duplicate", seq: producer?.seq ?? null } : { kind: "closed" };
    }
    const unfit = producer === null ? null : judgeSequence(producer, known);
    if (unfit !== null) return unfit;
    const isBehind = seq !== null && this.#seq !== null && seq <= this.#seq;
    return { kind: isBehind ? "seq_conflict" : "written" };
  }

  /** The records of an append that was judged "written"; they are folded. */
  write({ values, producer, seq, closes }: Append): StreamRecord[] {
    const first = this.end;
    const headers: RecordHeader[] = [];
    const mark = (name: string, text: string) => headers.push([name, encodeUtf8(text)]);
    if (producer !== null) mark("stream-producer", JSON.stringify(rowOf(producer)));
    if (seq !== null) mark("stream-seq", seq);
    if (closes) mark("stream-closed", "true");
    const records: StreamRecord[] = values.slice(0, -1).map((value) => ({ value, headers: none }));
    const last = { value: values.at(-1) ?? null, headers };
    this.fold(first + records.length, last);
    if (newestStateFrom(this.end) >= Math.max(first, 1))
      mark(
        "stream-writers",
        JSON.stringify([this.#seq, ...[...this.#producers.values()].map(rowOf)]),
      );
    records.push(last);
    return records;
  }

  /** Any door may have written the record: a header that makes no sense is passed over. */
  fold(offset: number, { value, headers }: StreamRecord): void {
    this.end = offset + 1;
    if (this.#closing !== null || headers.length === 0) return;
    const marks = new Map(
      headers.map(([name, bytes]) => [name, bytes && decodeUtf8Lenient(bytes)]),
    );
    const producer = producerOf(parsed(marks.get("stream-producer"), rowCharsMax));
    if (producer !== null) this.#remember(producer);
    this.#seq = seqOf(marks.get("stream-seq")) ?? this.#seq;
    const state = parsed(marks.get("stream-writers"), stateCharsMax);
    if (Array.isArray(state)) this.#restore(state);
    if (marks.get("stream-closed") === "true")
      this.#closing = { tail: value === null ? offset : offset + 1, by: producer };
  }

  #restore([seq, ...rows]: readonly unknown[]): void {
    this.isWhole = true;
    this.#seq = seqOf(seq);
    this.#producers.clear();
    for (const producer of rows.map(producerOf)) if (producer !== null) this.#remember(producer);
  }

  #remember(producer: Producer): void {
    this.#producers.delete(producer.id);
    this.#producers.set(producer.id, producer);
    if (this.#producers.size > streamLimits.producersMax)
      this.#producers.delete(this.#producers.keys().next().value!);
  }
}

/** null: it is the one that comes next. */
function judgeSequence({ epoch, seq }: Producer, known: Producer | undefined): Verdict | null {
  if (known !== undefined && epoch > known.epoch)
    return seq === 0 ? null : { kind: "epoch_not_begun" };
  const expectedSeq = known === undefined ? 0 : known.seq + 1;
  if (seq < expectedSeq) return { kind: "duplicate", seq: expectedSeq - 1 };
  return seq === expectedSeq ? null : { kind: "gap", expectedSeq };
}

const isSame = (one: Producer, other: Producer | null): boolean =>
  one.id === other?.id && one.epoch === other.epoch && one.seq === other.seq;

const rowOf = ({ id, epoch, seq }: Producer) => [id, epoch, seq];

const seqOf = (text: unknown): string | null =>
  typeof text === "string" ? ownText(text.slice(0, streamLimits.textCharsMax)) : null;

function producerOf(row: unknown): Producer | null {
  const [id, epoch, seq]: unknown[] = Array.isArray(row) ? row : [];
  if (typeof id !== "string" || id.length > streamLimits.textCharsMax) return null;
  return typeof epoch === "number" && typeof seq === "number" ? { id, epoch, seq } : null;
}

function parsed(text: string | null | undefined, charsMax: number): unknown {
  try {
    return text && text.length <= charsMax ? parseKnownNames(text) : null;
  } catch {
    return null;
  }
}
