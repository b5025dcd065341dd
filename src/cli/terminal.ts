// What a command sees of the terminal: two outputs, an input, the environment. Tests give it one in memory.
//
// Promise: data goes to standard output and words to standard error; out() waits until the reader has taken what was
// written (a slow pipe slows the command, nothing piles up); a closed pipe is told from every other fault, which is a Failure.

import process from "node:process";
import type { Readable, Writable } from "node:stream";
import { ClosedPipe, Failure, reasonOf } from "./failure.ts";

export interface Terminal {
  /** Writes data. Resolves when it was taken; throws ClosedPipe when the reader is gone. */
  out(data: string | Uint8Array): Promise<void>;
  /** Writes a line of words. */
  say(line: string): void;
  /** Replaces the last line of progress on a terminal; does nothing elsewhere. "" wipes it. */
  progress(line: string): void;
  /** Standard input; read at most once. */
  input(): AsyncIterable<Uint8Array>;
  /** Waits; keeps the process alive meanwhile. */
  pause(ms: number): Promise<void>;
  /** Size of the terminal that a person reads standard output on; null: it goes elsewhere. */
  screen(): { readonly columns: number; readonly rows: number } | null;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** A person types the input. */
  readonly typed: boolean;
  /** A person reads standard error. */
  readonly watched: boolean;
}

/** The terminal of this process. */
export function systemTerminal(): Terminal {
  const { stdout, stderr } = process;
  // A closed pipe arrives twice: at the write's callback, and as an event that would end the process if unheard.
  stdout.on("error", () => {});
  stderr.on("error", () => {});
  if ("Deno" in globalThis) [stdout, stderr].forEach(handFaultsOn);
  return {
    out: (data) =>
      new Promise((resolve, reject) => {
        stdout.write(data, (fault) => (fault ? reject(faultOf(fault)) : resolve()));
      }),
    say: (line) => void stderr.write(`${line}\n`),
    progress: (line) => void (stderr.isTTY && stderr.write(`\r\x1b[K${line}`)),
    input: () => readable(process.stdin),
    pause: (ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    screen: () =>
      stdout.isTTY ? { columns: stdout.columns || 80, rows: stdout.rows || 24 } : null,
    env: process.env,
    get typed() {
      return process.stdin.isTTY;
    },
    watched: stderr.isTTY,
  };
}

/** Deno 2.9 throws at a full disk, in the midst of whoever logs, and its stream then waits for that write for ever. */
function handFaultsOn(stream: Writable): void {
  const write = stream._write.bind(stream);
  stream._write = (chunk, encoding, done) => {
    try {
      write(chunk, encoding, done);
    } catch (fault) {
      done(fault as Error);
    }
  };
}

function faultOf(fault: Error): Error {
  const code = "code" in fault ? fault.code : undefined;
  if (code === "EPIPE" || code === "ERR_STREAM_DESTROYED") return new ClosedPipe();
  return new Failure(`Cannot write to standard output: ${reasonOf(fault)}`, { cause: fault });
}

/** Each chunk is all that has come since the last. What a shell puts there may be a folder, or closed: throws Failure. */
export async function* readable(input: Readable): AsyncGenerator<Uint8Array> {
  try {
    // The stream hands out each write alone: produce would send a request a line, and fall behind.
    for await (const chunk of input)
      yield input.readableLength === 0
        ? chunk
        : Buffer.concat([chunk, input.read(input.readableLength)]);
  } catch (thrown) {
    throw new Failure(`Cannot read standard input: ${reasonOf(thrown)}`, { cause: thrown });
  }
}
