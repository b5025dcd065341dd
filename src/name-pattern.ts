// A caller's regular expression for names of topics or transactional ids, in Kafka's dialect, RE2.
//
// RE2 bounds the time of a match, not that of compiling, which cannot be interrupted: 500 characters took 0.7 s (December
// 2026), since a range is case-folded code point by code point, a Unicode class has hundreds of ranges, and a repetition is
// written out. Promise: such patterns are refused by their text, before they are compiled.

import { RE2JS, RE2JSException } from "re2js";
import { nextTurn, type World } from "./world.ts";

/** Code points of all ranges under (?i): 3 ms. */
const foldedMax = 20_000;
const unicodeClassesMax = 4;
/** Characters with all repetitions written out. */
const expandedMax = { plain: 20_000, unicode: 100 } as const;
/** For a pattern that begins with ^, re2js builds a one-pass table in cubic time: 1.7 s for 1,000 characters. */
const onePassExpandedMax = 100;
/** Matching gives way to other requests after so long, ms. */
const sliceMs = 5;

/** The compiled pattern, or why there is none. `sizeMax` bounds its characters and its compiled states. */
export function compilePattern(pattern: string, sizeMax: number): RE2JS | string {
  if (pattern.length > sizeMax) return `it has more than ${sizeMax} characters`;
  const folds = /\(\?[a-zU]*i/.test(pattern);
  if (folds && /-(?:[^ -\u052f]|\\x\{)/.test(pattern))
    return "with (?i), a range may not end beyond U+052F or at \\x{...}";
  if (folds && rangesWidth(pattern) > foldedMax)
    return `with (?i), its ranges may span ${foldedMax} characters together`;
  const classes = pattern.match(/\\p/gi)?.length ?? 0;
  if (classes > unicodeClassesMax) return `it has more than ${unicodeClassesMax} Unicode classes`;
  const expanded = expandedLength(pattern);
  if (expanded > expandedMax[classes > 0 ? "unicode" : "plain"])
    return "it is too large with its repetitions written out";
  const [text, addedStates] =
    expanded > onePassExpandedMax ? withoutOnePass(pattern) : [pattern, 0];
  try {
    const compiled = RE2JS.compile(text);
    return compiled.programSize() - addedStates > sizeMax ? "it is too large" : compiled;
  } catch (thrown) {
    if (thrown instanceof RE2JSException) return thrown.message.replace(text, () => pattern);
    throw thrown;
  }
}

/** Those that match, found between other requests: one name can take milliseconds. null: the caller has left.
 *  Match by matcher(): RE2JS.matches() builds a table of megabytes, which each search under way would hold. */
export async function filterInSlices<T>(
  all: readonly T[],
  matches: (one: T) => boolean,
  { world, signal }: { readonly world: World; readonly signal?: AbortSignal },
): Promise<T[] | null> {
  const found: T[] = [];
  let until = world.monotonic() + sliceMs;
  for (const one of all) {
    if (matches(one)) found.push(one);
    if (world.monotonic() < until) continue;
    await nextTurn(world);
    if (signal?.aborted) return null;
    until = world.monotonic() + sliceMs;
  }
  return found;
}

/** An equal pattern whose first state is not the text's start: re2js has no option against the table. */
function withoutOnePass(pattern: string): readonly [text: string, addedStates: number] {
  const [head = "", flags = ""] = /^(\(\?\w+\))?(?:\^|\\A)/.exec(pattern) ?? [];
  const rest = pattern.slice(head.length);
  // An alternative that never matches always does it, but a search then skips no text by an anchor or a literal.
  if (/(?<!\[)\^|\\A/.test(rest)) return [`\\b\\B|${pattern}`, 3];
  return head === "" ? [pattern, 0] : [`${flags}(?:(?m:^)${head})${rest}`, 1];
}

/** Of the ranges that end in a character beyond ASCII; the others are narrow. */
function rangesWidth(pattern: string): number {
  let width = 0;
  for (const { index } of pattern.matchAll(/(?<!^)-[^ -~]/g))
    width += Math.max(0, pattern.charCodeAt(index + 1) - pattern.charCodeAt(index - 1));
  return width;
}

/** An upper bound: a repeated group is taken to be the whole pattern. An empty \Q\E may stand between it and its count. */
function expandedLength(pattern: string): number {
  let [length, times] = [pattern.length, 1];
  for (const [, group, min, max] of pattern.matchAll(/(\)|\\E)?\{(\d+),?(\d*)\}/g)) {
    const count = Math.max(1, Number(min), Number(max));
    if (group === undefined) length += count;
    else times *= count;
  }
  return length * times;
}
