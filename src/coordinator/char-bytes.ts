// What a text takes of a coordinator's memory, for the bounds of its machine.

import { utf8Length } from "../bytes/unicode.ts";

/** What a text's characters take in memory, at most: one beyond ASCII may make all of them take two bytes. */
export function charBytes(text: string): number {
  return utf8Length(text) === text.length ? text.length : 2 * text.length;
}
