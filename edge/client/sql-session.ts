// A person's SQL session, in the shell or the console: what SET and DEFINE have left, and push queries that outlive a node.

import type { SqlLine, SqlProblem, SqlRequest, SqlSettings } from "../contract/sql-lines.ts";

export interface SqlSessionOptions {
  /** POST /v1/sql. Rejects, with words for a person, when no node answers. */
  readonly post: (request: SqlRequest, signal?: AbortSignal) => Promise<Response>;
  /** Waits before a push query is resumed. */
  readonly pause: (why: SqlProblem) => Promise<void>;
}

export class SqlSession {
  readonly #options: SqlSessionOptions;
  #settings: SqlSettings = { properties: {}, variables: {} };

  constructor(options: SqlSessionOptions) {
    this.#options = options;
  }

  /** The lines of these statements, until all are done, one fails or `signal` is aborted. Never throws. A push query that
   *  breaks off is resumed for as long as it takes, and no row of a stream comes twice. */
  async *run(sql: string, signal?: AbortSignal): AsyncGenerator<SqlLine> {
    let resumption: SqlRequest = { sql };
    for (;;) {
      // Rows behind the last cursor come again after a break.
      let held: SqlLine[] | null = null;
      let problem: SqlProblem | null = null;
      for await (const line of this.#ask({ ...resumption, ...this.#settings }, signal)) {
        if (signal?.aborted === true) return;
        if ("error" in line) {
          problem = line.error;
          break;
        }
        if ("statement" in line && line.live !== undefined)
          [resumption, held] = [{ ...resumption, sql: line.statement }, []];
        if ("cursor" in line) resumption = { ...resumption, cursor: line.cursor || undefined };
        if ("row" in line && held !== null) held.push(line);
        else yield* [...(held?.splice(0) ?? []), line];
        if (!("done" in line)) continue;
        this.#settings = line.settings ?? this.#settings;
        [resumption, held] = [{ sql }, null];
      }
      if (problem === null) return;
      if (!problem.retryable || resumption.cursor === undefined) {
        yield { error: problem };
        return;
      }
      await this.#options.pause(problem);
    }
  }

  /** The last line is `done` or `error`. */
  async *#ask(request: SqlRequest, signal?: AbortSignal): AsyncGenerator<SqlLine> {
    let detail = "The answer broke off";
    try {
      const answer = await this.#options.post(request, signal);
      if (answer.headers.get("content-type")?.includes("problem+json") === true) {
        yield { error: (await answer.json()) as SqlProblem };
        return;
      }
      if (!answer.ok) throw new Error(`Something that is no node answered ${answer.status}`);
      let isWhole = false;
      for await (const line of sqlLines(answer.body!)) {
        isWhole = "done" in line || "error" in line;
        yield line;
      }
      if (isWhole) return;
    } catch (thrown) {
      if (thrown instanceof Error) detail = thrown.message;
    }
    yield { error: { status: 503, code: "unreachable", detail, retryable: true } };
  }
}

/** The lines of an answer. Numbers keep their digits for cellText(). */
async function* sqlLines(body: ReadableStream<Uint8Array>): AsyncGenerator<SqlLine> {
  const reader = body.getReader();
  const decoder = new TextDecoder();
  let rest = "";
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      const lines = (rest + decoder.decode(read.value, { stream: true })).split("\n");
      rest = lines.pop()!;
      for (const line of lines) if (line !== "") yield JSON.parse(line, keepDigits) as SqlLine;
    }
  } finally {
    void reader.cancel().catch(() => undefined);
  }
}

const { rawJSON } = JSON as { rawJSON?: (text: string) => unknown };

function keepDigits(_name: string, value: unknown, { source }: { source?: string } = {}): unknown {
  const isRounded = typeof value === "number" && source !== undefined && String(value) !== source;
  return isRounded ? (rawJSON?.(source) ?? value) : value;
}
