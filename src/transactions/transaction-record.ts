// The state of a transactional id, and its record in __transaction_state: Kafka's TransactionLogKey and -Value.
//
//   key     int16 0 | transactional id              value   int16 version | fields | tagged fields       null: the id is gone
//
// Each record holds the whole state. What only we know stands in tagged fields from 10,000 on, which Kafka passes over.
// Left to others: which state follows which (transitions.ts).

import { Buffer } from "node:buffer";
import type { LogRecord } from "../coordinator/machine.ts";
import { compileDecoder, compileEncoder, encodeVersioned } from "../schema/compiler.ts";
import {
  array,
  bytes,
  int16,
  int32,
  int64,
  int8,
  list,
  string,
  uuid,
  type Read,
} from "../schema/field.ts";
import { WireReader } from "../schema/wire-reader.ts";

/** Each stands at Kafka's number for it. */
const statuses = [
  "Empty",
  "Ongoing",
  "PrepareCommit",
  "PrepareAbort",
  "CompleteCommit",
  "CompleteAbort",
] as const;
export type Status = (typeof statuses)[number];

const keyFields = { transactionalId: string() };

const topicFields = {
  topic: string(),
  partitions: list(int32()),
  /** Markers go by it: the name may be another topic's by then. */
  topicId: uuid({ tag: 10_000 }),
};

const valueFields = {
  producerId: int64(),
  producerEpoch: int16(),
  timeoutMs: int32(),
  status: int8(),
  topics: array(topicFields, { nullable: 0 }),
  /** Both in ms since the epoch; startTime -1: there was no transaction yet. */
  updateTime: int64(),
  startTime: int64(),
  /** With previousEpoch: who it was before the last raise, so that a repeated request is known; -1: that one is fenced. */
  previousProducerId: int64({ tag: 0, default: -1 }),
  /** Takes over when the markers are written, for the epochs are used up; -1: none does. */
  nextProducerId: int64({ tag: 1, default: -1 }),
  /** Of the protocol, as the client spoke it last. */
  version: int16({ tag: 2 }),
  previousEpoch: int16({ tag: 10_000, default: -1 }),
  /** Of its newest transaction; each has a larger one (partition/transaction-rules.ts). */
  serial: int64({ tag: 10_001 }),
  /** What atomic commits must show; 0: the id is no fence. Apart from the producer's epoch, which each commit raises. */
  fenceEpoch: int64({ tag: 10_002 }),
  /** Both of an atomic commit with an idempotency key, else empty; the receipts only once it is committed. */
  bodyHash: string({ tag: 10_003 }),
  /** UTF-8; those of a large commit are longer than a string may be. */
  receipts: bytes({ tag: 10_004 }),
};

export type TopicPartitions = Read<typeof topicFields>;

export interface TransactionState extends Omit<
  Read<typeof valueFields>,
  "status" | "topics" | "receipts"
> {
  readonly status: Status;
  readonly topics: readonly TopicPartitions[];
  readonly receipts: string;
}

export interface TransactionRecord {
  readonly transactionalId: string;
  readonly state: TransactionState | null;
}

const keyFormat = { version: 0, isFlexible: false };
const valueFormat = { version: 1, isFlexible: true };
const encodeKey = compileEncoder(keyFields, keyFormat);
const decodeKey = compileDecoder(keyFields, keyFormat);
const encodeValue = compileEncoder(valueFields, valueFormat);
const decodeValue = compileDecoder(valueFields, valueFormat);

export function encodeRecord({ transactionalId, state }: TransactionRecord): LogRecord {
  const key = encodeVersioned(keyFormat.version, encodeKey, { transactionalId });
  if (state === null) return { key, value: null };
  const receipts = state.receipts === "" ? undefined : Buffer.from(state.receipts);
  const fields = { ...state, status: statuses.indexOf(state.status), receipts };
  return { key, value: encodeVersioned(valueFormat.version, encodeValue, fields) };
}

/** null: of a type or version that this program does not know. Throws WireFault for bytes that are no such record. */
export function decodeRecord({ key, value }: LogRecord): TransactionRecord | null {
  const ofKey = new WireReader(key);
  if (ofKey.int16() !== keyFormat.version) return null;
  const { transactionalId } = decodeKey(ofKey);
  if (value === null) return { transactionalId, state: null };
  const ofValue = new WireReader(value);
  if (ofValue.int16() !== valueFormat.version) return null;
  const fields = decodeValue(ofValue);
  const [topics, receipts] = [fields.topics ?? [], Buffer.from(fields.receipts).toString()];
  const state = { ...fields, status: statuses[fields.status], topics, receipts };
  return { transactionalId, state };
}
