// SQL: statements, their results, and push queries whose rows change in place.
//
// Promise: an address fills the editor at most (`sql`); nothing runs before the person says so.

import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { defaultEnvironment } from "../../client/environment.ts";
import { cellText, ShownRows } from "../../client/sql-rows.ts";
import { SqlSession } from "../../client/sql-session.ts";
import { newIdempotencyKey } from "../../client/writing.ts";
import type { HeadLine, SqlLine } from "../../contract/sql-lines.ts";
import { param } from "../address.ts";
import { counted } from "../format.ts";
import { Icon } from "../parts/marks.tsx";
import { pause } from "../polling.ts";
import { prefix } from "../prefix.ts";
import { QueryConnection } from "../query-connection.ts";

const rowsMax = 500;
const paintMs = 100;
const firstSteps = ["SHOW TOPICS", "SHOW STREAMS", "SHOW TABLES", "SHOW QUERIES", "SHOW FUNCTIONS"];

interface Result {
  readonly head: HeadLine;
  readonly shown: ShownRows;
  /** What its last line said; null: it has not ended. */
  outcome: string | null;
  warning?: string;
}

/** It runs in the demo, which has the topic but no stream. */
const example = `CREATE STREAM IF NOT EXISTS orders (customer STRING KEY, total DOUBLE) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON');
SELECT customer, SUM(total) AS total FROM orders GROUP BY customer EMIT CHANGES;`;

export function SqlPage() {
  const [text, setText] = useState(param("sql"));
  const { results, problem, isRunning, run, stop } = useStatements();
  const start = (sql: string): void => void (sql.trim() !== "" && run(sql));
  return (
    <div class="page sql">
      <header class="top">
        <h1>SQL</h1>
      </header>
      <textarea
        aria-label="Statements"
        placeholder={example}
        rows={6}
        spellcheck={false}
        autocapitalize="off"
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
        onKeyDown={({ key, ctrlKey, metaKey, repeat }) => {
          if (key === "Enter" && (ctrlKey || metaKey) && !repeat) start(text);
        }}
      />
      <div class="buttons">
        <button
          class="button primary"
          title="Ctrl+Enter"
          onClick={({ detail: clicks }) => clicks < 2 && start(text)}
        >
          <Icon name="play" /> Run
        </button>
        <button class="button" disabled={!isRunning} onClick={stop}>
          <Icon name="pause" /> Stop
        </button>
        {firstSteps.map((sql) => (
          <button key={sql} class="link" onClick={() => start(`${sql};`)}>
            {sql.slice("SHOW ".length).toLowerCase()}
          </button>
        ))}
      </div>
      {results.map((result, i) => (
        <ResultTable key={i} result={result} isLive={isRunning && result.outcome === null} />
      ))}
      {problem !== null && (
        <p class="problem" role="alert">
          {problem}
        </p>
      )}
    </div>
  );
}

function ResultTable(props: { readonly result: Result; readonly isLive: boolean }) {
  const { head, shown, outcome, warning } = props.result;
  const rows = head.live === "stream" ? shown.rows.reverse() : shown.rows;
  const classes = head.columns.map(({ type }) =>
    /^(?:INTEGER|BIGINT|DOUBLE|DECIMAL)/.test(type) ? "number" : undefined,
  );
  const from = head.from === "latest" ? "records from now on" : "from the first record on";
  return (
    <section class="result">
      <p class="scope">
        {outcome ?? (props.isLive && head.live !== undefined ? `Live, ${from}.` : "")}{" "}
        {shown.isCut && `The last ${rowsMax} rows are shown.`} <span class="warn">{warning}</span>
      </p>
      {head.columns.length > 0 && (
        <div class="rows" tabIndex={0}>
          <table class="list" aria-label={head.statement}>
            <thead>
              <tr>
                {head.columns.map(({ name, type }, i) => (
                  <th key={i} class={classes[i]} title={type}>
                    {name}
                  </th>
                ))}
              </tr>
            </thead>
            <tbody>
              {rows.map((row, place) => (
                <tr key={place}>
                  {row.map((cell, i) => (
                    <td key={i} class={classes[i]}>
                      {cell === null ? (
                        <i>null</i>
                      ) : (
                        <span>{cellText(cell, head.columns[i].type)}</span>
                      )}
                    </td>
                  ))}
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </section>
  );
}

/** One script at a time; the next, or leaving the page, ends it. */
function useStatements() {
  const [results, setResults] = useState<readonly Result[]>([]);
  const [problem, setProblem] = useState<string | null>(null);
  const [isRunning, setRunning] = useState(false);
  const running = useRef<AbortController | null>(null);
  const connection = useMemo(() => new QueryConnection(), []);
  const session = useMemo(() => sessionOf(connection, setProblem), []);
  useEffect(() => connection.share(() => session.canBreakOff), []);
  const stop = (): void => running.current?.abort();
  useEffect(() => stop, []);
  const run = async (sql: string): Promise<void> => {
    stop();
    const { signal } = (running.current = new AbortController());
    const all: Result[] = [];
    const paint = (): void => setResults([...all]);
    const painter = setInterval(paint, paintMs);
    signal.addEventListener("abort", () => clearInterval(painter));
    setRunning(true);
    setProblem(null);
    for await (const line of session.run(sql, signal)) {
      setProblem("error" in line ? line.error.detail : null);
      if ("statement" in line && line.live !== undefined) connection.announce();
      take(all, line);
    }
    clearInterval(painter);
    if (running.current.signal !== signal) return;
    paint();
    setRunning(false);
  };
  return { results, problem, isRunning, run, stop };
}

function take(results: Result[], line: SqlLine): void {
  const last = results.at(-1);
  if ("row" in line) last!.shown.take(line);
  if ("cursor" in line) last!.warning = line.warning ?? last!.warning;
  if ("done" in line) last!.outcome = line.message ?? `${counted(line.count, "row")}.`;
  if (!("statement" in line) || line.from === "cursor") return;
  // A table that begins anew after a break.
  if (last?.outcome === null) results.pop();
  results.push({ head: line, shown: new ShownRows(rowsMax), outcome: null });
}

function sessionOf(connection: QueryConnection, tell: (problem: string) => void): SqlSession {
  return new SqlSession({
    post: (request, signal) =>
      fetch(`${prefix}/v1/sql`, {
        method: "POST",
        headers: {
          "content-type": "application/json",
          // A browser sends a request again, unasked, when a kept connection ends. Older nodes refuse a key, but can resume.
          ...(!request.cursor && { "idempotency-key": newIdempotencyKey(defaultEnvironment) }),
        },
        body: JSON.stringify(request),
        signal: connection.open(signal!),
      }),
    pause({ detail }) {
      tell(`${detail}. Trying again.`);
      return pause(1_000);
    },
  });
}
