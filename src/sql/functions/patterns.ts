// Functions of regular expressions. They run on RE2, whose time is bounded by the sizes of pattern and text: so there
// are no backreferences and no lookaround.

import type { RE2JS } from "re2js";
import { compilePattern } from "../../name-pattern.ts";
import { fail } from "../errors.ts";
import { checkItems, checkLength, quoted, remembering } from "../values.ts";
import { scalar } from "./definition.ts";
import { asRe2 } from "./java-pattern.ts";

export const patterns = [
  scalar("REGEXP_EXTRACT", "The first match, or a group of it.", {
    "pattern STRING, text STRING, group? INTEGER -> STRING": (
      pattern: string,
      text: string,
      group = 0,
    ) => {
      const matcher = matcherOf(pattern, text);
      return group <= matcher.groupCount() && matcher.find() ? matcher.group(group) : null;
    },
  }),
  scalar("REGEXP_EXTRACT_ALL", "Every match, or a group of each.", {
    "pattern STRING, text STRING, group? INTEGER -> ARRAY<STRING>": (
      pattern: string,
      text: string,
      group = 0,
    ) =>
      group > compiled(pattern).groupCount()
        ? null
        : Array.from(matchesOf(pattern, text), (match) => match.group(group)),
  }),
  scalar("REGEXP_REPLACE", "With every match replaced; $1 and ${name} stand for groups.", {
    "text STRING, pattern STRING, replacement STRING -> STRING": replaced,
  }),
  scalar("REGEXP_SPLIT_TO_ARRAY", "The parts between the matches.", {
    "text STRING, pattern STRING -> ARRAY<STRING>": split,
  }),
];

type Matcher = ReturnType<RE2JS["matcher"]>;

/** Characters, and compiled states. */
const patternSizeMax = 1_000;
/** States times characters: about a second. */
const stepsMax = 50_000_000;

const compiledOrWhyNot = remembering((pattern) =>
  compilePattern(pattern.length > patternSizeMax ? pattern : asRe2(pattern), patternSizeMax),
);

function compiled(pattern: string): RE2JS {
  const result = compiledOrWhyNot(pattern);
  if (typeof result !== "string") return result;
  return fail("invalid_value", `Invalid regular expression ${quoted(pattern)}: ${result}`);
}

function matcherOf(pattern: string, text: string): Matcher {
  if (compiled(pattern).programSize() * text.length > stepsMax) tooCostly(pattern);
  return compiled(pattern).matcher(text);
}

/** Each search may read to the text's end, so that all together cost its square: the rest is charged for each. */
function* matchesOf(pattern: string, text: string): Generator<Matcher> {
  const matcher = matcherOf(pattern, text);
  let characters = 0;
  for (let count = 1; matcher.find(); count++) {
    checkItems(count);
    if ((characters += text.length - matcher.end()) > 4 * stepsMax) tooCostly(pattern);
    yield matcher;
  }
}

function tooCostly(pattern: string): never {
  fail("limit_exceeded", `The text is too long for the regular expression ${quoted(pattern)}`);
}

function replaced(text: string, pattern: string, replacement: string): string {
  let [result, at] = ["", 0];
  for (const match of matchesOf(pattern, text)) {
    result += text.slice(at, match.start());
    for (const [piece, escaped, number, name] of replacement.matchAll(
      /\\(.)|\$(\d\d?)|\$\{(\w+)\}|[^\\$]+|./gs,
    )) {
      if (piece === "$" || piece === "\\")
        fail(
          "invalid_value",
          `In the replacement ${quoted(replacement)}, write \\${piece} for ${piece}`,
        );
      if (number === undefined)
        result += name === undefined ? (escaped ?? piece) : (match.group(name) ?? "");
      else if (Number(number) <= match.groupCount()) result += match.group(Number(number)) ?? "";
      else result += (match.group(Number(number[0])) ?? "") + number.slice(1);
      checkLength(result.length);
    }
    at = match.end();
  }
  return result + text.slice(at);
}

/** As in Java, a pattern that matches the empty text gives no empty parts at the ends. */
function split(text: string, pattern: string): string[] {
  const parts: string[] = [];
  let at = 0;
  for (const match of matchesOf(pattern, text)) {
    if (match.end() > 0) parts.push(text.slice(at, match.start()));
    at = match.end();
  }
  parts.push(text.slice(at));
  if (text !== "" && compiled(pattern).matches("")) while (parts.at(-1) === "") parts.pop();
  return parts;
}
