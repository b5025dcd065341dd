// The documents and changes of one collection as Debezium's events, in which a document is JSON text.

import type { Buffer } from "node:buffer";
import { optional, structSchema, type Schema, type Struct } from "../../data.ts";
import type { Batch } from "../capture/batch.ts";
import {
  claimTopic,
  int32,
  int64Schema,
  momentOf,
  named,
  schemaName,
  sourceSchema,
  sourceVersion,
  string,
  transactionBlock,
  type SnapshotMark,
} from "../capture/envelope.ts";
import { fieldsOf, jsonOf, stringOf, type Element, type Style } from "./document-text.ts";
import type { MongodbContext, Namespace } from "./settings.ts";

const json = optional(named("string", "data.Json"));

const source = sourceSchema("mongo", {
  collection: string,
  ord: int32,
  lsid: optional(string),
  txnNumber: optional(int64Schema),
  wallTime: optional(int64Schema),
});

const truncatedArray = structSchema("io.debezium.connector.mongodb.changestream.truncatedarray", [
  ["field", string],
  ["size", int32],
]);

const updateDescription: Schema = {
  ...structSchema("io.debezium.connector.mongodb.changestream.updatedescription", [
    ["removedFields", { type: "array", optional: true, items: string }],
    ["updatedFields", json],
    [
      "truncatedArrays",
      { type: "array", optional: true, items: { ...truncatedArray, version: 1 } },
    ],
  ]),
  optional: true,
  version: 1,
};

const operations: Readonly<Record<string, string>> = {
  insert: "c",
  update: "u",
  replace: "u",
  delete: "d",
};

/** The fields of a change stream's document. */
export type ChangeDocument = ReadonlyMap<string, Element>;

interface Event {
  readonly op: string;
  readonly id: Element;
  readonly before?: Element | undefined;
  readonly after?: Element | undefined;
  readonly update?: Element | undefined;
  readonly source: Struct;
}

export class CollectionEvents {
  readonly #context: MongodbContext;
  readonly #namespace: Namespace;
  readonly #frame: {
    readonly topic: string;
    readonly keySchema: Schema;
    readonly valueSchema: Schema;
  };
  readonly #styles: Readonly<Record<"key" | "document" | "update", Style>>;

  constructor(
    context: MongodbContext,
    namespace: Namespace,
    decimalText: (bytes: Buffer) => string,
  ) {
    const { config } = context;
    const id = `${namespace.db}.${namespace.coll}`;
    this.#context = context;
    this.#namespace = namespace;
    this.#frame = {
      topic: claimTopic(context, id),
      keySchema: structSchema(schemaName(config, `${id}.Key`), [["id", string]]),
      valueSchema: structSchema(schemaName(config, `${id}.Envelope`), [
        ["before", json],
        ["after", json],
        ["updateDescription", updateDescription],
        ["source", source],
        ["op", optional(string)],
        ["ts_ms", optional(int64Schema)],
        ["transaction", transactionBlock],
      ]),
    };
    const isHidden = hiddenFields(config["field.exclude.list"], namespace);
    this.#styles = {
      key: { mode: "relaxed", comma: ",", decimalText },
      document: { mode: "strict", comma: ",", decimalText, isHidden },
      update: { mode: "relaxed", comma: ", ", decimalText, isHidden },
    };
  }

  /** Adds the event of a document that a snapshot has read. */
  read(batch: Batch, document: Element, mark: SnapshotMark): void {
    const id = fieldsOf(document).get("_id")!;
    this.#add(batch, {
      op: "r",
      id,
      after: document,
      source: this.#source(mark === "last" ? mark : "true", new Map()),
    });
  }

  /** Adds its events, if it is the change of a document. */
  change(batch: Batch, change: ChangeDocument): void {
    const op = operations[stringOf(change.get("operationType")!)];
    if (op === undefined || this.#context.config["skipped.operations"].includes(op)) return;
    this.#add(batch, {
      op,
      id: fieldsOf(change.get("documentKey")!).get("_id")!,
      before: change.get("fullDocumentBeforeChange"),
      after: change.get("fullDocument"),
      update: change.get("updateDescription"),
      source: this.#source("false", change),
    });
  }

  #add(batch: Batch, { op, id, before, after, update, source }: Event): void {
    const { config, world } = this.#context;
    const text = (document: Element | undefined): string | null =>
      document?.type === 0x03 ? jsonOf(document, this.#styles.document) : null;
    const key = { id: jsonOf(id, this.#styles.key) };
    const updateDescription = update === undefined ? null : this.#describe(update);
    const value = {
      before: text(before),
      after: text(after),
      updateDescription,
      source,
      op,
      ts_ms: world.now(),
      transaction: null,
    };
    const bytes =
      4_000 + 3 * [before, after, update].reduce((sum, part) => sum + (part?.bytes.length ?? 0), 0);
    batch.add({ ...this.#frame, key, value }, bytes);
    if (op === "d" && config["tombstones.on.delete"])
      batch.add({ ...this.#frame, key, value: null, valueSchema: undefined });
  }

  #describe(update: Element): Struct {
    const parts = fieldsOf(update);
    const isShown = (path: string): boolean => this.#styles.update.isHidden?.(path) !== true;
    const items = (name: string): Element[] =>
      parts.has(name) ? [...fieldsOf(parts.get(name)!).values()] : [];
    const removed = items("removedFields").map(stringOf).filter(isShown);
    const truncated = items("truncatedArrays")
      .map(fieldsOf)
      .map((array) => ({
        field: stringOf(array.get("field")!),
        size: array.get("newSize")!.bytes.readInt32LE(0),
      }))
      .filter(({ field }) => isShown(field));
    return {
      removedFields: removed.length === 0 ? null : removed,
      updatedFields: jsonOf(parts.get("updatedFields")!, this.#styles.update),
      truncatedArrays: truncated.length === 0 ? null : truncated,
    };
  }

  #source(snapshot: SnapshotMark, change: ChangeDocument): Struct {
    const clusterTime = change.get("clusterTime")?.bytes;

    const long = (name: string): number | null =>
      change.has(name) ? Number(change.get(name)!.bytes.readBigInt64LE(0)) : null;
    const time = momentOf(
      (long("wallTime") ?? (clusterTime?.readUInt32LE(4) ?? 0) * 1_000) * 1_000,
    );
    const session = change.get("lsid");
    return {
      version: sourceVersion,
      connector: "mongodb",
      name: this.#context.config["topic.prefix"],
      ts_ms: time.ms,
      snapshot,
      db: this.#namespace.db,
      sequence: null,
      ts_us: time.us,
      ts_ns: time.ns,
      collection: this.#namespace.coll,
      ord: clusterTime?.readUInt32LE(0) ?? -1,
      lsid: session === undefined ? null : jsonOf(session, { ...this.#styles.key, mode: "strict" }),
      txnNumber: long("txnNumber"),
      wallTime: long("wallTime"),
    };
  }
}

/** Whether a path is, or lies in, a field of field.exclude.list; the places in arrays do not count. */
function hiddenFields(rules: readonly string[], { db, coll }: Namespace): Style["isHidden"] {
  const prefixes = [db, "*"].flatMap((database) =>
    [coll, "*"].map((collection) => `${database}.${collection}.`),
  );
  const hidden = rules.flatMap((rule) =>
    prefixes.flatMap((prefix) =>
      rule.toLowerCase().startsWith(prefix.toLowerCase()) ? `${rule.slice(prefix.length)}.` : [],
    ),
  );
  if (hidden.length === 0) return undefined;
  return (path) =>
    [path, path.replaceAll(/\.\d+(?=\.|$)/g, "")].some((form) =>
      hidden.some((field) => `${form}.`.startsWith(field)),
    );
}
