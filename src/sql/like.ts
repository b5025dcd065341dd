// LIKE: % stands for any text, _ for one character, and case counts. No regular expression: the parts between the % are
// looked for from left to right, each once, so a hostile text costs at most its length times the longest part.

import { fail } from "./errors.ts";

/** What stands between two %: characters, and null for each _. */
export type LikePart = readonly (string | null)[];

const patternLengthMax = 1_000;

/** Throws SqlError (invalid_value) for a pattern that is too long or ends in its escape. */
function likeParts(pattern: string, escape?: string): LikePart[] {
  if (pattern.length > patternLengthMax)
    fail("invalid_value", `A LIKE pattern may have ${patternLengthMax} characters`);
  const parts: (string | null)[][] = [[]];
  let isEscaped = false;
  for (const character of pattern) {
    if (!isEscaped && character === escape) {
      isEscaped = true;
      continue;
    }
    if (!isEscaped && character === "%") parts.push([]);
    else parts.at(-1)!.push(!isEscaped && character === "_" ? null : character);
    isEscaped = false;
  }
  if (isEscaped) fail("invalid_value", "LIKE pattern must not end with escape character");
  return parts;
}

/** Throws as likeParts(). */
export function likeMatcher(pattern: string, escape?: string): (text: string) => boolean {
  const [first, ...middle] = likeParts(pattern, escape);
  const last = middle.pop();
  return (text) => {
    const characters = /[\ud800-\udfff]/.test(text) ? Array.from(text) : text;
    const standsAt = (part: LikePart, at: number) =>
      part.every((wanted, index) => wanted === null || wanted === characters[at + index]);
    if (last === undefined) return characters.length === first.length && standsAt(first, 0);
    const end = characters.length - last.length;
    let at = first.length;
    if (at > end || !standsAt(first, 0) || !standsAt(last, end)) return false;
    for (const part of middle) {
      while (at + part.length <= end && !standsAt(part, at)) at++;
      at += part.length;
      if (at > end) return false;
    }
    return true;
  };
}
