// What the SQL sink and source do on each database.

import { expect, test } from "bun:test";
import { unavailableValue } from "../../../src/connect/change-event.ts";
import type { RawConfig } from "../../../src/connect/config.ts";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { sqlSource } from "../../../src/connect/connectors/sql/source.ts";
import { readSource, writeSink, type Read } from "../../../src/connect/harness.ts";
import { failureOf, openSink, partitionOf, placed } from "../sinks/open-sink.ts";
import { typedRow } from "../sinks/typed-row.ts";
import { watchSource } from "../watch-source.ts";
import { keysSuite } from "./keys-suite.ts";

export interface Target {
  readonly kind: "postgres" | "mysql" | "sqlite";
  readonly connection: RawConfig;
  /** By a driver, not by the connector. */
  query(this: void, sql: string): Promise<Record<string, unknown>[]>;
}

const evolving = { "auto.create": "true", "auto.evolve": "true" };
const keyed = {
  ...evolving,
  "insert.mode": "upsert",
  "pk.mode": "record_key",
  "delete.enabled": "true",
  "truncate.enabled": "true",
};
const ids = (from: number, end: number) =>
  Array.from({ length: end - from }, (_, at) => ({ value: { id: from + at } }));
const event = (op: string, id: number, more: object = {}) => ({
  key: { id },
  value: { op, source: {}, after: { id, ...more } },
});

/** Each row's values between spaces. */
const linesOf = async (target: Target, sql: string) =>
  (await target.query(sql)).map((row) => Object.values(row).map(String).join(" "));

const open = (target: Target, topic: string, settings: RawConfig = evolving) =>
  openSink(sqlSink, { ...target.connection, ...settings }, { partitions: [partitionOf(topic)] });

export function sqlSuite(target: Target): void {
  typeTests(target);
  onceTests(target);
  changeTests(target);
  againTests(target);
  partialTests(target);
  refusalTests(target);
  strayTests(target);
  keysSuite(target);
  columnNameTests(target);
  sourceTests(target);
  resultTests(target);
  unreadTests(target);
  if (target.kind !== "mysql") failedSearchTest(target);
}

function typeTests(target: Target): void {
  test("a table is made with a type for every value, and the source reads them back", async () => {
    await writeSink(sqlSink, { ...target.connection, ...evolving }, [
      { topic: "typed", ...typedRow },
    ]);
    const columns = ["id", "total", "free", "day", "clock", "changed", "zoned"];
    const cast = (name: string) =>
      `CAST(${name} AS ${target.kind === "mysql" ? "CHAR" : "TEXT"}) AS ${name}`;
    const [row] = await target.query(`SELECT ${columns.map(cast).join()}, name FROM typed`);
    expect(row).toEqual({
      id: "9007199254740993",
      total: "-12345678901234567890.10",
      free: expect.stringMatching(/^12\.3450*$/),
      day: "1969-12-29",
      clock: "12:34:56.789012",
      changed: "1969-12-31 23:59:59.999999",
      zoned: expect.stringMatching(/^2026-01-01( 00:00:00.000001(\+00)?|T01:00:00.000001\+01:00)$/),
      name: typedRow.value["name"],
    });
    const settings = {
      ...target.connection,
      mode: "bulk",
      "table.whitelist": "typed",
      "topic.prefix": "db-",
    };
    const [{ topic, value }] = (await readSource(sqlSource, settings, { count: 1 })).records;
    const same = [
      "id",
      "small",
      "weight",
      "name",
      "nothing",
      "total",
      ...(target.kind === "sqlite" ? [] : ["day", "created"]),
    ];
    expect(topic).toBe("db-typed");
    expect(value).toMatchObject(
      Object.fromEntries(same.map((name) => [name, typedRow.value[name]])),
    );
    expect([...(value as { photo: Uint8Array }).photo]).toEqual([0, 200, 255]);
    expect((value as { tags: string }).tags.replace(" ", "")).toBe(
      target.kind === "postgres" ? '{"a\\"b",NULL}' : '["a\\"b",null]',
    );
  });

  test("records without a schema make and widen a table, and a null waits for its type", async () => {
    await using sink = await open(target, "loose");
    await sink.write(
      placed({ topic: "loose" }, [{ value: { a: 1, b: null } }, { value: { a: 2.5 } }]),
    );
    await sink.write(
      placed({ topic: "loose", offset: 2 }, [{ value: { A: 3, b: "x", 'o"d`d': true } }]),
    );
    expect(await linesOf(target, "SELECT a, b FROM loose ORDER BY a")).toEqual([
      "1 null",
      "2.5 null",
      "3 x",
    ]);
  });
}

function onceTests(target: Target): void {
  test("a task begins where the target is, and one that slept writes nothing", async () => {
    await using sleeper = await open(target, "once");
    await sleeper.write(placed({ topic: "once" }, ids(0, 3)));
    await using heir = await open(target, "once");
    expect(heir.start).toEqual([{ topic: "once", partition: 0, offset: 3 }]);
    await heir.write(placed({ topic: "once", offset: 3 }, ids(3, 5)));
    const late = sleeper.write(placed({ topic: "once", offset: 3 }, ids(3, 9)));
    expect(await failureOf(late)).toContain("another task has written meanwhile");
    await sleeper.close!();
    await heir.write(placed({ topic: "once", offset: 5 }, ids(5, 6)));
    expect(await linesOf(target, "SELECT id FROM once ORDER BY id")).toEqual([
      "0",
      "1",
      "2",
      "3",
      "4",
      "5",
    ]);
  });

  test("a topic that is made anew, and offsets that are changed, begin where the group says", async () => {
    await writeSink(sqlSink, { ...target.connection, ...evolving }, [
      { topic: "anew", value: { id: 1 } },
    ]);
    const startOf = async (topicId: string, rewinds: number) => {
      const partitions = [partitionOf("anew", { topicId, offset: 0 })];
      await using sink = await openSink(sqlSink, target.connection, { partitions, rewinds });
      return sink.start![0].offset;
    };
    expect([await startOf("anew", 0), await startOf("other", 0), await startOf("anew", 1)]).toEqual(
      [1, 0, 0],
    );
    // The cluster has lost that change.
    expect(await startOf("anew", 0)).toBe(0);
  });
}

function againTests(target: Target): void {
  test("a row that is deleted and made anew in one reduced batch keeps no old column", async () => {
    const topic = "reborn";
    await using sink = await open(target, topic, { ...keyed, "use.reduction.buffer": "true" });
    const values = [{ a: "old", b: "old" }, null, { a: "new" }];
    const records = placed(
      { topic },
      values.map((value) => ({ key: { id: 1 }, value })),
    );
    await sink.write(records.slice(0, 1));
    await sink.write(records.slice(1));
    expect(await target.query("SELECT a, b FROM reborn")).toEqual([{ a: "new", b: null }]);
  });

  test("a dead letter that is tried again is keyed by its first place", async () => {
    await using sink = await open(target, "dead", {
      ...evolving,
      "pk.mode": "kafka",
      "pk.fields": "t,p,o",
    });
    const [letter] = placed({ topic: "dead" }, [{ value: { a: 1 } }]);
    await sink.write([
      { ...letter, topic: "tried", first: { topic: "tried", partition: 2, offset: 7 } },
    ]);
    expect(await linesOf(target, "SELECT t, p, o FROM tried")).toEqual(["tried 2 7"]);
  });
}

function partialTests(target: Target): void {
  const whole = event("c", 1, { a: "same", b: "large" });
  const keyAlone = (id: number) => event("u", id, { b: unavailableValue });
  const partial = (id: number) => event("u", id, { a: "same", b: unavailableValue });

  test.each(["false", "true"])(
    "a partial update is refused only where its row is missing (use.reduction.buffer=%s)",
    async (reduces) => {
      const topic = `partial_${reduces}`;
      await using sink = await open(target, topic, { ...keyed, "use.reduction.buffer": reduces });
      await sink.write(placed({ topic }, [whole, partial(1)]));
      for (const records of [[partial(2)], [keyAlone(2)], [event("d", 1), partial(1)]])
        expect(await failureOf(sink.write(placed({ topic, offset: 2 }, records)))).toMatch(
          /^DataError.*lacks b/,
        );
      await sink.write(placed({ topic, offset: 2 }, [partial(1)]));
      await sink.write(placed({ topic, offset: 3 }, [keyAlone(1)]));
      expect(await linesOf(target, `SELECT id, a, b FROM ${topic}`)).toEqual(["1 same large"]);
    },
  );

  test("without positions, a partial update that is repeated after its row's delete only warns", async () => {
    const [topic, warnings] = ["repeated", new Map<string, string | null>()];
    await using sink = await openSink(
      sqlSink,
      { ...target.connection, ...keyed, "offsets.table": "" },
      { partitions: [partitionOf(topic)], warn: (name, text) => void warnings.set(name, text) },
    );
    const records = placed({ topic }, [whole, partial(1), event("d", 1)]);
    await sink.write(records);
    await sink.write(records.slice(1));
    expect(warnings.get("large values")).toContain("lacks b");
  });
}

function changeTests(target: Target): void {
  test.each(["false", "true"])(
    "random change events leave the table as a map would be (use.reduction.buffer=%s)",
    async (reduces) => {
      const topic = `shop.${reduces}`;
      const model = new Map<number, string[]>();
      let seed = 1;
      const draw = (end: number) => (seed = (seed * 48_271) % 2_147_483_647) % end;
      const records = Array.from({ length: 600 }, (_, step) => {
        const [id, kind] = [draw(30), draw(200)];
        if (kind === 0) return (model.clear(), event("t", 0));
        if (kind < 50)
          return (model.delete(id), kind < 25 ? event("d", id) : { key: { id }, value: null });
        const isPartial = kind < 90 && model.has(id);
        model.set(id, [`a${step}`, isPartial ? model.get(id)![1] : `b${step}`]);
        return event("u", id, { a: `a${step}`, b: isPartial ? unavailableValue : `b${step}` });
      });
      await using sink = await open(target, topic, { ...keyed, "use.reduction.buffer": reduces });
      for (let offset = 0; offset < records.length; offset += 100)
        await sink.write(placed({ topic, offset }, records.slice(offset, offset + 100)));
      const rows = [...model]
        .sort(([one], [other]) => one - other)
        .map((row) => row.flat().join(" "));
      expect(await linesOf(target, `SELECT id, a, b FROM shop_${reduces} ORDER BY id`)).toEqual(
        rows,
      );
    },
  );

  test("keys of several columns, of texts that differ in case, and of the record's place", async () => {
    const records = ["a", "A", "b"].map((name) => ({
      topic: "pairs",
      key: { name, n: 1 },
      value: { v: name },
    }));
    await writeSink(sqlSink, { ...target.connection, ...keyed }, [
      ...records,
      { ...records[2], value: null },
    ]);
    expect((await linesOf(target, "SELECT name, v FROM pairs")).sort()).toEqual(["A A", "a a"]);
    const settings = {
      ...target.connection,
      ...evolving,
      "pk.mode": "kafka",
      "pk.fields": "t,p,o",
      "table.name.format": "at_${topic}",
    };
    await writeSink(sqlSink, { ...settings, name: "places" }, records.slice(0, 2));
    expect(await linesOf(target, "SELECT t, p, o FROM at_pairs ORDER BY o")).toEqual([
      "pairs 0 0",
      "pairs 0 1",
    ]);
  });
}

function refusalTests(target: Target): void {
  test("a row that is refused is a DataError, nothing of its batch stays, and the halves go in", async () => {
    await target.query("CREATE TABLE Picky (id INT PRIMARY KEY, n INT NOT NULL CHECK (n > 0))");
    await using sink = await open(target, "picky", {});
    const poisons = [
      { id: 9, n: null },
      { id: 9, n: -1 },
      { id: 1, n: 1 },
      { id: 9, n: 1, more: 1 },
      "text",
    ];
    if (target.kind !== "sqlite") poisons.push({ id: 9, n: 1.5 }, { id: 9, n: 2 ** 40 });
    for (const value of poisons) {
      const batch = placed({ topic: "picky" }, [{ value: { id: 1, n: 1 } }, { value }]);
      expect(await failureOf(sink.write(batch))).toStartWith("DataError");
    }
    await sink.write(placed({ topic: "picky" }, [{ value: { id: 1, n: 1 } }]));
    await sink.write(placed({ topic: "picky", offset: 2 }, [{ value: { id: 2, n: 2 } }]));
    expect(await linesOf(target, "SELECT id FROM Picky ORDER BY id")).toEqual(["1", "2"]);
  });

  test("the position moves over records that are not written", async () => {
    await using sink = await open(target, "passed");
    const reached = [{ topic: "passed", partition: 0, offset: 3 }];
    await sink.flush!({ closing: false, reached });
    await using next = await open(target, "passed");
    expect(next.start).toEqual(reached);
    await sink.write(placed({ topic: "passed", offset: 3 }, ids(0, 1)));
  });

  test("a missing table is the settings' fault, and is told with the cure", async () => {
    const writing = writeSink(sqlSink, target.connection, [{ topic: "absent", value: { id: 1 } }]);
    expect(await failureOf(writing)).toStartWith(
      "Error: The table absent is not there. Create it, or set auto.create=true",
    );
  });
}

function columnNameTests(target: Target): void {
  const many = Array.from({ length: 2_000 }, (_, at) => `c${at}`);
  const unfitForMysql = [
    ["smiling", ["a😀"]],
    ["inside", ["DB_ROW_ID"]],
    ["tabbed", ["a\t"]],
    ["dotted", ["İ", "i"]],
  ] as const;
  const unfit = [
    ["crowded", many],
    ["halved", ["a\ud800"]],
    ...(target.kind === "postgres" ? [["boxes", ["xmin"]] as const] : []),
    ...(target.kind === "mysql" ? unfitForMysql : []),
  ] as const;
  test.each(unfit)(
    "fields that cannot be columns are the row's fault: %s",
    async (topic, names) => {
      await using sink = await open(target, topic);
      const odd = [{ value: { id: 1, ...Object.fromEntries(names.map((name) => [name, "a"])) } }];
      expect(await failureOf(sink.write(placed({ topic }, odd)))).toStartWith("DataError");
      await sink.write(placed({ topic, offset: 1 }, ids(2, 3)));
      const later = placed({ topic, offset: 2 }, odd);
      expect(await failureOf(sink.write(later))).toStartWith("DataError");
      expect(await linesOf(target, `SELECT * FROM ${topic}`)).toEqual(["2"]);
    },
  );
}

function strayTests(target: Target): void {
  test.each([
    ["texts", "VARCHAR(9)", "a", false],
    ["numbers", "INT", 12, "12abc"],
  ])("among %s, a key of another kind deletes no row", async (kind, type, id, stray) => {
    const topic = `stray_${kind}`;
    await target.query(`CREATE TABLE ${topic} (id ${type} PRIMARY KEY)`);
    await using sink = await open(target, topic, keyed);
    await sink.write(placed({ topic }, [{ key: { id }, value: {} }]));
    const tombstones = placed({ topic, offset: 1 }, [{ key: { id: stray }, value: null }]);
    expect(await failureOf(sink.write(tombstones))).toMatch(/^(no failure|DataError)/);
    expect(await target.query(`SELECT id FROM ${topic}`)).toEqual([{ id }]);
  });

  test("two spellings of one key in a batch do not stop the task", async () => {
    await target.query("CREATE TABLE spelled (id INT PRIMARY KEY, n INT)");
    await using sink = await open(target, "spelled", keyed);
    const batch = placed(
      { topic: "spelled" },
      [1, "1"].map((id, n) => ({ key: { id }, value: { n } })),
    );
    expect(await failureOf(sink.write(batch))).toMatch(/^(no failure|DataError)/);
  });

  test("a trigger's refusal is the row's fault", async () => {
    const head = "CREATE TRIGGER veto BEFORE INSERT ON vetoed FOR EACH ROW";
    const triggers = {
      postgres: `CREATE FUNCTION veto() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'no'; END$$; ${head} EXECUTE FUNCTION veto()`,
      mysql: `${head} SIGNAL SQLSTATE '45000'`,
      sqlite: `${head} BEGIN SELECT RAISE(ABORT, 'no'); END`,
    };
    await target.query(`CREATE TABLE vetoed (id INT); ${triggers[target.kind]}`);
    await using sink = await open(target, "vetoed");
    const batch = placed({ topic: "vetoed" }, ids(0, 1));
    expect(await failureOf(sink.write(batch))).toStartWith("DataError");
  });

  test("a number among texts gets a column of texts", async () => {
    const records = ["a", 1].map((v) => ({ topic: "mixture", value: { v } }));
    await writeSink(sqlSink, { ...target.connection, ...evolving }, records);
    expect(await linesOf(target, "SELECT v FROM mixture ORDER BY v")).toEqual(["1", "a"]);
  });

  test("a column's new type counts without a restart", async () => {
    await target.query("CREATE TABLE retyped (n BIGINT)");
    await using sink = await open(target, "retyped");
    const batch = placed({ topic: "retyped" }, [{ value: { n: 2n ** 64n } }]);
    expect(await failureOf(sink.write(batch))).toEndWith("change its type");
    await target.query("DROP TABLE retyped; CREATE TABLE retyped (n TEXT)");
    await sink.write(batch);
  });
}

function sourceTests(target: Target): void {
  const type = { postgres: "TIMESTAMPTZ", mysql: "DATETIME(6)", sqlite: "TEXT" }[target.kind];
  const tiny = target.kind === "sqlite" ? "001" : "000001";

  test.each(["incrementing", "timestamp", "timestamp+incrementing"])(
    "%s gives each row once, over restarts and ties",
    async (mode) => {
      const table = `by_${mode.replace("+", "_")}`;
      const insert = (rows: [number, string][]) =>
        target.query(
          `INSERT INTO ${table} VALUES ${rows.map(([id, at]) => `(${id}, '2020-01-01 00:00:${at}')`).join()}`,
        );
      await target.query(`CREATE TABLE ${table} (id BIGINT, changed ${type})`);
      await insert([
        [1, "00"],
        [2, "01"],
        [3, "01"],
        [4, "01"],
        [5, `01.${tiny}`],
      ]);
      const columns = { "incrementing.column.name": "ID", "timestamp.column.name": "changed" };
      const settings = {
        ...target.connection,
        ...columns,
        mode,
        "table.whitelist": table,
        "batch.max.rows": "2",
      };
      const seen: unknown[] = [];
      for (let offsets, isMore = false; seen.length < 6;) {
        const read: Read = await readSource(sqlSource, settings, { count: 1, offsets });
        seen.push(...read.records.map(({ value }) => (value as { id: number }).id));
        offsets = read.offsets;
        if (seen.length === 5 && !isMore) isMore = (await insert([[6, "02"]]), true);
      }
      expect(seen.toSorted((one, other) => Number(one) - Number(other))).toEqual([
        1, 2, 3, 4, 5, 6,
      ]);
    },
  );

  test("a row waits until its second is over, for a column of whole seconds may get more of it", async () => {
    const whole = { postgres: "TIMESTAMPTZ(0)", mysql: "DATETIME", sqlite: "TEXT" }[target.kind];
    const now = target.kind === "postgres" ? "date_trunc('second', now())" : "CURRENT_TIMESTAMP";
    await target.query(`CREATE TABLE seconds (changed ${whole})`);
    await target.query(`INSERT INTO seconds VALUES (${now})`);
    const polled = { "table.whitelist": "seconds", "timestamp.column.name": "changed" };
    const settings = {
      ...target.connection,
      ...polled,
      mode: "timestamp",
      "poll.interval.ms": "50",
    };
    await readSource(sqlSource, settings, { count: 1 });
    expect(await target.query(`SELECT 1 FROM seconds WHERE changed >= ${now}`)).toHaveLength(0);
  });

  test("a question mark in a query is the user's, and timestamp.initial skips what is older", async () => {
    await target.query(`CREATE TABLE marked (changed ${type})`);
    await target.query(
      "INSERT INTO marked VALUES ('2019-01-01 00:00:00'), ('2021-01-01 00:00:00')",
    );
    const query = "SELECT changed, '?' AS mark FROM marked";
    const times = {
      "timestamp.column.name": "changed",
      "timestamp.initial": String(Date.UTC(2020, 0)),
    };
    const settings = {
      ...target.connection,
      ...times,
      mode: "timestamp",
      query,
      "topic.prefix": "q",
    };
    expect((await readSource(sqlSource, settings, { count: 1 })).records).toMatchObject([
      { value: { mark: "?" } },
    ]);
  });

  test("a query may have its own WHERE, and a wrong column is told", async () => {
    await target.query("CREATE TABLE asked (id BIGINT)");
    await target.query("INSERT INTO asked VALUES (1), (9007199254740993), (9007199254740994)");
    const query = "SELECT id FROM asked WHERE id > 1;";
    const settings = {
      ...target.connection,
      mode: "incrementing",
      "incrementing.column.name": "id",
      query,
      "topic.prefix": "q",
      "batch.max.rows": "2",
    };
    const { records, offsets } = await readSource(sqlSource, settings, { count: 1 });
    const more = await readSource(sqlSource, settings, { count: 1, offsets });
    expect([...records, ...more.records].map(({ value }) => value)).toEqual([
      { id: 2n ** 53n + 1n },
      { id: 2n ** 53n + 2n },
    ]);
    const wrong = readSource(
      sqlSource,
      { ...settings, "incrementing.column.name": "nr" },
      { count: 1 },
    );
    expect(await failureOf(wrong)).toContain("There is no column nr in the query");
  });
}

function resultTests(target: Target): void {
  const read = (settings: RawConfig) =>
    readSource(sqlSource, { ...target.connection, "topic.prefix": "q", ...settings }, { count: 1 });

  test("of two columns of one name, neither takes the other's value", async () => {
    const both = read({ mode: "bulk", query: "SELECT 'kettle' AS name, 'Ann' AS name" });
    if (target.kind === "sqlite")
      expect(Object.values((await both).records[0].value!)).toEqual(["kettle", "Ann"]);
    else expect(await failureOf(both)).toMatch(/two columns|Duplicate column/);
  });

  test.if(target.kind === "postgres")("the two sides of a join's key are one field", async () => {
    const query = "SELECT * FROM (SELECT 1 AS k) a JOIN (SELECT 1 AS k) b ON a.k = b.k";
    expect((await read({ mode: "bulk", query })).records).toMatchObject([{ value: { k: 1 } }]);
  });

  test.each(["1.5", "'a'", "CURRENT_DATE"])("%s is no incrementing number", async (id) => {
    const settings = { mode: "incrementing", "incrementing.column.name": "id" };
    expect(await failureOf(read({ ...settings, query: `SELECT ${id} AS id` }))).toContain(
      "whole numbers",
    );
  });

  test.skipIf(target.kind === "sqlite")(
    "a row with a date waits until its day is over",
    async () => {
      const days = [3, 2, 0].map(
        (ago) => `SELECT CAST(CURRENT_DATE - INTERVAL '${ago}' DAY AS DATE) AS changed`,
      );
      const settings = {
        mode: "timestamp",
        "timestamp.column.name": "changed",
        query: days.join(" UNION "),
      };
      // The first batch has all rows but those of the last time.
      expect((await read(settings)).records).toHaveLength(1);
    },
  );
}

function unreadTests(target: Target): void {
  const [day, both] = ["'2020-01-01 00:00:00'", "timestamp+incrementing"];
  const time = target.kind === "postgres" ? "TIMESTAMP" : "DATETIME";
  const cases = [
    { mode: "incrementing", late: `2, ${day}`, told: null },
    { mode: "timestamp", late: "1, '2020-01-02'", told: null },
    { mode: both, late: `2, ${day}`, told: null },
    { mode: "incrementing", late: `1, ${day}`, told: "must be unique" },
    { mode: "incrementing", late: `NULL, ${day}`, told: "is null" },
    { mode: "incrementing", late: `2, ${day}`, told: "LIMIT", end: "LIMIT 2" },
    { mode: "incrementing", late: `2, ${day}`, told: "is a text", id: "TEXT" },
    { mode: "timestamp", late: `2, ${day}`, told: "is coarse" },
    { mode: "timestamp", late: "2, NULL", told: "is null" },
    { mode: "timestamp", late: "2, '2999-01-01'", told: "future" },
    { mode: both, late: "NULL, '2020-01-02'", told: "has nulls" },
  ];
  for (const [at, { mode, late, told, id = "INTEGER", end = "" }] of cases.entries()) {
    // It refuses to compare them.
    if (id === "TEXT" && target.kind === "postgres") continue;
    test(`by ${mode}, with a later row (${late}), the warning is: ${told}`, async () => {
      await target.query(`CREATE TABLE unread${at} (id ${id}, changed ${time})`);
      await target.query(`INSERT INTO unread${at} VALUES (1, ${day}), (1, ${day})`);
      const settings = {
        ...target.connection,
        mode,
        query: `SELECT * FROM unread${at} ${end}`,
        "topic.prefix": "q",
        "incrementing.column.name": "id",
        "timestamp.column.name": "changed",
      };
      const { warnings } = await watchSource(sqlSource, settings, {
        pauses: 21,
        meanwhile: () => target.query(`INSERT INTO unread${at} VALUES (${late})`),
      });
      expect(warnings).toEqual(told === null ? [] : [expect.stringContaining(told)]);
    });
  }
}

function failedSearchTest({ kind, connection, query }: Target): void {
  test("polling goes on when the search for unread rows fails or takes too long", async () => {
    await query("CREATE TABLE costly (id INTEGER UNIQUE, v TEXT)");
    await query("INSERT INTO costly VALUES (1, '1'), (NULL, 'no JSON')");
    const trap = kind === "postgres" ? "pg_sleep(60)" : "json(v)";
    const settings = {
      ...connection,
      mode: "incrementing",
      query: `SELECT id FROM costly WHERE v = '1' OR ${trap} IS NULL`,
      "topic.prefix": "q",
      "incrementing.column.name": "id",
      "query.timeout.ms": "5001",
    };
    const { warnings } = await watchSource(sqlSource, settings, { pauses: 2 });
    expect(warnings).toEqual([expect.stringContaining("no longer looked for")]);
  });
}
