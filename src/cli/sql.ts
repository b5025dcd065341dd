// rivulet sql: statements from the keyboard, a flag, a file or a pipe. And rivulet sql export.

import { SqlSession } from "../../edge/client/sql-session.ts";
import type { SqlLine } from "../../edge/contract/sql-lines.ts";
import { plural } from "../plural.ts";
import { SqlError } from "../sql/errors.ts";
import { tokenize } from "../sql/lexer.ts";
import { Client, describeProblem } from "./client.ts";
import type { Invocation } from "./commands.ts";
import { ClosedPipe, Failure, WrongUsage } from "./failure.ts";
import { escapeControls } from "./format.ts";
import { SqlScreen } from "./sql-screen.ts";
import type { Terminal } from "./terminal.ts";
import { readTextFile } from "./text-file.ts";

/** Half of what a node takes. */
const requestChars = 32 * 1024;

export async function runSql(call: Invocation): Promise<number> {
  const { options, terminal } = call;
  if (options.sqlText !== null && options.sqlFile !== null)
    throw new WrongUsage("Give --execute or --file, not both");
  const session = sessionOf(call);
  const run = async (sql: string, signal?: AbortSignal): Promise<void> => {
    const screen = options.json ? jsonScreen(terminal) : new SqlScreen(terminal);
    let done = 0;
    for (const part of requestsOf(sql))
      for await (const line of session.run(part, signal)) {
        await screen.show(line).catch((thrown: unknown) => {
          if (!(thrown instanceof ClosedPipe)) throw thrown;
          if (!("error" in line)) throw unfinished(sql, done + 1) ?? thrown;
        });
        if ("done" in line) done += 1;
        if ("error" in line)
          throw new Failure(describeProblem(line.error.status, line.error, options.url));
      }
  };
  if (options.sqlText !== null) await run(options.sqlText);
  else if (options.sqlFile === null && terminal.typed)
    await (await import("./sql-shell.ts")).runShell({ session, terminal, run });
  else await run(await readTextFile(terminal, options.sqlFile ?? "-"));
  return 0;
}

export async function exportSql({ options, positionals, terminal }: Invocation): Promise<number> {
  const { exportTo: to } = options;
  if (to !== "flink" && to !== "risingwave")
    throw new WrongUsage("--to must be flink or risingwave");
  const query = new URLSearchParams([["to", to], ...positionals.map((name) => ["source", name])]);
  const answer = await new Client(options).send(`/v1/sql/export?${query}`);
  if (!answer.ok)
    throw new Failure(
      describeProblem(answer.status, await answer.json().catch(() => null), options.url),
    );
  await terminal.out(await answer.text());
  return 0;
}

function sessionOf({ options, terminal }: Invocation): SqlSession {
  const client = new Client(options);
  return new SqlSession({
    post: (body, signal) => client.send("/v1/sql", { method: "POST", body, signal }),
    async pause({ detail }) {
      terminal.progress(`Trying again: ${detail.split("\n")[0].slice(0, 60)}`);
      await terminal.pause(1_000);
      terminal.progress("");
    },
  });
}

/** Of a script whose output was closed at this statement, counted from 1; null: it was the last. */
function unfinished(sql: string, statement: number): Failure | null {
  const left = statementEndsOf(sql).length + 1 - statement;
  if (left <= 0) return null;
  return new Failure(
    `Stopped, because nobody reads the rows of statement ${statement}: ${plural(left, "statement")} after it may not have run`,
  );
}

/** A long script, cut behind semicolons. Each part begins with the line breaks before it, so that errors name the script's lines. */
function* requestsOf(sql: string): Generator<string> {
  let begin = { offset: 0, line: 1 };
  const partTo = (end?: number): string =>
    "\n".repeat(Math.min(begin.line - 1, requestChars / 2)) + sql.slice(begin.offset, end);
  const ends = sql.length > requestChars ? statementEndsOf(sql) : [];
  for (const [at, end] of ends.entries()) {
    const nextEnd = ends.at(at + 1)?.offset ?? sql.length;
    if (nextEnd - begin.offset <= requestChars) continue;
    yield partTo(end.offset);
    begin = end;
  }
  yield partTo();
}

/** Behind the semicolon of each statement but the last; empty ones do not count. Throws Failure. */
function statementEndsOf(sql: string): { offset: number; line: number }[] {
  try {
    const semicolons = tokenize(sql)
      .filter(({ raw }, at, all) => raw !== ";" || (at > 0 && all[at - 1].raw !== ";"))
      .slice(0, -2)
      .filter(({ raw }) => raw === ";");
    return semicolons.map(({ offset, line }) => ({ offset: offset + 1, line }));
  } catch (thrown) {
    throw thrown instanceof SqlError ? new Failure(thrown.message) : thrown;
  }
}

/** A row is an object by the columns' names; that of a deleted one has `"_deleted": true` besides. */
function jsonScreen(terminal: Terminal): Pick<SqlScreen, "show"> {
  let names: readonly string[] = [];
  return {
    async show(line: SqlLine) {
      if ("statement" in line) names = line.columns.map(({ name }) => name);
      const words = "done" in line ? line.message : "cursor" in line ? line.warning : undefined;
      if (words !== undefined) terminal.say(escapeControls(words));
      if (!("row" in line)) return;
      const row = Object.fromEntries(names.map((name, at) => [name, line.row[at]]));
      await terminal.out(`${JSON.stringify({ ...row, _deleted: line.deleted })}\n`);
    },
  };
}
