// The changes of one table, with the columns that it has at one time, as Debezium's events.
//
//   insert     c                        delete     d, and a tombstone
//   update     u                        truncate   t, without a key
//   update of the key: d and a tombstone under the old key, c under the new one; a header on each names the other key

import { isDeepStrictEqual } from "node:util";
import { setMember } from "../../../bytes/numeric-names.ts";
import { messageOf } from "../../../errors.ts";
import { oldKeyHeader, unavailableHeader } from "../../change-event.ts";
import {
  optional,
  structSchema,
  type ConnectRecord,
  type Header,
  type Schema,
  type Struct,
} from "../../data.ts";
import type { SourceContext } from "../../plugin.ts";
import type { Batch } from "./batch.ts";
import type { Cell, ColumnType } from "./column-type.ts";
import {
  avroName,
  claimTopic,
  int64Schema,
  momentOf,
  schemaName,
  string,
  transactionBlock,
} from "./envelope.ts";
import { keyRules, nameFilter, type TableConfig } from "./settings.ts";
import type { TransactionEvents } from "./transaction.ts";

export interface Column {
  readonly name: string;
  /** As the database calls it. */
  readonly typeName: string;
  /** null: there is none for it, and it is left out. */
  readonly type: ColumnType | null;
  readonly isOptional: boolean;
  /** Of its field. */
  readonly default?: unknown;
  /** Stands for a value that is `unchanged`. */
  readonly placeholder?: unknown;
}

export interface Table {
  /** "public.orders" */
  readonly id: string;
  readonly columns: readonly Column[];
  readonly primaryKey: readonly string[];
  /** A generated column for lack of which `primaryKey` is empty. */
  readonly unsentKeyPart?: string;
}

/** A large value that an update did not touch, which the log does not repeat. */
export const unchanged = Symbol("unchanged");

/** In the order of the columns. undefined: the database does not tell. */
export type Row = readonly (Cell | null | undefined | typeof unchanged)[];

/** Neither row: a truncate. */
export interface Change {
  readonly op: "c" | "u" | "d" | "t";
  readonly before: Row | null;
  readonly after: Row | null;
  readonly source: Struct;
  readonly transaction: TransactionEvents | null;
}

/** A column that is captured. */
interface Member extends Column {
  readonly type: ColumnType;
  readonly field: string;
  readonly index: number;
}

interface Event extends Omit<Change, "op" | "before" | "after"> {
  readonly op: Change["op"] | "r";
  readonly key: Struct | null;
  readonly before: Struct | null;
  readonly after: Struct | null;
  readonly headers?: readonly Header[];
}

export class TableEvents {
  readonly table: Table;
  readonly #context: SourceContext<TableConfig>;
  readonly #topic: string;
  readonly #members: readonly Member[];
  readonly #keyMembers: readonly Member[];
  readonly #schemas: Schemas;
  /** With every field optional: for a row from before its column became NOT NULL, or with a value that was refused. */
  readonly #lenientSchemas: Schemas;
  /** What a record weighs besides its values, were it written with its schema. */
  readonly #frameBytes: number;
  /** Set while a change is converted. */
  #needsLenience = false;
  #now = momentOf(0);

  /** `source`: the schema of that field. */
  constructor(context: SourceContext<TableConfig>, table: Table, source: Schema) {
    const { config } = context;
    this.table = table;
    this.#context = context;
    this.#topic = claimTopic(context, table.id);
    const isCaptured = nameFilter(config["column.include.list"], config["column.exclude.list"]);
    const isWanted = ({ name }: Column): boolean => isCaptured(`${table.id}.${name}`);
    const all = membersOf(config, table);
    this.#members = all.filter(isWanted);
    this.#keyMembers = keyMembersOf(context, table, all);
    for (const members of [this.#members, this.#keyMembers]) refuseTwins(table.id, members);
    const parts = { id: table.id, members: this.#members, keyMembers: this.#keyMembers, source };
    this.#schemas = schemasOf(config, parts, fieldSchema);
    this.#lenientSchemas = schemasOf(config, parts, ({ type }) => optional(type.schema));
    this.#frameBytes = 3_000 + 400 * this.#members.length;
    warnOfUnknownTypes(context, table.id, table.columns.filter(isWanted));
    context.warn(
      `generated key of ${table.id}`,
      table.unsentKeyPart === undefined || this.#keyMembers.length > 0
        ? null
        : `Events of ${table.id} have no key, for the log lacks its generated part ${table.unsentKeyPart}. Set message.key.columns`,
    );
  }

  /** Adds the event of a row that a snapshot has read. */
  read(batch: Batch, row: Row, source: Struct): void {
    this.#needsLenience = false;
    const event = {
      op: "r",
      key: this.#key(row),
      before: null,
      after: this.#value(row),
      source,
      transaction: null,
    } as const;
    batch.add(this.#record(event), this.#frameBytes + weightOf(row));
  }

  /** Adds its events. `isCovered`: false for a row that a snapshot is still to read, whose changes are left out. */
  change(batch: Batch, change: Change, isCovered?: (row: Row) => boolean): void {
    const { config } = this.#context;
    const bytes = this.#frameBytes + weightOf(change.before) + weightOf(change.after);
    for (const event of this.#eventsOf(change, isCovered)) {
      if (config["skipped.operations"].includes(event.op)) continue;
      const record = this.#record(event);
      batch.add(record, bytes);
      const isKeyKnown = event.key !== null || this.#keyMembers.length === 0;
      if (event.op === "d" && isKeyKnown && config["tombstones.on.delete"])
        batch.add({ ...record, value: null, valueSchema: undefined });
    }
  }

  #eventsOf(change: Change, isCovered?: (row: Row) => boolean): Event[] {
    const { op, source, transaction } = change;
    const hasOld = change.before !== null && (isCovered?.(change.before) ?? true);
    const hasNew = change.after !== null && (isCovered?.(change.after) ?? true);
    if (op !== "t" && !hasOld && !hasNew) return [];
    this.#needsLenience = false;
    const [before, after] = [this.#value(change.before), this.#value(change.after)];
    const [oldKey, key] = [this.#key(change.before), this.#key(change.after)];
    const marks = this.#marksOfUnavailable(change.after);
    if (op !== "u" || oldKey === null || isDeepStrictEqual(oldKey, key)) {
      const skipsSame = op === "u" && this.#context.config["skip.messages.without.change"];
      if (skipsSame && isDeepStrictEqual(before, after)) return [];
      return [{ op, key: key ?? oldKey, before, after, source, transaction, headers: marks }];
    }
    const events: Event[] = [];
    if (hasOld) {
      const headers = [{ key: "__debezium.newkey", value: key, schema: this.#keySchema(key) }];
      events.push({ op: "d", key: oldKey, before, after: null, source, transaction, headers });
    }
    if (hasNew) {
      const schema = this.#keySchema(oldKey);
      const headers = [{ key: oldKeyHeader, value: oldKey, schema }, ...(marks ?? [])];
      events.push({ op: "c", key, before: null, after, source, transaction, headers });
    }
    return events;
  }

  #marksOfUnavailable(row: Row | null): Header[] | undefined {
    if (!row?.includes(unchanged)) return undefined;
    return this.#members
      .filter(({ index, placeholder }) => row[index] === unchanged && placeholder === undefined)
      .map(({ field }) => ({ key: unavailableHeader + field, value: null }));
  }

  #record({ op, key, before, after, source, transaction, headers }: Event): ConnectRecord {
    const nowMs = this.#context.world.now();
    if (nowMs !== this.#now.ms) this.#now = momentOf(nowMs * 1_000);
    const { ms, us, ns } = this.#now;
    const block = transaction?.next(this.table.id) ?? null;
    const value = {
      before,
      after,
      source,
      transaction: block,
      op,
      ts_ms: ms,
      ts_us: us,
      ts_ns: ns,
    };
    const valueSchema = (this.#needsLenience ? this.#lenientSchemas : this.#schemas).value;
    const keySchema = key === null ? undefined : this.#keySchema(key);
    return { topic: this.#topic, key, keySchema, value, valueSchema, headers };
  }

  /** By the key alone: converters write the schema or its id into it, and other bytes are another key, in another partition. */
  #keySchema(key: Struct | null): Schema {
    const fits = this.#keyMembers.every((one) => one.isOptional || key?.[one.field] !== null);
    return (fits ? this.#schemas : this.#lenientSchemas).key;
  }

  #key(row: Row | null): Struct | null {
    if (row !== null && this.#keyMembers.some(({ index }) => row[index] === undefined)) {
      // Zeros in its place might be the key of another row.
      const { id } = this.table;
      this.#context.warn(
        `key of ${id}`,
        `The log lacks the old keys of ${id}, so its deletes have none. Run ALTER TABLE … REPLICA IDENTITY FULL`,
      );
      return null;
    }
    return row === null || this.#keyMembers.length === 0
      ? null
      : this.#struct(this.#keyMembers, row);
  }

  #value(row: Row | null): Struct | null {
    return row === null ? null : this.#struct(this.#members, row);
  }

  #struct(members: readonly Member[], row: Row): Struct {
    const struct: Record<string, unknown> = {};
    for (const member of members) {
      const value = this.#convert(member, row[member.index]);
      if (value === null && !member.isOptional) this.#needsLenience = true;
      setMember(struct, member.field, value);
    }
    return struct;
  }

  #convert(member: Member, cell: Row[number]): unknown {
    if (cell === null) return null;
    if (cell === undefined) return member.isOptional ? null : (member.default ?? member.type.zero);
    try {
      if (cell !== unchanged) return member.type.convert(cell);
      if (member.placeholder !== undefined) return member.placeholder;
      throw new Error(
        "the log does not repeat a large one. Run ALTER TABLE … REPLICA IDENTITY FULL",
      );
    } catch (cause) {
      const column = `${this.table.id}.${member.name}`;
      const fault = `Cannot capture a value of ${column}: ${messageOf(cause)}`;
      const setting = "event.converting.failure.handling.mode";
      const mode = this.#context.config[setting];
      // With null for their keys, different rows would be one.
      if (cell !== unchanged && this.#keyMembers.includes(member))
        throw new Error(
          `${fault}. To go on without it, choose another key by message.key.columns`,
          { cause },
        );
      if (mode === "fail")
        throw new Error(
          `${fault}. To go on without it, name the column in column.exclude.list, or set ${setting}=warn for a null`,
          { cause },
        );
      if (mode === "warn") this.#context.warn(`value of ${column}`, `${fault}. It became null`);
      return null;
    }
  }
}

/** About the bytes of its values in the log, where escapes and base64 add to them. */
export function weightOf(row: Row | null): number {
  let bytes = 0;
  for (const cell of row ?? [])
    bytes += typeof cell === "string" || cell instanceof Uint8Array ? 8 + cell.length * 2 : 8;
  return bytes;
}

function membersOf(config: TableConfig, { columns }: Table): Member[] {
  const adjusts = config["field.name.adjustment.mode"] === "avro";
  return columns.flatMap(({ type, ...column }, index) =>
    type === null
      ? []
      : { ...column, type, index, field: adjusts ? avroName(column.name) : column.name },
  );
}

/** One column's value would stand for both. */
function refuseTwins(id: string, members: readonly Member[]): void {
  for (const [field, twins] of Map.groupBy(members, (member) => member.field))
    if (twins.length > 1)
      throw new Error(
        `Cannot capture ${id}: its columns ${twins[0].name} and ${twins[1].name} would both be the field ${field}. Set field.name.adjustment.mode=none, or leave one out by column.exclude.list (of a key, by message.key.columns)`,
      );
}

/** None if a part has no type: by the rest of the key, different rows would be one. */
function keyMembersOf(
  context: SourceContext<TableConfig>,
  table: Table,
  members: readonly Member[],
): Member[] {
  const names = keyOf(context.config, table);
  const untyped = table.columns.find(({ name, type }) => type === null && names.includes(name));
  context.warn(
    `type in the key of ${table.id}`,
    untyped === undefined
      ? null
      : `Events of ${table.id} have no key, for the type of its part ${untyped.name} is not supported. Choose another by message.key.columns`,
  );
  if (untyped !== undefined) return [];
  return names.flatMap((key) => members.filter(({ name }) => name === key));
}

/** The names of the columns of a record's key. */
function keyOf(config: TableConfig, { id, columns, primaryKey }: Table): readonly string[] {
  const chosen = chosenKey(config, id).flatMap((pattern) =>
    columns.map(({ name }) => name).filter(nameFilter([pattern])),
  );
  return chosen.length > 0 ? [...new Set(chosen)] : primaryKey;
}

/** The patterns that message.key.columns has for a table. */
export function chosenKey(config: TableConfig, id: string): string[] {
  return keyRules(config["message.key.columns"] ?? "")
    .filter(([table]) => nameFilter([table])(id))
    .flatMap(([, names]) => names);
}

interface Schemas {
  readonly key: Schema;
  readonly value: Schema;
}

interface SchemaParts {
  readonly id: string;
  readonly members: readonly Member[];
  readonly keyMembers: readonly Member[];
  readonly source: Schema;
}

function fieldSchema(member: Member): Schema {
  return { ...member.type.schema, optional: member.isOptional, default: member.default };
}

function schemasOf(
  config: TableConfig,
  { id, members, keyMembers, source }: SchemaParts,
  schemaOf: (member: Member) => Schema,
): Schemas {
  const struct = (name: string, of: readonly Member[]): Schema =>
    structSchema(
      schemaName(config, `${id}.${name}`),
      of.map((member) => [member.field, schemaOf(member)]),
    );
  const row = optional(struct("Value", members));
  const envelope = structSchema(schemaName(config, `${id}.Envelope`), [
    ["before", row],
    ["after", row],
    ["source", source],
    ["transaction", transactionBlock],
    ["op", string],
    ["ts_ms", optional(int64Schema)],
    ["ts_us", optional(int64Schema)],
    ["ts_ns", optional(int64Schema)],
  ]);
  return { key: struct("Key", keyMembers), value: { ...envelope, version: 2 } };
}

function warnOfUnknownTypes(
  context: SourceContext<TableConfig>,
  id: string,
  columns: readonly Column[],
): void {
  const unknown = columns
    .filter(({ type }) => type === null)
    .map(({ name, typeName }) => `${name} (${typeName})`);
  const message = `Events of ${id} lack the columns ${unknown.join(", ")}, whose types are not supported`;
  context.warn(`types of ${id}`, unknown.length === 0 ? null : message);
}
