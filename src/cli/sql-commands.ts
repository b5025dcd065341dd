// The commands about SQL: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

export const sqlCommands: readonly Command[] = [
  {
    name: "sql",
    isEndless: true,
    positionals: [],
    summary: "Streaming SQL: a shell, or statements from a file",
    about:
      "At a terminal it is a shell with completion and history, whose push queries (EMIT CHANGES) change in place and go on\n" +
      "when a node is lost. Otherwise it runs standard input, and exits with 1 at the first statement that fails.\n" +
      "--json prints each row as an object. See also: rivulet sql test --help, rivulet sql export --help",
    options: ["url", "configFile", "json", "sqlText", "sqlFile"],
    examples: [
      ["rivulet sql", 'the shell; "help" shows first steps'],
      ["rivulet sql -f report.sql --json", "a line a row"],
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
    load: async () => (await import("./sql-test.ts")).testSql,
  },
  {
    name: "sql export",
    positionals: ["[NAME]"],
    summary: "Write CREATE TABLE for Flink or RisingWave",
    about:
      "For who outgrows one machine: the text with which that engine reads a stream or table, or all, by the Kafka door.",
    options: ["url", "configFile", "exportTo"],
    examples: [["rivulet sql export orders --to flink", "CREATE TABLE `ORDERS` ..."]],
    load: async () => (await import("./sql.ts")).exportSql,
  },
];
