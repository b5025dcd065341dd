// A backup as its location holds it.
//
//   backups/0000000007.json                                  the manifest, written last: without it there is no backup 7
//   topics/<topic id>/<partition>/<first offset>.7-<writer>-<serial>.log      Kafka's batches, back to back, as in the tier
//
// A manifest is two lines of JSON, each with its CRC-32C: a summary, which a listing reads alone, and everything. It names
// objects of its own and of the manifest before it, never others; so an object that one manifest lacks is in no later one.
// Promise: what decodeManifest() returns has passed every check that needs no object. Left to others: requests (archive.ts).

import {
  fieldsOf,
  list,
  nullable,
  number,
  offset,
  oneOf,
  optional,
  pair,
  shape,
  text,
  type Reader,
} from "../broker/call-fields.ts";
import { crc32c } from "../bytes/crc32c.ts";
import { topicNameFault } from "../legal-topic-name.ts";
import { topicOf } from "../durable-streams/names.ts";
import { Fault } from "../errors.ts";
import { limits } from "../limits.ts";

const format = 1;
export const summaryBytesMax = 4_096;
/** About a million objects. */
export const manifestBytesMax = 256 * 1024 * 1024;
const objectBytesMax = 32 * 1024 * 1024;

export const count: Reader<number> = (value, name) => {
  if (offset(value, name) >= 0) return value as number;
  throw malformed(`${name} must not be negative`);
};

export const matching =
  (form: RegExp): Reader<string> =>
  (value, name) => {
    if (form.test(text(value, name))) return value as string;
    throw malformed(`${name} has a wrong form`);
  };

/** Ms since the epoch, which a Date can hold. */
export const time: Reader<number> = (value, name) => Math.min(count(value, name), 8.64e15);
export const uuid = matching(/^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/);
export const configs = list(pair(text, text));
/** One of a partition's last records, by which a later backup sees that the log is still the same. */
export const sample = nullable(shape({ offset: count, timestamp: number }));

/** Whole batches of committed records, by offset, all with leader epoch 0. */
const savedObject = shape({
  name: matching(/^\d{20}\.\d{1,10}-[\da-f]{16}-\d{1,15}$/),
  firstOffset: count,
  nextOffset: count,
  bytes: count,
  /** CRC-32C of the object. */
  sum: count,
  /** The smallest of its batches' largest timestamps; 2^53 - 1 where none has one. */
  oldest: number,
});

/** start ... objects ... stable ... tail ... end. */
const savedPartition = shape({
  start: count,
  /** No transaction was open below it, so the next backup goes on from here. */
  stable: count,
  end: count,
  sample,
  objects: list(savedObject),
  /** Without the transactions that were open. */
  tail: list(savedObject),
});

export const topicFields = {
  name: text,
  topicId: uuid,
  /** null: as many as nodes allow. */
  factor: nullable(count),
  configs,
  /** What its cluster gave to topics that do not say. */
  defaults: configs,
};
const savedTopic = shape({ ...topicFields, partitions: list(savedPartition) });

const position = shape({ topic: text, partition: count, offset: count, metadata: text });
export const savedGroup = shape({
  groupId: text,
  configs,
  /** Committed ones. */
  offsets: list(position),
  /** Of a share group: all before them is done. */
  startOffsets: list(position),
});

/** A row of the catalog of Durable Streams (durable-streams.ts). */
export const savedStream = shape({
  path: text,
  topicId: uuid,
  state: oneOf("live", "deleted"),
  contentType: matching(/^\P{Cc}*$/u),
  ttlSeconds: nullable(count),
  expiresAt: nullable(text),
  fork: nullable(shape({ source: text, offset: count, subOffset: count, base: count })),
});

/** Rows of S2's catalog (s2-streams.ts). */
export const savedS2Stream = shape({
  basin: shape({
    name: matching(/^[a-z\d-]{1,100}$/),
    createdAt: time,
    location: nullable(text),
    config: fieldsOf,
  }),
  name: matching(/^.+$/s),
  topicId: uuid,
  createdAt: time,
  config: fieldsOf,
  fence: optional(shape({ token: text, at: count })),
});

/** A row of a security table (access.ts). */
export const savedRow = shape({ table: text, key: text, row: (value: unknown) => value });

/** What ran in the cluster, and is not restored but can be made again (definitions.ts). */
const savedDefinition = shape({
  kind: oneOf("connector", "sql", "app", "subscription", "webhook"),
  name: text,
  /** The principal whose rights it had. */
  owner: text,
  state: oneOf("running", "paused", "stopped", "ended"),
  /** Without the secrets; of SQL, `{sql}`. null: the backup's key may not read them. */
  settings: nullable(fieldsOf),
  /** Names of the settings that a person must give. */
  secrets: list(text),
  /** For who makes it again. SQL has one only if it begins anew. */
  remark: nullable(text),
});

export const clusterFields = {
  clusterId: uuid,
  /** The `aud` of its tokens: its id, unless it had taken another's place itself. */
  audience: uuid,
  /** When offsets and ends were noted. */
  takenAt: time,
  auth: text,
  groups: list(savedGroup),
  streams: list(savedStream),
  s2Streams: list(savedS2Stream),
  access: list(savedRow),
  /** None where --topic was given. null: version 0.2 took the backup, or answered for it. */
  definitions: nullable(list(savedDefinition)),
  /** For a person: what the cluster had, and the backup lacks. */
  notes: list(text),
};

const manifest = shape({
  ...clusterFields,
  /** From 1. */
  number: count,
  /** As given by --topic; empty: all. */
  selection: list(text),
  topics: list(savedTopic),
});

const summary = shape({
  format: count,
  number: count,
  clusterId: uuid,
  takenAt: time,
  topics: count,
  groups: count,
  bytes: count,
  /** "all" or "some". */
  selection: text,
});

export type SavedObject = ReturnType<typeof savedObject>;
export type SavedPartition = ReturnType<typeof savedPartition>;
export type SavedTopic = ReturnType<typeof savedTopic>;
export type SavedGroup = ReturnType<typeof savedGroup>;
export type SavedStream = ReturnType<typeof savedStream>;
export type SavedS2Stream = ReturnType<typeof savedS2Stream>;
export type SavedRow = ReturnType<typeof savedRow>;
export type SavedDefinition = ReturnType<typeof savedDefinition>;
export type Manifest = ReturnType<typeof manifest>;
export type Summary = ReturnType<typeof summary>;

/** An object with the partition that it belongs to. */
export interface PlacedObject extends SavedObject {
  readonly topicId: string;
  readonly partition: number;
}

export const manifestKey = (backup: number): string =>
  `backups/${String(backup).padStart(10, "0")}.json`;

export const objectKey = ({ topicId, partition, name }: PlacedObject): string =>
  `topics/${topicId}/${partition}/${name}.log`;

/** By partition and offset. */
export function objectsOf({ topicId, partitions }: SavedTopic): PlacedObject[] {
  return partitions.flatMap(({ objects, tail }, partition) =>
    [...objects, ...tail].map((object) => ({ ...object, topicId, partition })),
  );
}

export const hasOffsets = ({ offsets, startOffsets }: SavedGroup): boolean =>
  offsets.length + startOffsets.length > 0;

export const bytesOf = (objects: readonly SavedObject[]): number =>
  objects.reduce((sum, { bytes }) => sum + bytes, 0);

export function summaryOf({ topics, groups, selection, ...of }: Manifest): Summary {
  return {
    format,
    number: of.number,
    clusterId: of.clusterId,
    takenAt: of.takenAt,
    topics: topics.length,
    groups: groups.length,
    bytes: bytesOf(topics.flatMap(objectsOf)),
    selection: selection.length === 0 ? "all" : "some",
  };
}

export function encodeManifest(of: Manifest): Uint8Array {
  const lines = [summaryOf(of), of].map((value) => {
    const json = JSON.stringify(value);
    return `{"sum":${crc32c(Buffer.from(json))},"value":${json}}\n`;
  });
  return Buffer.from(lines.join(""));
}

/** Of the first summaryBytesMax of a manifest, or more. Throws Fault: invalid_request for damage, unsupported_version. */
export function decodeSummary(bytes: Uint8Array): Summary {
  const value = lineAt(bytes, 0);
  const found = shape({ format: count })(value, "summary").format;
  if (found === format) return summary(value, "summary");
  const detail = `Cannot read a backup of format ${found}: a newer version of Rivulet has written it`;
  throw new Fault("unsupported_version", detail);
}

/** Throws as decodeSummary() does. */
export function decodeManifest(bytes: Uint8Array): Manifest {
  const told = decodeSummary(bytes);
  const found = manifest(lineAt(bytes, bytes.indexOf(newline) + 1), "manifest");
  if (JSON.stringify(summaryOf(found)) !== JSON.stringify(told))
    throw malformed("its two lines disagree");
  if (new Set(found.topics.map(({ name }) => name)).size < found.topics.length)
    throw malformed("it has a topic twice");
  for (const { name, partitions } of found.topics) {
    if (topicNameFault(name) !== null) throw malformed("a topic's name is not legal");
    if (partitions.length > limits.partitionsPerTopicMax || !partitions.every(isOrdered))
      throw malformed(`the partitions of ${name} are not in order`);
  }
  return found;
}

const newline = 10;

/** A line for each fork among the streams whose source is not: its topic has only its own appends. */
export function notesOnForks(streams: readonly SavedStream[]): string[] {
  const paths = new Set(streams.map(({ path }) => path));
  return streams.flatMap(({ path, fork }) =>
    fork === null || paths.has(fork.source)
      ? []
      : `${topicOf(path)} is a fork, and a stream only with its source: add --topic ${topicOf(fork.source)}`,
  );
}

function lineAt(bytes: Uint8Array, at: number): unknown {
  const line = Buffer.from(bytes.subarray(at, Math.max(at, bytes.indexOf(newline, at))));
  const [head, sum] = /^\{"sum":(\d+),"value":/.exec(line.toString("latin1", 0, 40)) ?? [""];
  const json = line.subarray(head.length, -1);
  if (crc32c(json) !== Number(sum)) throw malformed("it fails its checksum");
  try {
    return JSON.parse(json.toString());
  } catch {
    throw malformed("it is no JSON");
  }
}

function isOrdered({ start, stable, end, objects, tail }: SavedPartition): boolean {
  const all = [...objects, ...tail];
  const isInPlace = ({ firstOffset, nextOffset, bytes }: SavedObject, at: number): boolean =>
    firstOffset >= (all[at - 1]?.nextOffset ?? 0) &&
    nextOffset > Math.max(firstOffset, start) &&
    nextOffset <= (at < objects.length ? stable : end) &&
    bytes > 0 &&
    bytes <= objectBytesMax;
  return start <= end && stable <= end && all.every(isInPlace);
}

const malformed = (why: string): Fault => new Fault("invalid_request", why);
