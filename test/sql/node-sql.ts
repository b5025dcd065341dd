// SQL at a node, for tests.

import { SqlSession } from "../../edge/client/sql-session.ts";
import type { SqlLine, SqlRequest } from "../../edge/contract/sql-lines.ts";
import { eventually } from "../connect/rest.ts";

export const orders =
  "CREATE STREAM orders (customer STRING KEY, total INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON', PARTITIONS=2);";
export const revenue =
  "CREATE TABLE revenue AS SELECT customer, SUM(total) AS total FROM orders GROUP BY customer;";

/** `url` is asked for each request. */
export function sqlAt(url: string | (() => string), key?: string) {
  const post = (request: SqlRequest, signal?: AbortSignal): Promise<Response> =>
    fetch(`${typeof url === "string" ? url : url()}/v1/sql`, {
      method: "POST",
      headers: {
        "content-type": "application/json",
        ...(key && { authorization: `Bearer ${key}` }),
      },
      body: JSON.stringify(request),
      signal,
    });
  const session = new SqlSession({ post, pause: () => Bun.sleep(25) });

  /** Of the last statement. Rejects with "code: detail". */
  async function rows(sql: string): Promise<(readonly unknown[])[]> {
    let found: (readonly unknown[])[] = [];
    for await (const line of session.run(sql)) {
      if ("error" in line) throw new Error(`${line.error.code}: ${line.error.detail}`);
      if ("statement" in line) found = [];
      if ("row" in line) found.push(line.row);
    }
    return found;
  }

  /** Asks until the rows are these. */
  async function until(sql: string, wanted: readonly unknown[]): Promise<void> {
    await eventually(
      () => rows(sql).catch(String),
      (found) => Bun.deepEquals(found, wanted),
    );
  }

  /** A push query that has begun; its lines come into the array until it is disposed of. */
  async function follow(sql: string) {
    const stop = new AbortController();
    const lines: SqlLine[] = [];
    const ended = (async () => {
      for await (const line of session.run(sql, stop.signal)) lines.push(line);
    })();
    await eventually(
      () => lines,
      (all) => all.some((line) => "cursor" in line || "error" in line),
    );
    const pushed = () => lines.flatMap((line) => ("row" in line ? [line.row] : []));
    return {
      lines,
      ended,
      /** Once there are so many. */
      rows: (count: number) => eventually(pushed, (all) => all.length >= count),
      [Symbol.asyncDispose]: () => (stop.abort(), ended),
    };
  }

  const refusal = (sql: string): Promise<string> => rows(sql).then(() => "none", String);

  return { post, rows, refusal, until, follow };
}
