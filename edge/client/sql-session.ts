// A person's SQL session, in the shell or the console: what SET and DEFINE have left, and push queries that outlive a node.

import type {
  HeadLine,
  SqlLine,
  SqlProblem,
  SqlRequest,
  SqlSettings,
} from "../contract/sql-lines.ts";

export interface SqlSessionOptions {
  /** POST /v1/sql. Rejects, with words for a person, when no node answers. */
  readonly post: (request: SqlRequest, signal?: AbortSignal) => Promise<Response>;
  /** Waits before a push query is resumed. */
  readonly pause: (why: SqlProblem) => Promise<void>;
}

export class SqlSession {
  readonly #options: SqlSessionOptions;
  #settings: SqlSettings = { properties: {}, variables: {} };
  #place = new Place("");

  constructor(options: SqlSessionOptions) {
    this.#options = options;
  }

  /** The last script is at a push query that can be resumed, and ends with it: its connection can be given up at no risk. */
  get canBreakOff(): boolean {
    return this.#place.canResume && this.#place.isAtEnd;
  }

  /** The lines of these statements, until all are done, one fails or `signal` is aborted. Never throws. A push query that
   *  breaks off is resumed for as long as it takes: no row comes twice, unless a warning says that it begins anew. */
  async *run(sql: string, signal?: AbortSignal): AsyncGenerator<SqlLine> {
    const place = (this.#place = new Place(sql));
    for (;;) {
      let problem: SqlProblem | null = null;
      for await (const line of this.#ask(place, signal)) {
        if (signal?.aborted === true) return;
        if ("error" in line) {
          problem = line.error;
          break;
        }
        if ("done" in line) this.#settings = line.settings ?? this.#settings;
        yield* place.take(line);
      }
      if (problem === null && place.isAtEnd) return;
      if (problem === null) continue;
      if (!problem.retryable || !place.canResume) {
        yield { error: problem };
        return;
      }
      await this.#options.pause(problem);
    }
  }

  /** The last line is `done` or `error`. */
  async *#ask(place: Place, signal?: AbortSignal): AsyncGenerator<SqlLine> {
    let detail = "The answer broke off";
    try {
      const answer = await this.#options.post({ ...place.request(), ...this.#settings }, signal);
      if (answer.headers.get("content-type")?.includes("problem+json") === true) {
        yield { error: (await answer.json()) as SqlProblem };
        return;
      }
      if (!answer.ok) throw new Error(`Something that is no node answered ${answer.status}`);
      let isWhole = false;
      for await (const line of sqlLines(answer.body!)) {
        // Some proxies pass a node's death on as an orderly end, also between two statements.
        isWhole = ("done" in line && place.isLastOfRequest) || "error" in line;
        yield line;
      }
      if (isWhole) return;
    } catch (thrown) {
      if (thrown instanceof Error) detail = thrown.message;
    }
    yield { error: { status: 503, code: "unreachable", detail, retryable: true } };
  }
}

/** What lies between two statements. */
const between = /^(?:[\s;]+|--[^\r\n]*|\/\*[^]*?\*\/)*/;

/** How far a script has got. */
class Place {
  /** The statements that have not begun. */
  #rest: string;
  #statement = "";
  /** Of the push query that runs; "": none does, or it cannot be resumed. */
  #cursor = "";
  /** Its rows behind that cursor, which would come again after a break; null: no push query runs. */
  #held: SqlLine[] | null = null;
  /** The last request was for that query alone. */
  #isResumed = false;

  constructor(sql: string) {
    this.#rest = sql;
  }

  get canResume(): boolean {
    return this.#cursor !== "";
  }

  get isAtEnd(): boolean {
    return this.#rest === "";
  }

  get isLastOfRequest(): boolean {
    return this.#isResumed || this.isAtEnd;
  }

  request(): SqlRequest {
    this.#isResumed = this.canResume;
    return this.#isResumed ? { sql: this.#statement, cursor: this.#cursor } : { sql: this.#rest };
  }

  /** Gives the lines that count now. */
  take(line: SqlLine): SqlLine[] {
    if ("statement" in line) return this.#begin(line);
    if (this.#held === null) return [line];
    this.#held.push(line);
    if ("row" in line) return [];
    const lines = this.#held;
    this.#cursor = "cursor" in line ? line.cursor : "";
    this.#held = "cursor" in line ? [] : null;
    return lines;
  }

  #begin(head: HeadLine): SqlLine[] {
    this.#held = head.live === undefined ? null : [];
    if (!this.#isResumed) {
      this.#statement = head.statement;
      this.#rest = this.#rest
        .replace(between, "")
        .slice(head.statement.length)
        .replace(between, "");
    }
    if (!this.#isResumed || head.from === "cursor") return [head];
    const warning = "The query broke off and begins anew: the rows before this do not count";
    return [head, { cursor: this.#cursor, warning }];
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
