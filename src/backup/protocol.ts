// What `rivulet backup` and `rivulet restore` ask a node, in MessagePack: { clusterId, verb, question }. The commands hold the
// location and its keys; a node keeps nothing between two questions, so any may answer, and every verb may be repeated.
//
// Promise: both sides read the other's words field by field. Left to others: answering (answers.ts), asking (cluster-client.ts).

import {
  bytes,
  flag,
  list,
  nullable,
  number,
  oneOf,
  optional,
  shape,
  text,
} from "../broker/call-fields.ts";
import {
  clusterFields,
  count,
  sample,
  savedGroup,
  savedRow,
  savedS2Stream,
  savedStream,
  time,
  topicFields,
  uuid,
} from "./manifest.ts";

/** Of the batches in one question or answer; a single one may have more. */
export const pageBytes = 4 * 1024 * 1024;
/** A node appends those of one question at once. */
export const pageBatchesMax = 2_000;
/** Rows of security tables, streams, or offsets, in one question. */
export const rowsMax = 100;

const selection = {
  /** Names, or prefixes that end in "*"; empty: all. */
  topics: list(text, 10_000),
  /** The region in which the backup lies, for placement.only; null: not told. */
  storedIn: nullable(text),
};
const cutTopic = shape({
  ...topicFields,
  /** delete.retention.ms; null: it is not compacted. */
  tombstoneMs: nullable(number),
  /** When it came from a backup under the id that it had. Left out: it did not, or version 0.2 answers. */
  restoredAt: optional(number),
  /** `bytes`: what the log holds; told of compacted topics only. */
  partitions: list(shape({ start: count, stable: count, end: count, bytes: count })),
});
const source = { topic: text, topicId: text, partition: count };
/** `origin` tells the restore's own topic from any other of that name. */
const target = { topic: text, origin: text, partition: count };
/** `name` is the one that it gets here. */
const restoredTopic = shape({ ...topicFields, origin: text, partitions: count, keepsId: flag });
const nothing = shape<object>({});

/** `route`: "reads" need describe on the cluster and read on their topics; "changes" need alter on the cluster. */
export const exchanges = {
  identify: { route: "reads", question: nothing, answer: shape({ clusterId: uuid, auth: text }) },
  /** The cluster at one moment (cut.ts). Credentials need alter on the cluster. */
  cut: {
    route: "reads",
    question: shape({ ...selection, withCredentials: flag }),
    answer: shape({ ...clusterFields, topics: list(cutTopic) }),
  },
  /** Whether another record lies in the sample's place, and a new sample before `end`. */
  compare: {
    route: "reads",
    question: shape({ ...source, sample, end: count }),
    answer: shape({ differs: flag, sample }),
  },
  /** Batches as they lie, back to back. None: the log starts later now. */
  read: {
    route: "reads",
    question: shape({ ...source, offset: count, isolation: oneOf("committed", "uncommitted") }),
    answer: shape({
      batches: bytes,
      aborted: list(shape({ producerId: number, firstOffset: count, markerOffset: count })),
      logStartOffset: count,
    }),
  },
  /** A backup is complete (age.ts). */
  finish: {
    route: "reads",
    question: shape({ ...selection, location: text, takenAt: time, everyMs: nullable(count) }),
    answer: nothing,
  },
  /** Makes the topic, unless it is there. `ends`: of its partitions, while it is "begun". */
  begin: {
    route: "changes",
    question: shape({ topic: restoredTopic, isDryRun: flag }),
    answer: shape({
      /** "taken": another topic has the name, and `notes` say which. */
      state: oneOf("new", "begun", "opening", "restored", "taken"),
      ends: list(count),
      notes: list(text),
    }),
  },
  /** Brings a log that ends at `from` or later up to `nextOffset`. */
  append: {
    route: "changes",
    question: shape({
      ...target,
      from: count,
      batches: bytes,
      nextOffset: count,
      logStartOffset: count,
    }),
    answer: nothing,
  },
  /** CRC-32C of the batches that readers get, as an object would hold them. */
  sum: {
    route: "changes",
    question: shape({ ...target, from: count, end: count }),
    answer: shape({ sum: count }),
  },
  /** Sets its offsets, which must be in topics that are being restored. */
  group: { route: "changes", question: savedGroup, answer: nothing },
  /** Gives the topic its configs and lets clients write. `oldest` null: retention.ms is taken as it was. */
  open: {
    route: "changes",
    question: shape({
      topic: restoredTopic,
      bounds: list(shape({ start: count, end: count })),
      takenAt: time,
      oldest: nullable(number),
    }),
    answer: shape({ notes: list(text) }),
  },
  /** Both make streams of restored topics again. */
  streams: {
    route: "changes",
    question: shape({ streams: list(savedStream, rowsMax) }),
    answer: nothing,
  },
  s2Streams: {
    route: "changes",
    question: shape({ streams: list(savedS2Stream, rowsMax) }),
    answer: nothing,
  },
  /** Adds the rows that are not there, and tells them in words. */
  access: {
    route: "changes",
    question: shape({ rows: list(savedRow, rowsMax), isDryRun: flag }),
    answer: shape({ added: list(text) }),
  },
  /** From now on tokens must be made out to it. */
  audience: { route: "changes", question: shape({ audience: uuid }), answer: nothing },
} as const;

export type Verb = keyof typeof exchanges;
export type RouteName = (typeof exchanges)[Verb]["route"];
export type Question<V extends Verb> = ReturnType<(typeof exchanges)[V]["question"]>;
export type Answer<V extends Verb> = ReturnType<(typeof exchanges)[V]["answer"]>;
export type CutTopic = ReturnType<typeof cutTopic>;
export type RestoredTopic = ReturnType<typeof restoredTopic>;

export const envelope = shape({
  /** Which cluster is meant; null: whichever answers. */
  clusterId: nullable(text),
  verb: oneOf(...(Object.keys(exchanges) as Verb[])),
  question: (value: unknown) => value,
});

/** Which names --topic takes: "orders.*" is a prefix, as in ACLs. No pattern takes all. A name costs by its length, however
 *  many patterns there are. */
export function selectorOf(patterns: readonly string[]): (name: string) => boolean {
  const all = new Set(patterns);
  const lengths = new Set(patterns.filter((one) => one.endsWith("*")).map((one) => one.length - 1));
  return (name) => {
    for (let end = 0; lengths.size > 0 && end <= name.length; end += 1)
      if (lengths.has(end) && all.has(`${name.slice(0, end)}*`)) return true;
    return all.size === 0 || all.has(name);
  };
}
