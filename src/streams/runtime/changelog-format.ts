// What lies in an app's changelog: a compacted topic with one partition a shard. The first byte of a key tells which.
//
//   s KEY           a row of the operators' state
//   v NAME 00 KEY   a row of a view (view-row.ts)
//   d               the views' definitions, as JSON
//   e               the end of an epoch, as JSON: how far each input was dealt with. The last record of every epoch
//   p N, h          the parts of an epoch too large for one commit, and their number (huge-epoch.ts)
//
// Promise: a null value deletes; the records up to any `e` are the whole state for its positions.

import { Buffer } from "node:buffer";
import { isJump } from "../../quantities.ts";
import type { TopicPosition } from "./input-topic.ts";
import type { Heard } from "./stream-time.ts";

export interface ChangelogRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

export const tags = {
  state: 0x73,
  view: 0x76,
  views: 0x64,
  end: 0x65,
  part: 0x70,
  huge: 0x68,
} as const;

export interface EpochEnd {
  readonly format: 1;
  /** Of the operators that made the state. */
  readonly fingerprint: string;
  /** With several shards: see Graph.routes(). */
  readonly routes?: readonly string[] | undefined;
  /** When it was committed, by the task's clock; ms since the Unix epoch. */
  readonly time: number;
  readonly inputs: Positions;
  /** Of inputs that only earlier versions of the app had, which may come back. */
  readonly former?: Positions | undefined;
  /** Inputs that are not there yet: all that they will hold is new, whatever `from` says. */
  readonly awaited?: readonly string[] | undefined;
  /** With several shards: what each has told of its time. */
  readonly heard?: Heard | undefined;
}

/** By topic. */
export type Positions = Readonly<Record<string, TopicPosition>>;

/** Who has not seen a changelog's end for longer may have missed tombstones that are gone. */
export const trustMsOf = (deleteRetentionMs: string | number | undefined): number =>
  Number(deleteRetentionMs ?? defaultDeleteRetentionMs) / 2;

export const defaultDeleteRetentionMs = 7 * 24 * 3_600_000;

/** Whether a jump has taken the place of `last`, the last offset that a reader has applied (-1: none). Only if the log's end has
 *  jumped, `next` is asked where the log goes on from there. Damage is no loss: the reader may have all that is left. */
export async function hasLost(
  { last, endBefore, end }: Record<"last" | "endBefore" | "end", number>,
  next: () => Promise<number | undefined>,
): Promise<boolean> {
  try {
    return last >= 0 && isJump(end - endBefore) && isJump(((await next()) ?? Infinity) - last);
  } catch (error) {
    if ((error as { code?: unknown }).code === "storage_damaged") return false;
    throw error;
  }
}

export const resetAdvice =
  "An app needs `rivulet apps reset APP`; a SQL query must be dropped and made again";

/** In place of the log's advice to go on behind the damage, which would leave a hole in the state. */
export const damageText = (topic: string, offset: number): string =>
  `Cannot read offset ${offset} of ${topic}: it is damaged. Where another replica has it, try again in a few seconds. Else the state must be computed anew. ${resetAdvice}`;

export function tagged(tag: number, rest: Uint8Array): Uint8Array {
  const key = Buffer.allocUnsafe(1 + rest.length);
  key[0] = tag;
  key.set(rest, 1);
  return key;
}

export const jsonRecord = (tag: number, value: unknown): ChangelogRecord => ({
  key: Uint8Array.of(tag),
  value: Buffer.from(JSON.stringify(value)),
});

export const textOf = (value: Uint8Array): string => new TextDecoder().decode(value);
