// The commands about SQL: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

export const sqlCommands: readonly Command[] = [
  {
    name: "sql",
    positionals: [],
    summary: "Streaming SQL: a shell, or statements from a file",
    about:
      "At a terminal it is a shell with completion and history, whose push queries (EMIT CHANGES) change in place and go on\n" +
      "when a node is lost. Otherwise it runs standard input, and exits with 1 at the first statement that fails.\n" +
      "--json prints each row as an object. See also: rivulet sql test --help, rivulet sql export --help",
    options: ["url", "configFile", "json", "sqlText", "sqlFile"],
    examples: [
      ["rivulet sql", 'the shell; "help" shows first steps'],
      ["rivulet sql -e 'SELECT * FROM revenue LIMIT 10' --json", "a line a row"],
    ],
    load: async () => (await import("./sql.ts")).runSql,
  },
  {
    name: "sql test",
    positionals: ["FILE"],
    summary: "Run a SQL test script, without a node",
    about:
      "Runs ksqlDB's test scripts in memory: statements, INSERT VALUES, and ASSERT VALUES of what comes out.",
    options: [],
    examples: [["rivulet sql test revenue.test.sql", "exits with 1 if a test fails"]],
    load: async () => (await import("./sql-offline.ts")).testSql,
  },
];
