import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { fileURLToPath } from "node:url";
import { SqlError } from "../../src/sql/errors.ts";
import { parseStatement } from "../../src/sql/parser.ts";
import { Pulls, rowFilter, type Limits } from "../../src/sql/pull.ts";
import { isLight } from "../../src/sql/pull/cost.ts";
import { Scanner, TooMuch } from "../../src/sql/pull/scan.ts";
import type { Query } from "../../src/sql/syntax.ts";
import { arrayOf, BIGINT, typesIn, typeText, type SqlType } from "../../src/sql/types.ts";
import { systemWorld } from "../../src/world.ts";
import { ViewFile } from "./pull-views.ts";

const file = new ViewFile();
const orders = file.add("ORDERS", {
  columns:
    "ID BIGINT, ROWTIME BIGINT, CUSTOMER STRING, TOTAL DECIMAL(6, 2), TAGS ARRAY<STRUCT<N BIGINT, B BYTES, D DOUBLE>>",
  indexes: [["TOTAL"]],
  rows: [
    [1, 1_000, "ann", "10.00", []],
    [2, 2_000, "Ann", "9.00", null],
    [3, 86_400_000, null, null, null],
    [
      9007199254740993n,
      4_000,
      "bob",
      "-0.50",
      [[9007199254740993n, new Uint8Array([1]), Infinity]],
    ],
  ],
});
file.add("MANY", {
  columns: "ID INT, NAME STRING",
  rows: Array.from({ length: 6_000 }, (_none, id) => [id, `name ${id}`]),
});
file.add("WIDE", { columns: "ID INT, TEXT STRING", rows: [[1, "x".repeat(100_000)]] });
const scores = file.addInferred("scores", [
  { key: "a", total: 5, meta: { level: 2 } },
  { key: "b", total: 7.5, isNew: true },
  { key: "c", total: "none" },
]);

const plugins = ["plugin.ts", "writing-plugin.ts"].map((name) =>
  fileURLToPath(new URL(name, import.meta.url)),
);
const pulls = new Pulls({ world: systemWorld, plugins });
afterAll(() => {
  pulls.close();
  file.close();
});

const queryOf = (sql: string) => (parseStatement(`${sql};`) as { query: Query }).query;
const ask = (sql: string, limits?: Limits) =>
  pulls.run(queryOf(sql), file.tables, { timeoutMs: 60_000, ...limits });
const rowsOf = async (sql: string): Promise<unknown> => (await ask(sql)).rows;
const failure = (answer: Promise<unknown>) =>
  answer.then(
    () => "answered",
    (thrown: SqlError) => `${thrown.code}: ${thrown.message}`,
  );

const headOf = async (sql: string) =>
  (await ask(sql)).columns.map(
    ({ name, type, isKey }) => `${name} ${typeText(type)}${isKey ? " KEY" : ""}`,
  );

const endless = "SELECT COUNT(*) FROM many a, many b, many c WHERE a.id + b.id < c.id";

describe("a pull query", () => {
  test.each([
    ["SELECT customer FROM orders WHERE id = 9007199254740993", [["bob"]]],
    ["SELECT customer FROM orders WHERE id = 9007199254740992", []],
    ["SELECT 0 AS u, IFNULL(MAX(total), 0) FROM orders GROUP BY 1", [[0, "10.00"]]],
    ["SELECT (SELECT MAX(id + o.id) FROM wide) AS u FROM orders o WHERE id = 2 GROUP BY 1", [[3]]],
    [
      "SELECT c.id FROM orders a JOIN wide b ON b.id = total - 8 JOIN orders c ON c.id = a.id",
      [[2]],
    ],
    [
      "SELECT id, tags FROM orders WHERE total < 0",
      [[9007199254740993n, [[9007199254740993n, new Uint8Array([1]), Infinity]]]],
    ],
    ["SELECT total FROM orders ORDER BY total DESC", [["10.00"], ["9.00"], ["-0.50"], [null]]],
    ["SELECT id FROM orders WHERE total > 9.001", [[1]]],
    ["SELECT id FROM orders WHERE total = 9", [[2]]],
    ["SELECT id FROM orders WHERE customer LIKE 'a%'", [[1]]],
    ["SELECT id FROM orders WHERE NOT customer = 'ann' AND id < 9", [[2], [3]]],
    ["SELECT id FROM orders WHERE ROWTIME >= '1970-01-02'", [[3]]],
    [
      "SELECT UCASE(customer) c, SUM(total) s FROM orders GROUP BY c HAVING s > 0",
      [["ANN", "19.00"]],
    ],
    [
      "SELECT COUNT(DISTINCT LCASE(customer)), TOPK(total, 1), SHOUT('hi') FROM orders",
      [[2, ["10.00"], "HI!"]],
    ],
    ["SELECT COUNT(*), MAX(id) FROM many WHERE name <> ''", [[6_000, 5_999]]],
    ["SELECT id FROM many ORDER BY id DESC LIMIT 2 OFFSET 4500", [[1_499], [1_498]]],
    ["SELECT id FROM many ORDER BY -id LIMIT 2 OFFSET 4500", [[1_499], [1_498]]],
    ["SELECT COUNT(*) FROM many a JOIN many b ON b.id = a.id + 1", [[5_999]]],
    ["SELECT id FROM wide WHERE text <> ''", [[1]]],
    ["SELECT SQRT(-id) IN (SELECT SQRT(-id) FROM wide) FROM wide", [[false]]],
    ["SELECT TRANSFORM(ARRAY[5], id => id + 1), id + 1 FROM wide GROUP BY id + 1", [[[6], 2]]],
    ["SELECT TRANSFORM(ARRAY[5], n => n + SUM(id)) FROM wide", [[[6]]]],
    ["SELECT TRANSFORM(ARRAY[5], id => id + (SELECT MAX(id) FROM wide)) FROM wide", [[[6]]]],
    [
      "SELECT MAX(TRANSFORM(ARRAY[5], id => id)[1]), MAX(TRANSFORM(ARRAY[5], id => wide.id)[1]) FROM wide",
      [[5, 1]],
    ],
    ["SELECT key, total FROM scores WHERE total > 6 OR isNew", [["b", 7.5]]],
    [
      "SELECT EXTRACTJSONFIELD(meta, '$.level'), total FROM scores WHERE key <> 'b'",
      [
        ["2", 5],
        [null, null],
      ],
    ],
  ])(
    "%s",
    async (sql, rows) => {
      expect(await rowsOf(sql)).toEqual(rows);
    },
    60_000,
  );

  test("names its columns as ksqlDB does, and * leaves ROWTIME out", async () => {
    expect((await headOf("SELECT * FROM orders")).slice(0, 3)).toEqual([
      "ID BIGINT KEY",
      "CUSTOMER STRING",
      "TOTAL DECIMAL(6, 2)",
    ]);
    expect(
      await headOf("SELECT o.id, name, total * 2, m.id k FROM orders o JOIN many m ON o.id = m.id"),
    ).toEqual(["O_ID BIGINT", "NAME STRING", "KSQL_COL_0 DECIMAL(17, 2)", "K INTEGER"]);
  });

  test("refuses * where a view has more columns than a node keeps", async () => {
    const names = Array.from({ length: 501 }, (_none, at) => `C${at} INT`);
    file.add("BROAD", { columns: names.join(), rows: [names.map((_name, at) => at)] });
    expect(await failure(ask("SELECT * FROM broad"))).toStartWith("limit_exceeded");
    expect(await rowsOf("SELECT c499 FROM broad")).toEqual([[499]]);
  }, 60_000);

  test("refuses a lambda's argument in a subquery of an aggregate, also where that stands without the lambda", async () => {
    const aggregate = "MAX((SELECT n + id FROM (SELECT 1 n FROM wide) one))";
    for (const before of ["", `${aggregate},`]) {
      const text = `SELECT ${before} TRANSFORM(ARRAY[5], id => ${aggregate}) FROM wide`;
      expect(await failure(ask(text))).toContain("ID is the argument of a lambda");
    }
  });

  test("orders by the very values that it shows", async () => {
    const drawn = (await ask("SELECT UUID() u FROM many WHERE id < 30 ORDER BY u")).rows.map(
      String,
    );
    expect(drawn).toEqual(drawn.toSorted());
  });

  test("tells why a value is null", async () => {
    expect(await ask("SELECT 1 / (id - 1) FROM orders WHERE id = 1")).toMatchObject({
      rows: [[null]],
      errors: ["Division by zero"],
    });
  });

  test.each([
    [
      "SELECT 1 FROM wide a JOIN wide b ON EXISTS (SELECT 1 FROM wide WHERE id = c.id), wide c",
      "unknown_column",
    ],
    ["SELECT * FROM sqlite_master", "unknown_source"],
    ["SELECT `_row` FROM orders", "unknown_column"],
    ["SELECT load_extension('x') FROM orders", "unknown_function"],
    ["SELECT id FROM orders, many", "unknown_column"],
    [
      "SELECT text.n FROM wide",
      "unknown_column: Column TEXT.N cannot be resolved: there are ID, TEXT. For a field of a STRUCT, write TEXT->N",
    ],
    ["SELECT 1 FROM orders a JOIN many b ON b.id = c.id JOIN many c ON true", "unknown_column"],
    ["SELECT customer, COUNT(*) FROM orders", "invalid_statement"],
    ["SELECT (SELECT id FROM many) FROM orders", "invalid_value"],
    ["SELECT (SELECT MAX(total) FROM wide) AS u FROM orders", "unsupported"],
    ["SELECT FILTER(ARRAY[5], id => id IN (SELECT 5 FROM wide)) FROM wide", "unsupported"],
    ["SELECT TRANSFORM(ARRAY[5], total => (SELECT total FROM wide)) FROM orders", "unsupported"],
    ["SELECT TRANSFORM(ARRAY[5], id => SUM(id)) FROM wide", "invalid_statement"],
    ["SELECT id FROM orders ORDER BY tags", "type_mismatch"],
    ["SELECT COUNT(*) FROM orders WINDOW TUMBLING (SIZE 1 HOUR)", "unsupported"],
    ["SELECT text FROM many, wide", "limit_exceeded"],
  ])(
    "%s is refused with %s",
    async (sql, code) => {
      expect(await failure(ask(sql))).toStartWith(code);
    },
    60_000,
  );
});

describe("limits", () => {
  test("an endless query is ended in time, and meanwhile others are answered", async () => {
    const slow = failure(ask(endless, { timeoutMs: 500 }));
    expect(await rowsOf("SELECT name FROM many WHERE id = 7")).toEqual([["name 7"]]);
    expect(await slow).toContain("not done in 500 ms");
    expect(await rowsOf("SELECT COUNT(*) FROM orders")).toEqual([[4]]);
  }, 60_000);

  test("who asks many endless queries keeps nobody else waiting", async () => {
    const stop = new AbortController();
    const eve = { signal: stop.signal, principal: "User:eve" };
    const hostile = Array.from({ length: 103 }, () => failure(ask(endless, eve)));
    expect((await ask("SELECT COUNT(*) FROM orders", { principal: "User:bob" })).rows).toEqual([
      [4],
    ]);
    stop.abort(new SqlError("unsupported", "gone"));
    expect(await Promise.all(hostile)).toContainEqual(expect.stringContaining("overloaded"));
  }, 60_000);

  test("an answer's limit holds for its text, which repeats the names of fields", async () => {
    const structs = queryOf(`SELECT STRUCT(${"a".repeat(900)} := 1) FROM many, orders a, orders b`);
    expect(await failure(pulls.lines(structs, file.tables, { timeoutMs: 60_000 }))).toContain(
      "An answer may have",
    );
  }, 60_000);

  test("a query that hoards memory is ended", async () => {
    const small = new Pulls({ world: systemWorld, memoryMbMax: 32 });
    const hoard = queryOf("SELECT COUNT(*) FROM many a, many b GROUP BY a.id, b.id");
    expect(await failure(small.run(hoard, file.tables, { timeoutMs: 60_000 }))).toContain(
      "more than 32 MB",
    );
    small.close();
  }, 60_000);

  test("an abort ends those that run and those that wait", async () => {
    const stop = new AbortController();
    const answers = [1, 2, 3].map(() => failure(ask(endless, { signal: stop.signal })));
    // As another: on a busy machine this too needs a process, and would wait behind those three.
    await ask("SELECT id FROM orders", { principal: "User:bob" });
    stop.abort(new SqlError("unsupported", "gone"));
    expect(await Promise.all(answers)).toEqual(
      Array.from({ length: 3 }, () => "unsupported: gone"),
    );
  });

  test("a look-up by key or index needs no process", async () => {
    const world = {
      monotonic: () => 0,
      setTimer(): never {
        throw new Error("It went to a child");
      },
    };
    const near = new Pulls({ world });
    const run = (sql: string) =>
      near.run(queryOf(sql), file.tables).then(({ rows }) => rows.length, String);
    expect(await run("SELECT * FROM many WHERE id IN (1, 5000) OR id = 3")).toBe(3);
    expect(await run("SELECT * FROM many WHERE id > 100 ORDER BY id DESC LIMIT 20")).toBe(20);
    expect(await run("SELECT * FROM orders WHERE total > 0 ORDER BY customer")).toBe(2);
    expect(await run("SELECT * FROM many WHERE name = 'name 5000'")).toContain("child");
    expect(await run("SELECT * FROM many ORDER BY name LIMIT 1")).toContain("child");
    expect(await run("SELECT * FROM wide")).toContain("child");
    for (const text of ["customer + customer", `'${"a".repeat(50_000)}'`])
      expect(await run(`SELECT id FROM orders WHERE ${text} LIKE '%ab%'`)).toContain("child");
    near.close();
  });
});

describe("a view's rows", () => {
  test("come as their JSON, by where and order", async () => {
    expect(await pulls.rows(scores, { where: "total > 1", order: "total desc", limit: 1 })).toEqual(
      { rows: ['{"key":"b","total":7.5,"isNew":true}'], asOf: scores.asOf },
    );
  });

  test("cannot reach another view", async () => {
    expect(
      await failure(pulls.rows(orders, { where: "EXISTS (SELECT id FROM many)", limit: 1 })),
    ).toStartWith("unknown_source");
  }, 60_000);

  test("pass a tail's filter by their cells", () => {
    const passes = rowFilter(orders, "total > 9.5 AND id = 1");
    expect([passes([1n, 0n, "a", 1_000n, null]), passes([1n, 0n, "a", 900n, null])]).toEqual([
      true,
      false,
    ]);
    expect(() => rowFilter(orders, "LEN(customer) > 1")).toThrow(SqlError);
    const long = [1n, 0n, "a".repeat(1_000_000), 900n, null];
    expect(rowFilter(orders, "customer LIKE '%aaaaaaaa%'")(long)).toBe(true);
    expect(() => rowFilter(orders, `customer LIKE '%${"_".repeat(90)}%'`)(long)).toThrow("shorter");
  });
});

test("a part counts as often as it is compiled", () => {
  const light = "SELECT *, a + 1 x FROM v JOIN w ON a = b WHERE a BETWEEN 1 AND 2 ORDER BY x";
  const heavy = [
    `SELECT ${"CASE WHEN ".repeat(9)} a ${"BETWEEN 0 AND 9 THEN 1 END ".repeat(9)} FROM v`,
    `SELECT ${"CASE ".repeat(9)} a ${"WHEN 1 THEN 1 WHEN 2 THEN 2 END ".repeat(9)} FROM v`,
    `SELECT a${" + a".repeat(50)} x FROM v ORDER BY x${", x".repeat(50)}`,
    `SELECT *${", *".repeat(5)} FROM v${", v".repeat(5)}`,
  ];
  expect([light, ...heavy].filter((sql) => isLight(queryOf(sql), []))).toEqual([light]);
});

const listOf = (length: number, word: string) =>
  Array.from({ length }, (_none, at) => word.replace("#", String(at))).join();

test("a wide STRUCT counts as often as it may be worked through", async () => {
  const columns = `ID INT, S STRUCT<${listOf(1_000, "F# INT")}>`;
  const view = file.add("NESTED", { columns, rows: [] });
  const often = `s IN (${listOf(100, "s")})`;
  expect(() => rowFilter(view, often)).toThrow("must be short");
  for (const where of ["s->f1 = 1", `id IN (${listOf(100, "#")})`]) rowFilter(view, where);
  using glance = spyOn(Scanner.prototype, "glance");
  const run = (sql: string) => pulls.run(queryOf(sql), [view], { timeoutMs: 60_000 });
  await run(`SELECT id FROM nested WHERE ${often}`);
  expect(glance).not.toHaveBeenCalled();
  await run("SELECT s FROM nested WHERE id = 1");
  expect(glance).toHaveBeenCalled();
  expect(await failure(run(`SELECT ${listOf(140, "s a#")} FROM nested`))).toStartWith("limit_");
}, 60_000);

test("the parts of a forged type are not handed up through all its levels", () => {
  let type: SqlType = BIGINT;
  for (let depth = 1; depth < 50_000; depth++) type = arrayOf(type);
  expect([...typesIn(type)].length).toBe(50_000);
});

test("a forged cell of another kind than its column is null, and a forged scale is refused", async () => {
  const columns = [
    { name: "A", type: "integer", key: true },
    { name: "B", type: "blob", key: false },
  ] as const;
  file.addStored({ name: "CELLS", columns, indexes: [] }, [
    { json: "{}", cells: [Uint8Array.of(255), 99] },
  ]);
  expect(await rowsOf("SELECT * FROM cells")).toEqual([[null, null]]);
  const declared = { kind: "DECIMAL", precision: 5, scale: 1e9 };
  file.addStored({ name: "SCALE", columns: [{ ...columns[0], declared }], indexes: [] }, []);
  expect(await failure(ask("SELECT * FROM scale"))).toStartWith("invalid_type");
});

test("an index holds a column once, however often it is named", () => {
  const view = file.add("TWICE", { columns: "A INT, B INT", indexes: [["B", "A", "B"]], rows: [] });
  expect(view.indexes).toEqual([["A"], ["B", "A"]]);
});

test("a forged column without a type is a STRING, and a glance does not read cells that are large together", async () => {
  const columns = ["A", "B"].map((name) => ({ name, key: false })) as never;
  const cells = ["a".repeat(10_000), "b".repeat(10_000)];
  const table = file.addStored({ name: "LARGE", columns, indexes: [] }, [{ json: "{}", cells }]);
  const scanner = new Scanner();
  const rows = scanner.glance({ table, columns: [0, 1], bounds: [], order: "any", expected: 1 });
  expect(() => [...rows]).toThrow(TooMuch);
  scanner.close();
  expect(await rowsOf("SELECT * FROM large")).toEqual([cells]);
});

test("members become up to 500 columns, unless their names are long", async () => {
  const members = Array.from({ length: 501 }, (_, i) => [`C${i}`, { 7: i }] as const);
  file.addInferred("MEMBERS", [{ ["a".repeat(256)]: 1, ...Object.fromEntries(members) }]);
  expect(await rowsOf("SELECT * FROM members")).toEqual([
    members.slice(0, 500).map(([, value]) => JSON.stringify(value)),
  ]);
}, 30_000);

test("a query sees one state of a view that is written meanwhile, and the next sees the new one", async () => {
  const rows = Array.from({ length: 1_000 }, (_none, id) => [id, 1]);
  const { path, table } = file.add("BUSY", { columns: "ID INT, N INT", rows });
  const epoch = `REPLACE INTO ${table} SELECT _key, _shard, _offset, _row, c0, 2 FROM ${table}`;
  const totals = "SELECT COUNT(*), SUM(n) FROM busy";
  expect(await rowsOf(`${totals} WHERE id <> 300 OR WRITTEN('${path}', '${epoch}')`)).toEqual([
    [1_000, 1_000],
  ]);
  expect(await rowsOf(totals)).toEqual([[1_000, 2_000]]);
}, 60_000);

test("work between queries waits for those that run, and new ones wait for it", async () => {
  const order: string[] = [];
  const stop = new AbortController();
  const first = failure(ask(endless, { signal: stop.signal }));
  pulls.betweenQueries(() => order.push("work"));
  const next = ask("SELECT COUNT(*) FROM orders").then(() => order.push("next"));
  order.push("first");
  stop.abort();
  await Promise.all([first, next]);
  expect(order).toEqual(["first", "work", "next"]);
}, 60_000);

test("a text goes on behind a zero character", async () => {
  file.add("ZERO", { columns: "A STRING", rows: [["a\0b"]] });
  expect(await rowsOf("SELECT a, LEN(a) FROM zero")).toEqual([["a\0b", 3]]);
}, 60_000);

test("one row's member KEY does not hide the keys of all", async () => {
  file.addInferred("SHADOWED", [
    { key: "a", n: 1 },
    { key: "b", n: 2, KEY: "a" },
  ]);
  expect(await rowsOf("SELECT n FROM shadowed WHERE key = 'a'")).toEqual([[1]]);
});

test("a pull query heeds the limit of COLLECT_LIST", async () => {
  using lines = await pulls.lines(queryOf("SELECT COLLECT_LIST(1) FROM orders"), file.tables, {
    settings: { "ksql.functions.collect_list.limit": "2" },
  });
  expect(lines.pieces).toEqual(["[[1,1]]"]);
});
