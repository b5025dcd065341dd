// Files of text that a person names on the command line.

import { readFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { decodeFile } from "../bytes/unicode.ts";
import { Failure, reasonOf } from "./failure.ts";
import type { Terminal } from "./terminal.ts";

/** "-" is standard input. Throws Failure. */
export async function readTextFile(terminal: Terminal, file: string): Promise<string> {
  try {
    return decodeFile(await (file === "-" ? buffer(terminal.input()) : readFile(file)));
  } catch (thrown) {
    throw new Failure(`Cannot read ${file}: ${reasonOf(thrown)}`);
  }
}

/** Trimmed. Throws Failure, which calls the file `what`: its name may be a key that was given in its place. */
export function readSecretFile(file: string, what: string): string {
  try {
    return decodeFile(readFileSync(file)).trim();
  } catch (thrown) {
    throw new Failure(`Cannot read ${what}: ${reasonOf(thrown).split(",")[0]}`);
  }
}
