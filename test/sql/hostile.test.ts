// What one caller of SQL must not be able to do to a node, or to the others.

import { afterAll, expect, spyOn, test } from "bun:test";
import { pack } from "msgpackr";
import { IncomingBody } from "../../edge/http/incoming-body.ts";
import { ScriptCall } from "../../edge/server/sql/script-call.ts";
import { parseStatement } from "../../src/sql/parser.ts";
import { planPull } from "../../src/sql/plan/transient.ts";
import { Pulls } from "../../src/sql/pull.ts";
import type { Query } from "../../src/sql/syntax.ts";
import { startBroker } from "../../src/testing/index.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const sql = sqlAt(broker.url);
await sql.rows(`${orders} ${revenue}`);

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_none, at) => make(at));
const table = (name: string): string => `CREATE TABLE ${name} AS SELECT * FROM revenue`;
const ksql = (path: string, body: string): Promise<string> =>
  fetch(`${broker.url}/compat/ksql/${path}`, { method: "POST", body }).then((one) => one.text());

/** As an app leaves a view with this one row. */
async function writeView(name: string, row: object): Promise<void> {
  await broker.createTopic(`${name}-changelog`, { partitions: 1 });
  await broker.send(`${name}-changelog`, [
    { key: "d", value: [{ name, indexes: [] }] },
    { key: `v${name}\0k`, value: new Uint8Array(pack([JSON.stringify(row), null])) },
    { key: "e", value: { time: 1, inputs: {} } },
  ]);
  await broker.createTopic(`view.${name}`, { partitions: 1 });
  await broker.send(`view.${name}`, { key: "app", value: { app: name } });
}

test("a catalogue that is larger than a question to a Worker stops no statement", async () => {
  const fields = times(50, (at) => `${"n".repeat(990)}${at} INT`).join();
  await sql.rows(`CREATE TYPE part AS STRUCT<${fields}>`);
  const whole = `STRUCT<${times(11, (at) => `f${at} part`).join()}>`;
  await sql.rows(times(9, (at) => `CREATE TYPE big${at} AS ${whole};`).join(""));
  expect(await sql.refusal("SELECT CAST(NULL AS big0) FROM revenue")).toContain("too long");
  const listed = await ksql("ksql", JSON.stringify({ ksql: "SHOW TYPES;".repeat(5) }));
  expect(listed.slice(0, 200)).toContain("An answer may have");
  await sql.rows(times(9, (at) => `DROP TYPE big${at};`).join(""));
  expect(await sql.rows("SHOW TYPES")).toHaveLength(1);
}, 60_000);

test("a table neither takes the name of an app's view nor deletes it", async () => {
  await writeView("taken", { key: "k" });
  expect(await sql.refusal(table("taken"))).toContain("A Streams app has a view called TAKEN");

  await sql.rows(table("lost"));
  await broker.send("view.lost", { key: "app", value: { app: "taken" } });
  await sql.rows("DROP TABLE lost");
  expect((await broker.fetch("/v1/topics/view.lost")).status).toBe(200);
}, 60_000);

test("a view is shown once it has all the columns of its row, which are added one a turn", async () => {
  await writeView("wide", Object.fromEntries(times(100, (at) => [`c${at}`, `${at}`])));
  expect(await sql.rows("SELECT c0, c99 FROM wide")).toEqual([["0", "99"]]);
}, 60_000);

test("/inserts-stream takes more small rows at once than one INSERT does", async () => {
  const acks = await ksql(
    "inserts-stream",
    `{"target":"orders"}\n${'{"total":1}\n'.repeat(1_500)}`,
  );
  expect(acks).toEndWith('{"status":"ok","seq":1499}\n');
}, 60_000);

test("/inserts-stream does not search a row again for each byte of it that comes", async () => {
  const body = Buffer.from(`{"target":"orders"}\n{"total":1${"\t".repeat(2_000)}}\n`);
  let at = 0;
  using _ = spyOn(IncomingBody.prototype, "read").mockImplementation(async function (
    this: IncomingBody,
  ) {
    return at < body.length ? body.subarray(at, ++at) : null;
  });
  using searches = spyOn(String.prototype, "lastIndexOf");
  expect(await ksql("inserts-stream", " ")).toEndWith('{"status":"ok","seq":0}\n');
  expect(searches.mock.calls.filter(([text]) => text === "\n").length).toBeLessThan(10);
}, 60_000);

test("a caller that leaves during a pull query causes no unexpected error", async () => {
  const caller = new AbortController();
  using parts = spyOn(ScriptCall.prototype, "parts");
  parts.mockImplementation(function (this: ScriptCall) {
    parts.mockRestore();
    Object.defineProperty(this.call.context.request, "signal", { value: caller.signal });
    return this.parts();
  });
  using lines = spyOn(Pulls.prototype, "lines");
  lines.mockImplementation(function (this: Pulls, ...asked) {
    lines.mockRestore();
    caller.abort();
    return this.lines(...asked);
  });
  expect(await sql.refusal("SELECT * FROM revenue")).toContain("given up");
}, 60_000);

const keptBy = async (answer: () => Promise<string>): Promise<number> => {
  using keep = spyOn(IncomingBody.prototype, "keep");
  await answer();
  return Math.max(...keep.mock.calls.flat());
};
const run = (request: Parameters<typeof sql.post>[0]) => () =>
  sql.post(request).then((one) => one.text());

test("trees, parameters and gathered answers count as held for the caller", async () => {
  const params = times(20, () => times(1_000, () => ({})));
  const sessionVariables = { a: "x".repeat(50_000) };
  const listing = JSON.stringify({ ksql: "SHOW VARIABLES;".repeat(20), sessionVariables });
  const kept = [
    await keptBy(run({ sql: `SELECT ${"1,".repeat(30_000)}1 FROM missing` })),
    await keptBy(run({ sql: "SHOW PROPERTIES", params })),
    await keptBy(() => ksql("ksql", listing)),
  ];
  expect(kept.map((bytes) => bytes > 900_000)).toEqual([true, true, true]);
}, 60_000);

test("the names of a WITH hold within it alone, and are not copied for each subquery", () => {
  const named = times(100, (at) => `a${at} AS (SELECT * FROM v)`).join();
  const inner = "WITH a0 AS (SELECT * FROM a1), b AS (SELECT * FROM a0) SELECT * FROM b";
  const { query } = parseStatement(`WITH ${named} SELECT * FROM (${inner}) x, a0, b`) as {
    query: Query;
  };
  using add = spyOn(Set.prototype, "add");
  expect(planPull(query, { sources: new Map() } as never)?.views).toEqual(["V", "B"]);
  expect(add.mock.calls.length).toBeLessThan(500);
});

test("a row of /inserts-stream that is not whole counts as held for its caller", async () => {
  const body = `{"target":"orders"}\n{"total":1${" ".repeat(50_000)}}`;
  expect(await keptBy(() => ksql("inserts-stream", body))).toBeGreaterThan(50_000);
}, 60_000);
