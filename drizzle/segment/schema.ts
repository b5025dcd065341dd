// A segment: committed entries of one log or of many, written once and then only read (src/journal/segments.ts).
//
// Promise: any SQLite tool opens it. `batches` are Kafka's record batches v2, back to back: joined in the order of `id` they are
// a Kafka .log. It stands last, so that a row's numbers are read without it, and its bytes lie side by side in the file.

import { blob, index, integer, primaryKey, sqliteTable, text } from "drizzle-orm/sqlite-core";

/** What a run of a log's entries is known by, in a segment and in the catalogue. Indexes are inclusive, next_offset is exclusive. */
export const runColumns = {
  firstIndex: integer("first_idx").notNull(),
  lastIndex: integer("last_idx").notNull(),
  firstOffset: integer("first_offset").notNull(),
  nextOffset: integer("next_offset").notNull(),
  /** Of all records, ms; -1 where there are none. */
  maxTimestamp: integer("max_timestamp").notNull(),
} as const;

export const spanColumns = {
  ...runColumns,
  lastTerm: integer("last_term").notNull(),
  /** Of all batches. */
  bytes: integer("bytes").notNull(),
  /** Up to which index it was compacted, and when; null: never. */
  cleans: blob("cleans", { mode: "buffer" }),
} as const;

/** A run of one log without a hole. One that holds nothing but parts of a state ends before it begins. */
export const span = sqliteTable("span", {
  id: integer("id").primaryKey(),
  log: integer("log").notNull(),
  logId: text("log_id").notNull(),
  ...spanColumns,
});

/** Whole entries, up to 64 KB of them or one. Blocks of a span follow one another, in `id` too. */
export const block = sqliteTable(
  "block",
  {
    id: integer("id").primaryKey(),
    span: integer("span").notNull(),
    ...runColumns,
    /** CRC-32C of the log's id, the five numbers, `entries` and `batches`. */
    sum: integer("sum").notNull(),
    /** Heads of the entries (src/journal/block.ts); null once the block was compacted. */
    entries: blob("entries", { mode: "buffer" }),
    batches: blob("batches", { mode: "buffer" }).notNull(),
  },
  (t) => [
    // Both have the time: a look-up by it asks both.
    index("block_by_index").on(t.span, t.lastIndex, t.maxTimestamp),
    index("block_by_offset").on(t.span, t.nextOffset, t.maxTimestamp),
  ],
);

/** Read where a block fails its sum; a table of its own, so that no page has both. An older build's files lack it. */
export const witness = sqliteTable("witness", {
  block: integer("block").primaryKey(),
  /** witnessOf() of src/journal/block.ts. */
  marks: blob("marks", { mode: "buffer" }).notNull(),
});

/** Parts of the state of a log's fold. */
export const state = sqliteTable(
  "state",
  {
    span: integer("span").notNull(),
    /** Up to this index the log was applied. */
    index: integer("idx").notNull(),
    part: integer("part").notNull(),
    /** 1: no part follows. */
    last: integer("last").notNull(),
    /** CRC-32C of the log's id, the three numbers and the bytes. */
    sum: integer("sum").notNull(),
    bytes: blob("bytes", { mode: "buffer" }).notNull(),
  },
  (t) => [primaryKey({ columns: [t.span, t.index, t.part] })],
);

/** One row, written last: without it the file does not count. */
export const head = sqliteTable("head", {
  /** How often its entries were merged. */
  merges: integer("merges").notNull(),
  /** Rows of the other tables. */
  spans: integer("spans").notNull(),
  blocks: integer("blocks").notNull(),
  parts: integer("parts").notNull(),
  /** CRC-32C of these numbers and of all spans. */
  sum: integer("sum").notNull(),
});
