// SQLite as the judge of the planner: whenever input rests, a view holds what the same SELECT gives over the same rows.
// Queries are drawn at random from filters, groups, all joins of tables, subqueries and WITH. SEED=N RUNS=N draws others.

import { Database } from "bun:sqlite";
import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { persistentGraph } from "../../src/sql/run.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";

/** Every SELECT here gives the integer columns K, A and B. A stream's rows are never taken back. */
type Drawn = {
  /** Tables whose key is K. */
  keyed: string;
  /** Any table. */
  table: string;
  stream: string;
};

const conditions = fc.constantFrom(
  "A > 1",
  "A <= B",
  "B IS NULL OR K <> 2",
  "A IN (0, 2, 3)",
  "K BETWEEN 1 AND 3 AND A IS NOT NULL",
);
const values = fc.constantFrom(
  "A",
  "B",
  "A + K",
  "B % 2",
  "COALESCE(A, 1)",
  "CASE WHEN A > B THEN A ELSE K END",
);
/** Both engines must agree on no rows: the language's SUM of none is 0. Its COUNT is a BIGINT. */
const undoable = [
  "CAST(COUNT(*) AS INT)",
  "CAST(COUNT(B) AS INT)",
  "COALESCE(SUM(A), 0)",
  "COALESCE(SUM(B * K), 0)",
];
const havings = fc.constantFrom("", "", "HAVING COUNT(*) > 1", "HAVING SUM(A) > 2");

const text = (
  parts: TemplateStringsArray,
  ...holes: fc.Arbitrary<string>[]
): fc.Arbitrary<string> =>
  fc.tuple(...holes).map((filled) => parts.map((part, at) => part + (filled[at] ?? "")).join(""));

function grouped(input: fc.Arbitrary<string>, aggregates: readonly string[]): fc.Arbitrary<string> {
  const total = fc.constantFrom(...aggregates);
  return values.chain(
    (by) =>
      text`SELECT ${fc.constant(by)} AS K, ${total} AS A, ${total} AS B FROM (${input}) AS I GROUP BY ${fc.constant(by)} ${havings}`,
  );
}

const { table: queries } = fc.letrec<Drawn>((tie) => {
  const [keyed, table, stream] = [tie("keyed"), tie("table"), tie("stream")];
  const depth = { maxDepth: 4, depthIdentifier: "query", depthSize: "large" } as const;
  const [sides, allSides] = [
    fc.constantFrom("", "LEFT"),
    fc.constantFrom("", "LEFT", "RIGHT", "FULL"),
  ];
  return {
    stream: fc.oneof(
      depth,
      fc.constant("SELECT K, A, B FROM S"),
      text`SELECT K, ${values} AS A, B FROM (${stream}) AS I WHERE ${conditions}`,
    ),
    keyed: fc.oneof(
      depth,
      text`SELECT K, A, B FROM ${fc.constantFrom("T", "U")}`,
      text`SELECT K, ${values} AS A, ${values} AS B FROM (${keyed}) AS I WHERE ${conditions}`,
      grouped(table, undoable),
      grouped(stream, [...undoable, "MAX(A)", "MIN(B)"]),
      text`SELECT L.K AS K, L.A AS A, R.B AS B FROM (${keyed}) AS L ${sides} JOIN (${keyed}) AS R ON ${fc.constantFrom("L.K", "L.A", "L.B + 1")} = R.K`,
      text`WITH W AS (${keyed}) SELECT L.K AS K, R.A AS A, X.B AS B FROM W AS L ${sides} JOIN W AS R ON L.B = R.K ${sides} JOIN U AS X ON R.K = X.K`,
    ),
    table: fc.oneof(
      depth,
      text`SELECT K, A, B FROM (${keyed}) AS I`,
      text`SELECT L.K AS K, R.K AS A, L.A + R.B AS B FROM (${keyed}) AS L ${allSides} JOIN (${keyed}) AS R ON L.K = R.K`,
      text`SELECT L.K AS K, R.A AS A, L.B AS B FROM (${table}) AS L ${sides} JOIN (${keyed}) AS R ON R.K = L.A`,
      text`SELECT A AS K, B AS A, CAST(COUNT(*) AS INT) AS B FROM (${table}) AS I GROUP BY I.A, I.B`,
    ),
  };
});

const cell = fc.option(fc.nat(4), { freq: 6 });
const changes = fc.record({
  topic: fc.constantFrom("S", "T", "U"),
  key: fc.nat(4),
  row: fc.option(fc.record({ A: cell, B: cell }), { freq: 5 }),
});
const batches = fc.array(fc.array(changes, { minLength: 1, maxLength: 12 }), {
  minLength: 3,
  maxLength: 6,
});

const sorted = (rows: readonly object[]): string[] =>
  rows.map((row) => JSON.stringify(row, ["K", "A", "B"])).sort();

test("at rest, a view holds what SQLite gives for its SELECT", async () => {
  let rowsSeen = 0;
  const numRuns = Number(process.env["RUNS"] ?? 200);
  const property = fc.asyncProperty(
    queries,
    batches,
    fc.constantFrom("net", "every"),
    async (select, all, emitted) => {
      using sqlite = new Database();
      const sandbox = new Sandbox({ changes: emitted });
      for (const [name, kind, key] of [
        ["S", "STREAM", ""],
        ["T", "TABLE", "PRIMARY"],
        ["U", "TABLE", "PRIMARY"],
      ]) {
        sqlite.run(`CREATE TABLE ${name} (K INT ${key && "PRIMARY KEY"}, A INT, B INT)`);
        await sandbox.run(
          `CREATE ${kind} ${name} (K INT ${key} KEY, A INT, B INT) WITH (KAFKA_TOPIC='${name}', FORMAT='JSON', PARTITIONS=1)`,
        );
      }
      const refusal = await sandbox.run(`CREATE VIEW V AS ${select}`).then(
        () => "",
        ({ message }: Error) => message,
      );
      fc.pre(!refusal.includes("may read 64 sources"));
      expect(refusal).toBe("");
      const layout = persistentGraph(sandbox.catalogue.queries.get("CVAS_V_0")!).layouts.get("V")!;
      for (const batch of all) {
        for (const { topic, key, row } of batch)
          if (row !== null)
            sqlite.run(`INSERT OR REPLACE INTO ${topic} VALUES (?, ?, ?)`, [key, row.A, row.B]);
          else if (topic !== "S") sqlite.run(`DELETE FROM ${topic} WHERE K = ?`, [key]);
        await sandbox.write(
          batch.map(({ topic, key, row }) => ({
            topic,
            timestamp: 0,
            key: String(key),
            value: row && JSON.stringify(row),
          })),
        );
        const held = [...(sandbox.views.get("V")?.values() ?? [])].map(
          (row) => JSON.parse(layout.rowOf(row).json) as object,
        );
        expect(sorted(held)).toEqual(sorted(sqlite.query<object, []>(select).all()));
        rowsSeen += held.length;
      }
    },
  );
  await fc.assert(property, { numRuns });
  expect(rowsSeen).toBeGreaterThan(numRuns * 2);
}, 300_000);
