// Files of text that a person names on the command line.

import { readFileSync } from "node:fs";
import { decodeFile } from "../bytes/unicode.ts";
import { Failure, reasonOf } from "./failure.ts";

/** Throws Failure. */
export function readTextFile(file: string): string {
  try {
    return decodeFile(readFileSync(file));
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
