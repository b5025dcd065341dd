// How far each partition is in the target, as a row of the target itself.
//
// Promise: a position moves in the transaction that writes the rows, and only from where this task last saw it. So a task
// that slept while another went on finds no row to move, and writes nothing; and after any crash the target says what it has.

import { messageOf } from "../../../errors.ts";
import type { Origin, SinkRecord } from "../../data.ts";
import {
  inTransaction,
  quotedTable,
  runAlone,
  select,
  type Cell,
  type Database,
} from "./database.ts";
import type { SqlSinkContext } from "./sink-settings.ts";
import { findTable } from "./tables.ts";

/** A topic that is made anew, and a connector whose offsets were changed, begin with new rows. */
const keys = ["connector", "topic_id", "topic_partition", "rewinds"];

interface Position extends Omit<Origin, "offset"> {
  readonly key: readonly Cell[];
  next: number;
}

type Ends = Map<Position | undefined, number>;

export class Positions {
  readonly #database: Database;
  readonly #table: string;
  readonly #positions: readonly Position[];
  /** Then by partition. */
  readonly #byTopic = new Map<string, Position[]>();

  private constructor(database: Database, table: string, positions: readonly Position[]) {
    this.#database = database;
    this.#table = table;
    this.#positions = positions;
    for (const position of positions) {
      const { topic, partition } = position;
      if (!this.#byTopic.has(topic)) this.#byTopic.set(topic, []);
      this.#byTopic.get(topic)![partition] = position;
    }
  }

  /** A partition without a row gets one, at the group's offset. Its latest row counts, even of a change that the cluster has lost. */
  static async open(database: Database, context: SqlSinkContext): Promise<Positions> {
    const { dialect } = database;
    const table = await tableOf(database, context.config["offsets.table"].split("."));
    const marks = [1, 2, 3, 4, 5, 6].map((index) => dialect.placeholder(index)).join(", ");
    const insert = `INSERT INTO ${table} (${keys.join(", ")}, topic, next_offset) VALUES (${marks}) ${dialect.onConflict(keys, [])}`;
    const latest = `SELECT rewinds, next_offset FROM ${table} WHERE ${equal(database, keys.slice(0, -1))} ORDER BY rewinds DESC`;
    const positions: Position[] = [];
    for (const partition of context.partitions) {
      const key = [context.name, partition.topicId, partition.partition];
      const row = [...key, context.rewinds, partition.topic, partition.offset];
      await runAlone(database, insert, row);
      const [rewinds, next] = (await select(database, latest, key)).rows[0].map(Number);
      positions.push({ ...partition, key: [...key, rewinds], next });
    }
    return new Positions(database, table, positions);
  }

  get start(): Origin[] {
    return this.#positions.map(({ topic, partition, next }) => ({
      topic,
      partition,
      offset: next,
    }));
  }

  /** Moves them behind these records, first thing in a transaction. What it returns is called after the commit. */
  advance(records: readonly SinkRecord[]): Promise<() => void> {
    const ends: Ends = new Map();
    for (const { origin } of records) ends.set(this.#at(origin), origin.offset + 1);
    return this.#move(ends);
  }

  /** Moves them over records that never came to be written. Else the next task would read those again, and write a dead
   *  letter both from its topic and by its retry. */
  async passTo(reached: readonly Origin[]): Promise<void> {
    const ahead = reached.filter((one) => one.offset > (this.#at(one)?.next ?? Infinity));
    if (ahead.length === 0) return;
    const ends = new Map(ahead.map((one) => [this.#at(one), one.offset]));
    const moved = await inTransaction(this.#database, () => this.#move(ends));
    moved();
  }

  #at({ topic, partition }: Origin): Position | undefined {
    return this.#byTopic.get(topic)?.[partition];
  }

  async #move(ends: Ends): Promise<() => void> {
    const moving = this.#positions.filter((position) => ends.has(position));
    const where = equal(this.#database, [...keys, "next_offset"], 2);
    const sql = `UPDATE ${this.#table} SET ${equal(this.#database, ["next_offset"])} WHERE ${where}`;
    for (const position of moving) {
      const end = ends.get(position)!;
      if ((await this.#database.run(sql, [end, ...position.key, position.next])) === 1) continue;
      const { topic, partition } = position;
      throw new Error(
        `The position of ${topic}-${partition} in ${this.#table} is no longer ${position.next}: another task has written meanwhile`,
      );
    }
    return () => moving.forEach((position) => (position.next = ends.get(position)!));
  }
}

const equal = ({ dialect }: Database, names: readonly string[], first = 1): string =>
  names.map((name, at) => `${name} = ${dialect.placeholder(first + at)}`).join(" AND ");

async function tableOf(database: Database, path: readonly string[]): Promise<string> {
  const { dialect } = database;
  const found = await findTable(database, path);
  const table = quotedTable(dialect, found ?? path);
  if (found !== null) return table;
  const text = dialect.keyTypes?.string ?? dialect.types.string;
  const create = `CREATE TABLE IF NOT EXISTS ${table} (connector ${text}, rewinds BIGINT, topic_id ${text}, topic_partition INT, topic ${text}, next_offset BIGINT, PRIMARY KEY (${keys.join(", ")}))`;
  try {
    await runAlone(database, create);
  } catch (cause) {
    // PostgreSQL refuses the second of two tasks that make it at once.
    if ((await findTable(database, path)) !== null) return table;
    const cure = `Have it made (${create}), or set offsets.table to nothing for at least once`;
    throw new Error(`Cannot make the table of positions: ${messageOf(cause)}. ${cure}`, {
      cause,
    });
  }
  return table;
}
