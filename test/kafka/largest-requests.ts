// For each list of each request in the table of APIs: the request in which that list is long, and those around it have one
// element. Names are those of a topic that is there, or all different.

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { apis } from "../../src/kafka/api-table.ts";
import { limits } from "../../src/limits.ts";
import type { Field, Fields } from "../../src/schema/field.ts";
import { batchOf } from "../partition/batches.ts";
import type { Asked } from "./wire-client.ts";

/** Whoever asks makes it first. */
export const wideTopic = { name: "wide", partitions: 1_000 };

export interface LongRequest {
  /** "Fetch 12 topics.partitions" */
  readonly what: string;
  /** The list's own bound. */
  readonly max: number;
  readonly asked: (length: number) => Asked;
}

/** Each in the latest version that has the list and calls topics by name. */
export const longRequests: readonly LongRequest[] = apis.flatMap(({ name, request, versions }) =>
  listsOf(request, versions[1]).map(({ path, version, max }) => ({
    what: `${name} ${version} ${path.join(".")}`,
    max: path.includes("partitionData") ? limits.partitionsPerNodeMax : max,
    asked: (length) => ({ name, version, body: structOf(request, { path, length, at: null }) }),
  })),
);

function fieldsOf({ of }: Field): Fields | null {
  return of === null || typeof of["kind"] === "string" ? null : (of as Fields);
}

function listsOf(
  fields: Fields,
  latest: number,
): { path: string[]; version: number; max: number }[] {
  return Object.entries(fields).flatMap(([name, field]) => {
    if (field.kind !== "array") return [];
    const inner = fieldsOf(field) ?? {};
    const version = Math.min(latest, field.to, (inner["name"] ?? inner["topic"])?.to ?? latest);
    return [{ path: [], version, max: field.max }, ...listsOf(inner, version)].map((one) => ({
      ...one,
      path: [name, ...one.path],
    }));
  });
}

interface Place {
  /** From here to the long list. */
  readonly path: readonly string[];
  readonly length: number;
  /** In the long list; null: outside it. */
  readonly at: number | null;
}

const batch = batchOf({ values: ["x"], timestamp: Date.now() }, createSlabPool()).bytes;

/** Without which a request would be refused before its lists are looked at. */
const given: Readonly<Record<string, unknown>> = {
  acks: -1,
  timeoutMs: 60_000,
  sessionTimeoutMs: 30_000,
  rebalanceTimeoutMs: 1,
  records: [batch],
  partitionMaxBytes: 1_000,
  resourceType: 2,
  numPartitions: -1,
  replicationFactor: -1,
  validateOnly: true,
  memberId: "",
};

function structOf(fields: Fields, place: Place): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, field]) => [
      name,
      given[name] ?? valueOf(name, field, place),
    ]),
  );
}

function valueOf(name: string, field: Field, { path, length, at }: Place): unknown {
  if (field.kind === "string" && field.default !== null)
    return at === null ? wideTopic.name : `n${at}`;
  if (field.kind === "int32" && /^(index|partition(Index)?|)$/.test(name)) return at ?? 0;
  if (field.kind !== "array" || name !== path[0]) return undefined;
  const inner = fieldsOf(field);
  const element = (index: number | null): unknown => {
    const place = { path: path.slice(1), length, at: index };
    return inner === null ? (valueOf("", field.of as Field, place) ?? 0) : structOf(inner, place);
  };
  return path.length > 1 ? [element(null)] : Array.from({ length }, (_, index) => element(index));
}
