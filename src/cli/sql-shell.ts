// The shell of `rivulet sql`: statements over several lines, and what Tab completes.

import { homedir } from "node:os";
import { join } from "node:path";
import process from "node:process";
import type { SqlSession } from "../../edge/client/sql-session.ts";
import { Failure } from "./failure.ts";
import { escapeControls } from "./format.ts";
import { SqlPrompt, type Tty } from "./sql-prompt.ts";
import type { Terminal } from "./terminal.ts";

const keywords =
  `ALTER AND ARRAY AS ASSERT BETWEEN BIGINT BOOLEAN BY BYTES CASCADE CASE CAST CHANGES CONNECTOR CONNECTORS CREATE DATE
  DECIMAL DEFINE DELETE DESC DESCRIBE DISTINCT DOUBLE DROP ELSE EMIT END EXISTS EXPLAIN EXTENDED FINAL FROM FULL FUNCTION
  FUNCTIONS GRACE GROUP HAVING HOPPING INDEX INSERT INTEGER INTO JOIN KAFKA_TOPIC KEY KEY_FORMAT LEFT LIKE LIMIT MAP NOT NULL
  ORDER PARTITION PARTITIONS PAUSE PERIOD PRIMARY PRINT PROPERTIES QUERIES REPLACE RESUME RIGHT ROWTIME SELECT SESSION SET SHOW
  SIZE STREAM STREAMS STRING STRUCT TABLE TABLES TERMINATE THEN TIMESTAMP TOPIC TOPICS TUMBLING TYPE TYPES VALUE_FORMAT VALUES
  VIEW VIEWS WHEN WHERE WINDOW WINDOWEND WINDOWSTART WITH WITHIN`.split(/\s+/);

const help = `A statement ends with ";". Tab completes names, Ctrl-C ends a query, Ctrl-D leaves.

  SHOW TOPICS;   PRINT orders FROM BEGINNING LIMIT 3;
  CREATE STREAM orders (customer STRING, total DOUBLE) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
  CREATE TABLE revenue AS SELECT customer, SUM(total) AS total FROM orders GROUP BY customer;
  SELECT * FROM revenue ORDER BY total DESC LIMIT 10;
  SELECT * FROM revenue EMIT CHANGES;
  SHOW QUERIES;   DESCRIBE revenue;   SHOW FUNCTIONS;`;

interface Shell {
  readonly session: SqlSession;
  readonly terminal: Terminal;
  /** Runs statements and shows what they answer. Throws Failure. */
  readonly run: (sql: string, signal: AbortSignal) => Promise<void>;
}

/** Resolves when the person leaves. Throws Failure when no node answers at first. */
export async function runShell(
  { session, terminal, run }: Shell,
  tty: Tty = process,
): Promise<void> {
  let names = await namesOf(session);
  terminal.say('Type "help" for first steps.');
  using prompt = new SqlPrompt(tty, {
    historyFile: terminal.env.RIVULET_SQL_HISTORY ?? join(homedir(), ".rivulet_sql_history"),
    complete: (line) => completions(line, names),
  });
  for (let pending = ""; ;) {
    const entry = await prompt.read(pending === "" ? "sql> " : "  -> ");
    if (entry === null) return;
    const { line, signal } = entry;
    const word = pending === "" ? line.trim().replace(/;$/, "").toLowerCase() : "";
    if (word === "exit" || word === "quit") return;
    if (signal.aborted) pending = "";
    else if (word === "help") terminal.say(help);
    else pending += `${line}\n`;
    const end = lastCodeOf(pending);
    if (end === undefined) pending = "";
    if (end !== ";") continue;
    try {
      await run(pending, signal);
      if (/\b(?:create|drop|alter)\b/i.test(pending)) names = await namesOf(session);
    } catch (thrown) {
      if (!(thrown instanceof Failure)) throw thrown;
      terminal.say(escapeControls(thrown.message));
    }
    pending = "";
  }
}

/** A closed comment; or, captured, an open one, text in quotes, or any other character. */
const piece = /--[^\r\n]*|\/\*.*?\*\/|(\/\*.*|'[^']*'?|"[^"]*"?|`[^`]*`?|\S)/gs;

/** The last piece that is no closed comment: a semicolon ends a statement. The lexer cannot tell: it stops at the first mistake. */
function lastCodeOf(text: string): string | undefined {
  return [...text.matchAll(piece)].findLast(([, code]) => code)?.[0];
}

/** As readline wants them: the words that the last one may become, in its case, and that word. */
export function completions(line: string, names: readonly string[]): [string[], string] {
  const [begun] = /\w*$/.exec(line)!;
  const isLower = begun !== begun.toUpperCase();
  const found = [...new Set([...keywords, ...names])]
    .filter((word) => begun !== "" && word.startsWith(begun.toUpperCase()))
    .map((word) => begun + (isLower ? word.toLowerCase() : word).slice(begun.length));
  return [found.sort(), begun];
}

/** Of sources, their columns, and functions. */
async function namesOf(session: SqlSession): Promise<string[]> {
  const lists = "SHOW STREAMS EXTENDED; SHOW TABLES EXTENDED; SHOW VIEWS EXTENDED; SHOW FUNCTIONS;";
  const names: string[] = [];
  let wanted: number[] = [];
  for await (const line of session.run(lists)) {
    if ("error" in line && line.error.code === "unreachable") throw new Failure(line.error.detail);
    if ("statement" in line)
      wanted = line.columns.flatMap(({ name }, i) =>
        ["NAME", "COLUMN"].includes(name) ? [i] : [],
      );
    if ("row" in line) names.push(...wanted.map((i) => String(line.row[i])));
  }
  return names;
}
