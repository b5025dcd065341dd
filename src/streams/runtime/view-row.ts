// Views in the log: their definitions and rows in an app's changelog, and the topic by which a name finds its app.
//
//   topic view.NAME, newest record: {"app": "shop"}  -->  topic shop-changelog, keys "v" NAME 00 KEY
//
// Promise: a row carries its own JSON text, so every node answers with the very text that the app made.

import { Buffer } from "node:buffer";
import { namesOf } from "../../app-names.ts";
import { findTopic, unless } from "../../jobs/client-errors.ts";
import { topicOrNew } from "../../jobs/derived-topics.ts";
import { pack } from "msgpackr";
import type { Client } from "../../../edge/client/client.ts";
import { toArray } from "../../dataflow/key-bytes.ts";
import type { View, ViewRow } from "../../dataflow/ports.ts";
import type { ViewChange } from "../../dataflow/topology.ts";
import { Fault } from "../../errors.ts";
import { topicOfView, type ViewColumn } from "../../views/table.ts";
import { tags, textOf, type ChangelogRecord } from "./changelog-format.ts";

export interface ViewDefinition {
  readonly name: string;
  /** Left out: the members of its rows' JSON, as they come. Later versions of an app may only add some at the end. */
  readonly columns?: readonly ViewColumn[];
  /** Each by the names of its columns. */
  readonly indexes: readonly (readonly string[])[];
}

export type Cell = number | bigint | string | Uint8Array | null;

export interface StoredRow {
  /** An object, by column. */
  readonly json: string;
  /** One for each declared column. */
  readonly cells?: readonly Cell[];
}

/** Of a view whose columns are known beforehand, as those of a SQL table. */
export interface ViewLayout {
  readonly columns: readonly ViewColumn[];
  rowOf(row: ViewRow): Required<StoredRow>;
}

/** Throws TypeError for a name that no topic could have. */
export function definitionOf(
  { name, index = [] }: View,
  layout: ViewLayout | undefined,
): ViewDefinition {
  if (!/^[\w.-]{1,200}$/.test(name))
    throw new TypeError(
      `Cannot name a view "${name}": use up to 200 letters, digits, ".", "_" and "-"`,
    );
  return {
    name,
    ...(layout && { columns: layout.columns }),
    indexes: index.map((one) => [one].flat()),
  };
}

export function viewRecord(
  { view, id, row }: ViewChange,
  layout: ViewLayout | undefined,
): ChangelogRecord {
  const key = toArray(`${String.fromCharCode(tags.view)}${view.toLowerCase()}\0${id}`);
  if (row === undefined) return { key, value: null };
  const { json, cells }: StoredRow = layout?.rowOf(row) ?? { json: jsonOf(row) };
  return { key, value: pack([json, cells ?? null]) };
}

/** Key and window, then the value's members; a value that has none, or one of those names, is the member `value`. */
function jsonOf({ key, window, value }: ViewRow): string {
  const head = { key, windowStart: window?.start, windowEnd: window?.end };
  const isSpread =
    Object.prototype.toString.call(value) === "[object Object]" &&
    Object.keys(head).every(
      (name) =>
        !(name in (value as object)) || (name === "key" && (value as typeof head).key === key),
    );
  const json = JSON.stringify({ ...head, ...(isSpread ? (value as object) : { value }) }, asJson);
  if (key === undefined || !/^\{"\d/.test(json)) return json;
  // An object lists numeric names first, and only the first members get columns.
  const members = JSON.stringify({ ...(value as object), key: undefined }, asJson);
  return `${JSON.stringify(head, asJson).slice(0, -1)},${members.slice(1)}`;
}

function asJson(this: Record<string, unknown>, name: string, value: unknown): unknown {
  const given = this[name];
  if (typeof given === "bigint")
    return (JSON as unknown as { rawJSON(text: string): unknown }).rawJSON(String(given));
  if (typeof given !== "object") return value;
  if (given instanceof Uint8Array) return Buffer.from(given).toString("base64");
  if (given instanceof Map) return Object.fromEntries(given);
  return given instanceof Set ? [...given] : value;
}

/** Makes the name lead to the app. Throws Fault `view_name_taken` while it leads to another that has a changelog. */
export async function claimView(
  client: Client,
  { view, app }: { view: string; app: string },
  signal: AbortSignal,
): Promise<void> {
  const topic = topicOfView(view);
  await topicOrNew(client, topic, {
    partitions: 1,
    configs: { "cleanup.policy": "compact" },
    inputs: [],
    signal,
  });
  const { app: owner, nextOffset: expectedOffset } = await claimOf(client, topic, signal);
  if (owner === app) return;
  const isFree =
    owner === null ||
    (await findTopic(client, namesOf(owner).changelog, { signal }).then(
      (found) => found === null,
      unless("topic_authorization_failed"),
    ));
  if (!isFree)
    throw new Fault(
      "view_name_taken",
      `Cannot make the view ${view}: the app ${owner} has one of that name`,
    );
  await client.send(
    topic,
    { key: "app", value: { app } },
    { partition: 0, expectedOffset, signal },
  );
}

/** What the topic of a view says. */
export async function claimOf(
  client: Client,
  topic: string,
  signal?: AbortSignal,
): Promise<{ app: string | null; nextOffset: number }> {
  const one = { maxRecords: 1, ...(signal && { signal }) };
  const { records, partitions } = await client.read(topic, { ...one, from: { last: 1 } });
  // `last` counts offsets, which jump behind a loss or a restore.
  const claim = records.at(0) ?? (await client.readBackwards(topic, one)).records.at(0);
  return { app: appIn(claim?.value ?? null), nextOffset: partitions[0].nextOffset };
}

/** null: the record is no claim. */
export const appIn = (value: Uint8Array | null): string | null =>
  value && (/^\{"app":"([\w.-]+)"\}$/.exec(textOf(value))?.[1] ?? null);
