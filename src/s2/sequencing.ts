// What becomes of appends that meet a stream's end: their conditions, their timestamps, their commands. Pure.

import { encodeUtf8 } from "../bytes/unicode.ts";
import type { NewRecord, RecordHeader } from "../records/batch-builder.ts";
import type { Timestamping } from "./config.ts";
import { s2Error, S2Error } from "./errors.ts";
import { commandOf, ownHeaders, type AppendAck, type AppendInput } from "./records.ts";

/** All that an append depends on. */
export interface StreamEnd {
  /** Of the next record. */
  readonly seqNum: number;
  /** Of the last record; none that follows has a lower one. */
  readonly timestamp: number;
  /** null: the log tells none here. */
  readonly token: string | null;
  /** The catalog's, which counts then; without one, "". It is written to no record: a fence may be on its way there. */
  readonly copiedToken?: string | undefined;
  readonly isClosed: boolean;
}

export interface Append {
  readonly input: AppendInput;
  readonly timestamping: Timestamping;
  /** Behind an append that failed, no other of its session is written. */
  readonly session: { hasFailed: boolean };
}

export interface Sequenced {
  /** In the order of the appends. */
  readonly outcomes: readonly (Omit<AppendAck, "tail"> | S2Error)[];
  /** To be written as one batch, if the stream still ends where it did. */
  readonly records: readonly NewRecord[];
  readonly end: StreamEnd;
  /** Records before it are to be deleted. */
  readonly trimBefore: number;
}

/** `now`: the time of arrival, ms. */
export function sequence(before: StreamEnd, appends: readonly Append[], now: number): Sequenced {
  const records: (NewRecord & { readonly headers: RecordHeader[] })[] = [];
  const failed = new Set<Append["session"]>();
  const end = { ...before };
  let trimBefore = 0;
  const outcomes = appends.map((append) => {
    const { input, timestamping, session } = append;
    const refusal = session.hasFailed || failed.has(session) ? aborted() : refusalAt(end, append);
    if (refusal !== null) failed.add(session);
    if (refusal !== null) return refusal;
    const positions = input.records.map((record) => {
      const wanted = timestamping.mode === "arrival" ? now : (record.timestamp ?? now);
      const timestamp = timestamping.uncapped ? wanted : Math.min(wanted, now);
      end.timestamp = Math.max(end.timestamp, timestamp);
      const headers: RecordHeader[] = [...record.headers];
      if (end.timestamp !== now) headers.push(own("timestamp", String(end.timestamp)));
      if (input.closes) headers.push(own("closed", ""));
      records.push({ key: null, value: record.body, headers, timestamp: now });
      const command = commandOf(record);
      if (command?.kind === "fence") end.token = command.token;
      if (command?.kind === "trim")
        trimBefore = Math.max(trimBefore, Math.min(command.before, end.seqNum + 1));
      return { seq_num: end.seqNum++, timestamp: end.timestamp };
    });
    end.isClosed = input.closes === true;
    return { start: positions[0], end: { seq_num: end.seqNum, timestamp: end.timestamp } };
  });
  if (end.token !== null) records.at(-1)?.headers.push(own("fence", end.token));
  return { outcomes, records, end, trimBefore };
}

function refusalAt(end: StreamEnd, { input, timestamping }: Append): S2Error | null {
  const { fencingToken, matchSeqNum, records } = input;
  const token = end.token ?? end.copiedToken ?? "";
  if (end.isClosed) return s2Error("stream_deletion_pending", "The stream is being deleted");
  if (fencingToken !== undefined && fencingToken !== token)
    return new S2Error(412, { fencing_token_mismatch: token });
  if (matchSeqNum !== undefined && matchSeqNum !== end.seqNum)
    return new S2Error(412, { seq_num_mismatch: end.seqNum });
  if (timestamping.mode === "client-require" && records.some((one) => one.timestamp === undefined))
    return s2Error("invalid", "This stream requires a timestamp of each record");
  return null;
}

const aborted = () => s2Error("unavailable", "An earlier append of the session has failed");

const own = (which: keyof typeof ownHeaders, text: string): RecordHeader => [
  ownHeaders[which],
  encodeUtf8(text),
];
