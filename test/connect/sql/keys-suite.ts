// How the SQL sink holds a record's key against the table's, on each database.

import { expect, test } from "bun:test";
import type { RawConfig } from "../../../src/connect/config.ts";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { failureOf, openSink, placed } from "../sinks/open-sink.ts";
import type { Target } from "./suite.ts";

type Entry = readonly [key: object, value: object | null];

const keyed = {
  "offsets.table": "",
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "delete.enabled": "true",
  "auto.evolve": "true",
};
const twice: Entry[] = [1, 2].map((n) => [{ a: 1 }, { b: n, n }]);

export function keysSuite(target: Target): void {
  unindexedTests(target);
  strayKeyTests(target);
  wrongTableTests(target);
}

/** Its write() gives the failure. */
async function open({ connection }: Target, topic: string, settings: RawConfig = {}) {
  const sink = await openSink(
    sqlSink,
    { ...connection, ...keyed, ...settings },
    { partitions: [] },
  );
  const write = (...entries: Entry[]) => {
    const records = entries.map(([key, value]) => ({ key, value }));
    return failureOf(sink.write(placed({ topic }, records)));
  };
  return { write, [Symbol.asyncDispose]: () => sink[Symbol.asyncDispose]() };
}

function unindexedTests(target: Target): void {
  const { kind, query } = target;
  test.each([
    ["none", "", ""],
    ["other", ", PRIMARY KEY (n)", "a"],
    ["wider", ", PRIMARY KEY (a, b)", "a"],
  ])("an upsert fails the task until its key has an index: %s", async (name, index, fields) => {
    const topic = `unindexed_${name}`;
    await query(`CREATE TABLE ${topic} (a INT, b INT, n INT${index})`);
    await using sink = await open(target, topic, { "pk.fields": fields });
    expect(await sink.write(...twice)).toMatch(/^Error.*no unique index/);
    await query(`CREATE UNIQUE INDEX ${topic}_a ON ${topic} (a)`);
    expect(await sink.write(...twice)).toBe("no failure");
    expect(await query(`SELECT n FROM ${topic}`)).toEqual([{ n: 2 }]);
  });

  test.if(kind !== "sqlite")("an upsert into a view has its table's index", async () => {
    await query(`CREATE TABLE viewed (a INT PRIMARY KEY, b INT, n INT);
      CREATE VIEW viewing AS SELECT * FROM viewed`);
    await using sink = await open(target, "viewing");
    expect(await sink.write(...twice)).toBe("no failure");
    expect(await query("SELECT n FROM viewed")).toEqual([{ n: 2 }]);
  });
}

function strayKeyTests(target: Target): void {
  const { query } = target;
  test.each(["upsert", "update"])(
    "a key with other fields than the table's is the record's fault: %s",
    async (mode) => {
      const topic = `strays_${mode}`;
      await query(`CREATE TABLE ${topic} (a INT, b INT, n INT, PRIMARY KEY (a, b))`);
      await query(`INSERT INTO ${topic} VALUES (1, 1, 0), (1, 2, 0)`);
      await using sink = await open(target, topic, { "insert.mode": mode });
      expect(await sink.write([{ a: 1, b: 1 }, { n: 0 }])).toBe("no failure");
      for (const key of [{ a: 1 }, { n: 0 }, { a: 1, z: 1 }])
        for (const value of [{ n: 9 }, null])
          expect(await sink.write([key, value])).toMatch(/^DataError.*no unique index/);
      expect(await sink.write([{ B: 2, a: 1 }, { n: 5 }])).toBe("no failure");
      expect(await query(`SELECT * FROM ${topic} ORDER BY b`)).toEqual([
        { a: 1, b: 1, n: 0 },
        { a: 1, b: 2, n: 5 },
      ]);
    },
  );

  test("fields that pk.fields names may delete several rows", async () => {
    await query("CREATE TABLE several (a INT, b INT, PRIMARY KEY (a, b))");
    await query("INSERT INTO several VALUES (1, 1), (1, 2)");
    await using sink = await open(target, "several", { "pk.fields": "a" });
    expect(await sink.write([{ a: 1 }, null])).toBe("no failure");
    expect(await query("SELECT * FROM several")).toEqual([]);
  });

  test("keys of equal values under other names are not reduced to one", async () => {
    await query("CREATE TABLE namesakes (a INTEGER PRIMARY KEY, b INT, n INT)");
    await using sink = await open(target, "namesakes", { "use.reduction.buffer": "true" });
    const failure = await sink.write([{ z: 1 }, { b: 7 }], [{ a: 1 }, { n: 1 }]);
    expect(failure).toStartWith("DataError");
  });
}

function wrongTableTests(target: Target): void {
  const { query } = target;
  test.each([
    ["upsert", { n: 1 }],
    ["update", { n: 1 }],
    ["insert", null],
  ])("the task fails where no key has fitted the table: %s", async (mode, value) => {
    const topic = `surrogate_${mode}`;
    await query(`CREATE TABLE ${topic} (own INT PRIMARY KEY, a INT, n INT)`);
    await using sink = await open(target, topic, { "insert.mode": mode });
    expect(await sink.write([{ a: 1 }, value])).toMatch(/^Error.*no unique index.*pk\.fields/);
  });

  test("a stray key at a task's start stays the record's fault when its batch is halved", async () => {
    await query("CREATE TABLE strays_first (a INT PRIMARY KEY, n INT)");
    await using sink = await open(target, "strays_first");
    const stray: Entry = [{ z: 1 }, { n: 1 }];
    expect(await sink.write(stray, [{ a: 1 }, { n: 1 }])).toStartWith("DataError");
    expect(await sink.write(stray)).toStartWith("DataError");
  });

  test.each(["u", "d"])("a captured table's new key fails the task: %s", async (op) => {
    await using sink = await open(target, `rekeyed_${op}`, { "auto.create": "true" });
    const event = { op, before: null, after: { a: 1, b: 1 }, source: {} };
    expect(await sink.write([{ a: 1 }, { ...event, op: "c" }])).toBe("no failure");
    expect(await sink.write([{ b: 1 }, event])).toMatch(/^Error.*no unique index/);
  });
}
