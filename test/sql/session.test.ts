// What a session makes of a push query that breaks off, with a node that is a list of answers.

import { expect, test } from "bun:test";
import { SqlSession } from "../../edge/client/sql-session.ts";
import type { SqlRequest } from "../../edge/contract/sql-lines.ts";

const push = "SELECT n FROM s EMIT CHANGES LIMIT 2;";
const head = (from: string) => ({ statement: push, columns: [], live: "stream", from });
const done = { done: true, count: 0 };

async function run(sql: string, answers: object[][]) {
  const requests: SqlRequest[] = [];
  const session = new SqlSession({
    async post(request) {
      const lines = answers[requests.push(request) - 1];
      return new Response(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
    },
    pause: () => Promise.resolve(),
  });
  const lines = await Array.fromAsync(session.run(sql));
  return { lines, asked: requests.map((request) => [request.sql, request.cursor]) };
}

test("the statements behind a resumed push query are run, and those before it are not run again", async () => {
  const sql = `-- ${push}\n; SHOW TYPES; /* ${push} */ ${push} DROP STREAM s`;
  const { lines, asked } = await run(sql, [
    [
      { statement: "SHOW TYPES;", columns: [] },
      done,
      head("latest"),
      { cursor: "a" },
      { row: [1] },
    ],
    [head("cursor"), { row: [1] }, { row: [2] }, done],
    [{ statement: "DROP STREAM s", columns: [] }, done],
  ]);
  expect(asked).toEqual([
    [sql, undefined],
    [push, "a"],
    ["DROP STREAM s", undefined],
  ]);
  expect(lines.filter((line) => "row" in line)).toEqual([{ row: [1] }, { row: [2] }]);
});

test("a push query that begins anew after a break warns before its rows come again", async () => {
  const { lines } = await run(`${push} -- That is all.`, [
    [head("earliest"), { row: [1] }, { cursor: "a" }],
    [head("earliest"), { row: [1] }, done],
  ]);
  expect(JSON.stringify(lines)).toMatch(/"row".*"warning":"[^"]*begins anew.*"row"/);
});

test("an answer that ends between two statements has broken off, and nothing is sent again", async () => {
  const { lines, asked } = await run("DROP STREAM a; DROP STREAM b;", [
    [{ statement: "DROP STREAM a;", columns: [] }, done],
  ]);
  expect(lines.at(-1)).toMatchObject({ error: { code: "unreachable" } });
  expect(asked).toHaveLength(1);
});
