// A regular expression in the spelling of java.util.regex, which ksqlDB's users write, as RE2 spells it.
//
// Promise: a class of characters that RE2 would read as something else is rewritten or refused. What RE2 cannot do at all, as
// lookaround, is left for it to refuse.

import { fail } from "../errors.ts";
import { quoted } from "../values.ts";

const tokens = /\\Q.*?(?:\\E|$)|\\[pP]\{\w+\}|\\u[\da-fA-F]{4}|\\.|\[:\^?[a-z]+:\]|\[\^?\]?|&&|./gs;

const posixNames = "Lower Upper ASCII Alpha Digit Alnum Punct Graph Print Blank Cntrl XDigit Space";
const posixClasses = new Set(posixNames.split(" "));

/** Java's names for Unicode's categories. Any other IsName is a script or a category that RE2 knows as Name. */
const categories = new Map([
  ["IsAlphabetic", "L"],
  ["IsLetter", "L"],
  ["IsLowercase", "Ll"],
  ["IsUppercase", "Lu"],
  ["IsDigit", "Nd"],
  ["IsPunctuation", "P"],
]);

const horizontalSpaces =
  " \t\u00a0\u1680\u180e\u2000\u2001\u2002\u2003\u2004\u2005\u2006\u2007\u2008\u2009\u200a\u202f\u205f\u3000";
const verticalSpaces = "\n\v\f\r\u0085\u2028\u2029";

/** Throws SqlError (invalid_value). */
export function asRe2(pattern: string): string {
  const all = pattern.match(tokens) ?? [];
  let depth = 0;
  const spelled = all.map((token, at) => {
    if (depth === 0) {
      if (/^\[(?!:)/.test(token)) depth++;
      return outsideClass(token);
    }
    if (token === "&&" || token.startsWith("[^"))
      fail(
        "invalid_value",
        `Invalid regular expression ${quoted(pattern)}: a class cannot have && or [^ in it: list its characters`,
      );
    // A class in a class is their union, so its brackets go; a hyphen beside one must not become a range by that.
    if (token === "[" || token === "[]") {
      depth++;
      return token === "[" ? "" : "\\]";
    }
    if (token === "]") return --depth === 0 ? "]" : "";
    if (token === "-" && [all[at - 1], all[at + 1]].some((one) => one === "[" || one === "]"))
      return "\\-";
    return membersOf(token) ?? character(token);
  });
  return spelled.join("");
}

function outsideClass(token: string): string {
  if (token === "\\R") return `(?:\r\n|[${verticalSpaces}])`;
  if (token === "\\H") return `[^${horizontalSpaces}]`;
  if (token === "\\V") return `[^${verticalSpaces}]`;
  const members = membersOf(token);
  return members === undefined ? character(token) : `[${members}]`;
}

/** What stands between brackets for an escape that names many characters. */
function membersOf(token: string): string | undefined {
  if (token === "\\h") return horizontalSpaces;
  if (token === "\\v") return verticalSpaces;
  const [, letter, name] = /^\\([pP])\{(\w+)\}$/.exec(token) ?? [];
  if (name === undefined) return undefined;
  if (posixClasses.has(name)) return `[:${letter === "P" ? "^" : ""}${name.toLowerCase()}:]`;
  return `\\${letter}{${categories.get(name) ?? name.replace(/^Is/, "")}}`;
}

function character(token: string): string {
  if (!/^\\u.{4}$/.test(token)) return token;
  const text = String.fromCharCode(Number.parseInt(token.slice(2), 16));
  return /[ -~]/.test(text) ? `\\x${token.slice(4)}` : text;
}
