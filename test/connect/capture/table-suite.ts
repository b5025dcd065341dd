// What holds for every SQL database whose changes are captured.

import { expect, test } from "bun:test";
import type { RawConfig } from "../../../src/connect/config.ts";
import type { Source } from "../../../src/connect/plugin.ts";
import { Stream } from "../../world/random.ts";
import type { ServerProcess } from "../servers/server-process.ts";
import { Reading, type ChangeEvent, type Row } from "./reading.ts";
import { Replay } from "./replay.ts";

export interface Subject {
  readonly source: Source;
  readonly server: ServerProcess & { query(sql: string, database?: string): Promise<Row[]> };
  config(database: string): RawConfig;
  /** A FROM item with the column n, from 1 to `count`. */
  numbers(count: number): string;
  /** A type of text whose order is not that of its bytes. */
  readonly collatedText: string;
}

export interface Trial extends AsyncDisposable {
  readonly database: string;
  readonly reading: Reading;
  readonly run: (sql: string) => Promise<Row[]>;
}

let databases = 0;

/** A new database, in which `setup` has run, and a reading of it that has not begun. */
export async function trialOf(
  subject: Subject,
  setup: string,
  config: RawConfig = {},
): Promise<Trial> {
  const database = `trial_${++databases}`;
  await subject.server.query(`CREATE DATABASE ${database}`);
  const run = (sql: string): Promise<Row[]> => subject.server.query(sql, database);
  await run(setup);
  const reading = new Reading(subject.source, { ...subject.config(database), ...config });
  return { database, reading, run, [Symbol.asyncDispose]: () => reading.stop() };
}

export const items =
  "CREATE TABLE items (id int PRIMARY KEY, version int); INSERT INTO items VALUES (1, 0)";

/** "r1", "c2": of the table `items`. */
export const story = (reading: Reading): string[] =>
  reading.events().map(({ op, before, after }) => `${op}${String((after ?? before)?.id)}`);

export function tableSuite(subject: Subject): void {
  test("a snapshot that is cut off again and again while rows change gives each row and change once", () =>
    cutSnapshots(subject));
  test("a transaction that is cut off goes on behind its last committed row", () =>
    cutTransaction(subject));
  test("each change has the columns of its time, also when it is read much later", () =>
    lateColumns(subject));
  test("a reader that is held up holds a huge table and a huge transaction back at the server", () =>
    heldUp(subject));

  test("a restored server is a gap, also when it has written past the offset", () =>
    restored(subject));
  resumptionTests(subject);

  test("no batch has more topics than a commit takes", async () => {
    const names = Array.from({ length: 30 }, (_, at) => `t${at}`);
    await using trial = await trialOf(
      subject,
      names
        .map((name) => `CREATE TABLE ${name} (id int PRIMARY KEY); INSERT INTO ${name} VALUES (1)`)
        .join(";"),
    );
    const topics: number[] = [];
    await trial.reading.run({
      snapshotOnly: true,
      take: (records) => void topics.push(records.length),
    });
    expect(topics).toEqual([10, 10, 10]);
  });

  test("a preview shows rows and begins nothing", async () => {
    await using trial = await trialOf(subject, items);
    await trial.reading.run({ preview: true });
    expect(story(trial.reading)).toEqual(["r1"]);
  });

  test.each([
    ["no_data", ["c2", "d1"]],
    ["initial_only", ["r1"]],
    ["always", ["r1", "c2", "d1", "r2"]],
  ])("snapshot.mode=%s, with changes between two starts", async (mode, expected) => {
    await using trial = await trialOf(subject, items, { "snapshot.mode": mode });
    const { reading } = trial;
    await (await reading.start()).stop();
    await trial.run("INSERT INTO items VALUES (2, 0); DELETE FROM items WHERE id = 1");
    if (mode === "initial_only") await reading.run();
    else await (await reading.start()).until(() => story(reading).length >= expected.length);
    expect(story(reading)).toEqual(expected);
  });

  test("heartbeats come while nothing changes", async () => {
    await using trial = await trialOf(subject, items, { "heartbeat.interval.ms": "1" });
    const beats = () =>
      trial.reading.records.filter(({ topic }) => topic === "__debezium-heartbeat.shop");
    await (await trial.reading.start()).until(() => beats().length >= 2);
    expect(beats()[0].key).toEqual({ serverName: "shop" });
  });

  test("a server that is killed fails the task, and the next one misses nothing", async () => {
    await using trial = await trialOf(subject, items);
    const reading = await trial.reading.start();
    await trial.run("INSERT INTO items VALUES (2, 0)");
    await reading.until(() => story(reading).length === 2);
    await subject.server.kill();
    expect(await failureOf(reading.until(() => false))).toStartWith("Cannot ");
    expect(await failureOf(reading.run())).toContain(`at 127.0.0.1:${subject.server.port}`);
    await subject.server.start();
    await trial.run("INSERT INTO items VALUES (3, 0)");
    await (await reading.start()).until(() => story(reading).length >= 3);
    expect(story(reading)).toEqual(["r1", "c2", "c3"]);
  });
}

function resumptionTests(subject: Subject): void {
  const three = `${items}, (2, 0), (3, 0)`;

  test("a repeated snapshot that is cut off tells of a delete ahead of it", async () => {
    const config = { "snapshot.mode": "always", "max.batch.size": "1" };
    await using trial = await trialOf(subject, three, config);
    const { reading } = trial;
    await reading.run({ snapshotOnly: true });
    await reading.run({ batches: 1 });
    await trial.run("DELETE FROM items WHERE id = 3");
    await reading.run({ snapshotOnly: true });
    expect(story(reading).join()).toBe("r1,r2,r3,r1,d3,r2");
  });

  test("so does one behind a gap, however often it is cut off", async () => {
    const config = { "snapshot.mode": "when_needed", "max.batch.size": "1" };
    await using trial = await trialOf(subject, `${three}, (4, 0)`, config);
    const { reading } = trial;
    await reading.run({ snapshotOnly: true });
    reading.offset = { ...reading.offset, gap: "Lost" };
    await reading.run({ batches: 1 });
    await trial.run("DELETE FROM items WHERE id = 3");
    await reading.run({ batches: 1 });
    await trial.run("DELETE FROM items WHERE id = 4");
    await reading.run({ snapshotOnly: true });
    expect(story(reading).join()).toBe("r1,r2,r3,r4,r1,d3,d4,r2");
    expect(reading.offset).not.toHaveProperty("snapshotAgain");
  });

  test("a snapshot that is cut off without a primary key tells of a delete behind it", async () => {
    const config = { "message.key.columns": ".*:id", "max.batch.size": "1" };
    await using trial = await trialOf(subject, three.replace("PRIMARY KEY", ""), config);
    const { reading, run } = trial;
    if (subject.source.name === "postgres") await run("ALTER TABLE items REPLICA IDENTITY FULL");
    await reading.run({ batches: 1 });
    await run("DELETE FROM items WHERE id = 1");
    await reading.run({ snapshotOnly: true });
    expect(story(reading).join()).toBe("r1,d1,r2,r3");
  });

  test.each([
    ["shrinks", ".*", ".*items"],
    ["grows", ".*items", ".*"],
  ])("a list of tables that %s amid a transaction leaves each row once", async (_, ...lists) => {
    await using trial = await trialOf(
      subject,
      `${items}; CREATE TABLE other (id int PRIMARY KEY)`,
      {
        "table.include.list": lists[0],
        "max.batch.size": "1",
      },
    );
    const { reading, run } = trial;
    await reading.run({ snapshotOnly: true });
    await run(`BEGIN; INSERT INTO other VALUES (11), (12);
      INSERT INTO items VALUES (2, 0), (3, 0), (4, 0), (5, 0), (6, 0); COMMIT`);
    await reading.run({ batches: 3 });
    reading.raw = { ...reading.raw, "table.include.list": lists[1] };
    while (!story(reading).includes("c6")) await reading.run({ batches: 1 });
    expect(story(reading).join().replace(",c11,c12", "")).toBe("r1,c2,c3,c4,c5,c6");
  });
}

export const failureOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "no failure",
    (error: Error) => error.message,
  );

const nameOf = (n: string): string =>
  `CASE ${n} % 4 WHEN 0 THEN 'a' WHEN 1 THEN 'B' WHEN 2 THEN 'é' ELSE 'c 😀' END`;

async function cutSnapshots(subject: Subject): Promise<void> {
  await using trial = await trialOf(
    subject,
    `CREATE TABLE by_number (id int PRIMARY KEY, version int);
     CREATE TABLE by_text (id int, name ${subject.collatedText}, version int, PRIMARY KEY (name, id));
     CREATE TABLE the_end (id int PRIMARY KEY, version int);
     INSERT INTO by_number SELECT 3 * n - 150, 0 FROM ${subject.numbers(150)};
     INSERT INTO by_text SELECT 3 * n - 150, ${nameOf("n")}, 0 FROM ${subject.numbers(150)}`,
    { "max.batch.size": "20" },
  );
  const { reading, run } = trial;
  const random = new Stream(1);
  const free = random.some(
    Array.from({ length: 300 }, (_, at) => 3 * at - 449),
    300,
  );
  const change = (table: string): string => {
    const [id, from] = [free.pop(), 3 * random.below(140) - 147];
    const row = table === "by_text" ? `${id}, ${nameOf(String(random.below(4)))}` : id;
    return `UPDATE ${table} SET version = version + 1 WHERE id % 7 = ${random.below(7)};
      INSERT INTO ${table} VALUES (${row}, 0); DELETE FROM ${table} WHERE id = ${from};
      UPDATE ${table} SET id = ${free.pop()} WHERE id = ${from + 3}`;
  };
  let cuts = 0;
  while (cuts === 0 || reading.offset?.snapshotTable !== undefined) {
    await Promise.all([
      reading.run({ batches: 2 + cuts, snapshotOnly: true }),
      run(`${change("by_number")}; ${change("by_text")}`),
    ]);
    cuts += 1;
  }
  await run("INSERT INTO the_end VALUES (1, 0)");
  await (
    await reading.start()
  ).until(() => reading.records.some(({ topic }) => topic.endsWith("the_end")));
  expect(cuts).toBeGreaterThan(3);
  for (const [table, key] of [
    ["by_number", ["id"]],
    ["by_text", ["name", "id"]],
  ] as const) {
    const replay = new Replay();
    for (const record of reading.records)
      if (record.topic.endsWith(table) && record.value !== null)
        replay.add(record.key, record.value as ChangeEvent);
    replay.mustEqual(await run(`SELECT * FROM ${table}`), key);
  }
}

async function cutTransaction(subject: Subject): Promise<void> {
  const config = {
    "max.batch.size": "30",
    "provide.transaction.metadata": "true",
    "snapshot.mode": "no_data",
  };
  await using trial = await trialOf(subject, items, config);
  const { reading } = trial;
  await (await reading.start()).stop();
  await trial.run(`INSERT INTO items SELECT n + 1, 0 FROM ${subject.numbers(100)} ORDER BY n`);
  const marks = () =>
    reading.records.map(({ value }) => value as Row).filter(({ status }) => status !== undefined);
  while (!marks().some(({ event_count }) => Number(event_count) > 0))
    await reading.run({ batches: 1 });
  const counted = reading
    .events()
    .map(({ after, transaction }) => [after!.id, transaction!.total_order]);
  expect(counted).toEqual(Array.from({ length: 100 }, (_, at) => [at + 2, at + 1]));
  expect(marks().map(({ status, event_count }) => [status, event_count])).toEqual([
    ["BEGIN", null],
    ["END", 100],
  ]);
}

async function lateColumns(subject: Subject): Promise<void> {
  await using trial = await trialOf(
    subject,
    "CREATE TABLE items (id int PRIMARY KEY, old varchar(9), n int)",
  );
  const { reading } = trial;
  await (await reading.start()).stop();
  for (const sql of [
    "INSERT INTO items VALUES (1, 'first', NULL)",
    "ALTER TABLE items DROP COLUMN old, ADD COLUMN fresh varchar(9)",
    "INSERT INTO items VALUES (2, 7, 'second')",
    "ALTER TABLE items RENAME COLUMN fresh TO later",
    "ALTER TABLE items DROP COLUMN n",
    "ALTER TABLE items ADD COLUMN n int NOT NULL DEFAULT 5",
    "INSERT INTO items VALUES (3, 'third', 8)",
    "CREATE TABLE brief (id int PRIMARY KEY); INSERT INTO brief VALUES (4); DROP TABLE brief",
  ])
    await trial.run(sql);
  await (await reading.start()).until(() => reading.records.length === 4);
  expect(reading.events().map(({ after }) => after)).toEqual([
    { id: 1, old: "first", n: null },
    { id: 2, n: 7, fresh: "second" },
    { id: 3, later: "third", n: 8 },
    { id: 4 },
  ]);
  expect(reading.records[3].key).toEqual({ id: 4 });
  // The column is required by now, and the first row's null must not turn into its default.
  expect(reading.records[0].valueSchema!.fields![1].schema.fields![2].schema).toEqual({
    type: "int32",
    optional: true,
  });
  // A converter writes the schema or its id into the key, whose bytes choose the partition.
  expect(reading.records[0].keySchema).toEqual(reading.records[2].keySchema);
}

const heapBytes = (): number => (Bun.gc(true), process.memoryUsage().heapUsed);

async function heldUp(subject: Subject): Promise<void> {
  const count = 600;
  await using trial = await trialOf(
    subject,
    `CREATE TABLE items (id int PRIMARY KEY, ${Array.from({ length: 2 }, (_, at) => `t${at} text`).join(", ")});
     INSERT INTO items SELECT n, repeat('x', 60000), repeat('y', 60000) FROM ${subject.numbers(count)}`,
  );
  const before = heapBytes();
  let [taken, grownMax] = [0, 0];
  const take = async (records: readonly unknown[]): Promise<void> => {
    if (taken % count === 0 && records.length > 0) {
      // Time for the server to send all 72 MB, if it were let.
      await Bun.sleep(1_500);
      grownMax = Math.max(grownMax, heapBytes() - before);
    }
    taken += records.length;
  };
  await trial.reading.start({ take });
  await trial.reading.until(() => taken === count);
  await trial.run("UPDATE items SET t0 = repeat('z', 60000), t1 = repeat('w', 60000)");
  await trial.reading.until(() => taken === 2 * count);
  expect(grownMax).toBeLessThan(25 * 2 ** 20);
}

async function restored(subject: Subject): Promise<void> {
  await using trial = await trialOf(subject, items);
  const reading = await trial.reading.start();
  const restore = await subject.server.backUp();
  const fill = (from: number) =>
    trial.run(`INSERT INTO items SELECT n + ${from}, 0 FROM ${subject.numbers(900)}`);
  for (const from of [1_000, 2_000]) await fill(from);
  await reading.until(() => story(reading).length === 1_801);
  await reading.stop();
  await restore();
  expect(await failureOf(reading.run())).toContain("restored backup");
  for (const from of [3_000, 4_000, 5_000, 6_000]) await fill(from);
  expect(await failureOf(reading.run({ batches: 1 }))).toMatch(/restored backup.*without "gap"/);
  reading.raw = { ...reading.raw, "snapshot.mode": "when_needed" };
  await reading.run({ batches: 1 });
  expect(reading.offset).not.toHaveProperty("gap");
}
