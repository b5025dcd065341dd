// The shell of `rivulet sql` at a keyboard, with a node that is played by the test.

import { expect, test } from "bun:test";
import { PassThrough } from "node:stream";
import { stripVTControlCharacters } from "node:util";
import { SqlSession } from "../../edge/client/sql-session.ts";
import { runShell } from "../../src/cli/sql-shell.ts";
import { systemTerminal } from "../../src/cli/terminal.ts";

/** Each statement answers "ran"; one with EMIT runs until it is ended, and `whileLive` is typed meanwhile. */
async function screenAfter(pasted: string, whileLive = ""): Promise<string[]> {
  const [stdin, stdout] = [new PassThrough(), new PassThrough()];
  let screen = "";
  stdout.on("data", (chunk) => (screen += chunk));
  const session = new SqlSession({
    post: async ({ sql }) =>
      new Response(`{"statement":"${sql}","columns":[]}\n{"done":true,"count":0}\n`),
    pause: () => Promise.resolve(),
  });
  const terminal = { ...systemTerminal(), say() {}, env: { RIVULET_SQL_HISTORY: "" } };
  const run = async (sql: string, signal: AbortSignal): Promise<void> => {
    if (sql.includes("EMIT")) {
      const ended = new Promise((resolve) => signal.addEventListener("abort", resolve));
      stdin.write(whileLive);
      await ended;
    }
    stdout.write("ran\n");
  };
  stdin.write(pasted);
  await runShell({ session, terminal, run }, { stdin, stdout });
  return stripVTControlCharacters(screen).trimEnd().split(/\r?\n/);
}

test("of a pasted script, each answer stands below its statement", async () => {
  expect(await screenAfter("SHOW\rTOPICS;\rSHOW TABLES;\rexit\r")).toEqual([
    "sql> SHOW",
    "  -> TOPICS;",
    "ran",
    "sql> SHOW TABLES;",
    "ran",
    "sql> exit",
  ]);
});

test("keys do not move a live table, and Ctrl-C also drops what was pasted behind it", async () => {
  const lines = await screenAfter("SELECT 1 EMIT CHANGES;\rDROP TABLE t;\r", "\r\rabc\x03exit\r");
  expect(lines).toEqual(["sql> SELECT 1 EMIT CHANGES;", "ran", "sql> exit"]);
});

test("Ctrl-D ends a query and the shell", async () => {
  const lines = await screenAfter("SELECT 1 EMIT CHANGES;\r", "\x04");
  expect(lines).toEqual(["sql> SELECT 1 EMIT CHANGES;", "ran"]);
});

test.each([
  "/* to start over:\rDROP VIEW v;\rDROP STREAM s DELETE TOPIC;\r*/ SHOW TOPICS;",
  "SELECT # /*\rDROP VIEW v;\r*/ FROM s;",
  "-- don't\rSELECT 'it''s;\r' FROM s;",
  'SELECT "a;\r", `b;\r` FROM s;',
  "SHOW TOPICS; /*/\r*/ -- that's all",
  "SELECT '/*', '--' FROM s -- no end;\r;",
])("a semicolon in a comment or in quotes ends nothing: %j", async (text) => {
  const lines = await screenAfter(`${text}\rexit\r`);
  expect(lines.slice(text.split("\r").length)).toEqual(["ran", "sql> exit"]);
});

test.each(["-- that's all", "/* that is\rall */"])(
  "a comment by itself begins no statement: %j",
  async (text) => {
    const lines = await screenAfter(`${text}\rexit\r;\rexit\r`);
    expect(lines.slice(text.split("\r").length)).toEqual(["sql> exit"]);
  },
);
