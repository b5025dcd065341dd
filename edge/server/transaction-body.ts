// The body of an atomic commit: one JSON object, or lines of which the last is {"commit": {...}}.
//
// Promise: all of it is read and checked before anything is written. Lines too: their last one names the fence under which
// the first is written, and a slow upload must not hold up a partition's committed readers.

import { Buffer } from "node:buffer";
import type { Hash } from "node:crypto";
import { decodeUtf8 } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import { shapes } from "../contract/schemas.ts";
import type { CommitFields } from "../contract/transaction-schemas.ts";
import { asUtf8 } from "./charset.ts";
import { bodyEncoding } from "./content-encoding.ts";
import { LineIntake } from "./ndjson-intake.ts";
import { Block, isBlank, linesPerStep } from "./ndjson-records.ts";
import { parseRecord, parseRecords, type RecordInput } from "./record-json.ts";
import { parseJsonBody, wrongMediaType, type RouteContext } from "./route-context.ts";
import { takeObjectTurn, objectBytes, objectsIn, weighObjects } from "./object-turn.ts";
import { faultsOf } from "./validate.ts";

export type TopicRecord = RecordInput & { readonly topic: string };

export interface TransactionBody extends CommitFields {
  readonly records: readonly TopicRecord[];
}

/** A record's topic may stand behind its value: max.message.bytes is checked later. */
const messageBytesMax = limits.requestBodyBytesMax;

/** `hash` is given the bytes of the body. */
export async function readTransaction(
  call: RouteContext,
  hash: Hash | null,
): Promise<TransactionBody | Refusal> {
  const { mediaType, context, services } = call;
  if (mediaType === mediaTypes.json || mediaType === "") return await readJson(call, hash);
  if (mediaType !== mediaTypes.lines) return wrongMediaType(mediaType, call.route);
  const encoding = bodyEncoding(context.headers["content-encoding"]);
  if (encoding !== null && typeof encoding === "object") return encoding;
  const intake = new LineIntake(services, context.request, encoding);
  const stop = (): void => intake.stop(refuse("shutting_down", "The node is stopping"));
  services.closing.addEventListener("abort", stop);
  try {
    const body = await readLines(call, intake, hash);
    if ("ok" in body) intake.stop(body);
    return body;
  } finally {
    services.closing.removeEventListener("abort", stop);
  }
}

async function readJson(call: RouteContext, hash: Hash | null): Promise<TransactionBody | Refusal> {
  const bytes = await call.body();
  if (!(bytes instanceof Uint8Array)) return bytes;
  const crowded = await takeObjectTurn(call, bytes, limits.commitPartitionsMax);
  if (crowded !== null) return crowded;
  hash?.update(bytes);
  const text = decodeUtf8(asUtf8(bytes, call.context.headers[headerNames.contentType]));
  if (text === null) return refuse("invalid_request", "The body is not valid UTF-8");
  const step = (): Promise<void> => call.step();
  const input = await parseRecords(text, { messageBytesMax, step, form: "commit" });
  if (!input.ok) return input;
  weighObjects(call, { bytes: bytes.length, objects: objectsIn(input.records) });
  const fields = parseAs("Transaction", `{${input.members?.join(",") ?? ""}}`);
  return "ok" in fields ? fields : { ...fields, records: input.records as TopicRecord[] };
}

async function readLines(
  call: RouteContext,
  intake: LineIntake,
  hash: Hash | null,
): Promise<TransactionBody | Refusal> {
  const lines = new CommitLines();
  let line = 0;
  for (let bytes = await intake.next(); bytes !== null; bytes = await intake.next()) {
    if (!(bytes instanceof Uint8Array)) return bytes;
    hash?.update(bytes);
    call.charge("producer_byte_rate", bytes.length);
    lines.bytes += bytes.length;
    for (const block = new Block(bytes); block.line !== undefined; block.pass()) {
      line += 1;
      const refusal = lines.take(block.line);
      if (refusal !== null) {
        const members = { ...refusal.members, line };
        return { ...refusal, detail: `Line ${line}: ${refusal.detail}`, members };
      }
      if (line % linesPerStep !== 0) continue;
      intake.hold(lines.bytes);
      await call.step();
    }
    intake.hold(lines.bytes);
  }
  if (lines.commit !== null) return { ...lines.commit, records: lines.records };
  return refuse("invalid_request", 'Nothing was written: the last line must be {"commit": {}}');
}

class CommitLines {
  readonly records: TopicRecord[] = [];
  commit: CommitFields | null = null;
  /** About what they take in memory. */
  bytes = 0;

  /** `text` null: the line is not UTF-8. */
  take(text: string | null): Refusal | null {
    if (this.bytes > limits.commitBytesMax || this.records.length > limits.commitRecordsMax) {
      const detail = `One commit may have ${limits.commitRecordsMax} records and ${limits.commitBytesMax} bytes, counting ${objectBytes} more for each record and header`;
      return refuse("body_too_large", detail);
    }
    if (text === null) return refuse("invalid_request", "It is not valid UTF-8");
    if (isBlank(text)) return null;
    if (this.commit !== null) return refuse("invalid_request", "The commit must be the last line");
    if (/^\s*\{\s*"commit"/.test(text)) {
      const last = parseAs("CommitLine", text);
      if ("ok" in last) return last;
      this.commit = last.commit;
      return null;
    }
    const parsed = parseRecord(text, messageBytesMax, "commit");
    if (!parsed.ok) return parsed;
    this.records.push(parsed.record as TopicRecord);
    this.bytes += objectBytes * (1 + parsed.record.headers.length);
    return null;
  }
}

interface Shapes {
  readonly Transaction: CommitFields;
  readonly CommitLine: { readonly commit: CommitFields };
}

function parseAs<S extends keyof Shapes>(shape: S, text: string): Shapes[S] | Refusal {
  if (text.length > limits.adminBodyBytesMax) {
    const detail = `offsets, conditions and fence may have ${limits.adminBodyBytesMax} bytes together`;
    return refuse("body_too_large", detail);
  }
  const parsed = parseJsonBody(Buffer.from(text));
  if (!parsed.ok) return parsed;
  const [fault] = faultsOf(shapes[shape], parsed.value, "body");
  return fault === undefined ? (parsed.value as Shapes[S]) : refuse("invalid_request", fault);
}
