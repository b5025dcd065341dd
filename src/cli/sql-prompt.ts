// Lines from a person's keyboard, with editing, history and completion.
//
// Promise: what is pasted or typed ahead is shown when its turn comes. So each answer stands below its statement, and no
// key moves a table that is drawn in place. Ctrl-C drops all that waits.

import { writeFileSync } from "node:fs";
import { createInterface, type Interface } from "node:readline";
import { Writable } from "node:stream";
import { readHint } from "../file-presence.ts";

export interface Tty {
  readonly stdin: NodeJS.ReadableStream;
  readonly stdout: NodeJS.WritableStream & { readonly columns?: number };
}

interface PromptOptions {
  readonly historyFile: string;
  /** As readline's completer. */
  readonly complete: (line: string) => [string[], string];
}

interface Entry {
  readonly line: string;
  /** Aborted by Ctrl-C, also where that has ended the line, and by Ctrl-D. */
  readonly signal: AbortSignal;
}

const historyMax = 500;

export class SqlPrompt implements Disposable {
  readonly #stdout: Tty["stdout"];
  readonly #readline: Interface;
  readonly #ahead: string[] = [];
  /** Of the read() that waits. Keys are echoed only while there is one. */
  #reader: ((entry: Entry | null) => void) | null = null;
  #interrupt = new AbortController();
  #isClosed = false;

  constructor({ stdin, stdout }: Tty, { historyFile, complete }: PromptOptions) {
    this.#stdout = stdout;
    const echo = new Writable({
      write: (chunk: Uint8Array, _encoding, done) => {
        if (this.#reader !== null) stdout.write(chunk);
        done();
      },
    });
    this.#readline = createInterface({
      input: stdin,
      output: Object.defineProperty(echo, "columns", { get: () => stdout.columns }),
      terminal: true,
      history: readHistory(historyFile),
      historySize: historyMax,
      completer: complete,
    })
      .on("history", (lines) => writeHistory(historyFile, lines))
      .on("line", (line) => (this.#reader === null ? this.#ahead.push(line) : this.#give(line)))
      .on("SIGINT", () => this.#dropAll())
      .on("close", () => {
        if (this.#reader !== null) stdout.write("\n");
        this.#isClosed = true;
        this.#interrupt.abort();
        this.#give(null);
      });
  }

  /** null: the person has left. */
  read(prompt: string): Promise<Entry | null> {
    if (this.#isClosed) return Promise.resolve(null);
    this.#interrupt = new AbortController();
    return new Promise((resolve) => {
      this.#reader = resolve;
      const line = this.#ahead.shift();
      if (line === undefined) {
        this.#readline.setPrompt(prompt);
        // A line that was begun ahead may be wider than the screen: readline must not go up by rows that it never drew.
        Object.assign(this.#readline, { prevRows: 0 }).prompt(true);
      } else {
        this.#stdout.write(`${prompt}${line}\n`);
        this.#give(line);
      }
    });
  }

  [Symbol.dispose](): void {
    this.#readline.close();
  }

  #give(line: string | null): void {
    const reader = this.#reader;
    this.#reader = null;
    reader?.(line === null ? null : { line, signal: this.#interrupt.signal });
  }

  #dropAll(): void {
    this.#ahead.length = 0;
    this.#readline.write(null, { ctrl: true, name: "e" });
    this.#readline.write(null, { ctrl: true, name: "u" });
    this.#interrupt.abort();
    this.#give("");
  }
}

const readHistory = (file: string): string[] => (readHint(file) ?? "").split("\n").filter(Boolean);

/** A connector's password is not kept. */
function writeHistory(file: string, lines: readonly string[]): void {
  const kept = lines.filter((line) => !/password|secret|token|:\/\/[^/]*@/i.test(line));
  try {
    writeFileSync(file, kept.join("\n"), { mode: 0o600 });
  } catch {
    // A shell without a home works all the same.
  }
}
