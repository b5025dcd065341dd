// `fields=`: of a JSON value only the members that a caller names, cut out of its text at the node.
//
//   fields=id,address.city,items.sku      {"id":1,"note":"x","address":{"city":"Oslo","zip":"01"},"items":[{"sku":"a","n":2}]}
//                                         {"id":1,"address":{"city":"Oslo"},"items":[{"sku":"a"}]}
//
// Promise: what is kept is the stored text, in the stored order, so a number keeps its digits. Paths are those of `where`: lists
// are looked through, and a name with a dot or a comma stands in JSON's quotes. Left to others: how a record shows it
// (record-text.ts).

import { refuse, type Refusal } from "../../src/errors.ts";
import { plain, split } from "../contract/where.ts";
import { depthMax, JsonFault, JsonReader } from "./json-reader.ts";

const [charsMax, pathsMax] = [1_024, 64];

/** By member's name; "whole": with all that is in it. */
type Wanted = Map<string, Wanted | "whole">;

export interface Projection {
  /** As it was asked for. */
  readonly text: string;
  /** null: `json` is no JSON object or list. Cost: one pass, about 10 ms a MiB. */
  apply(json: string): string | null;
}

/** The projection that a text says, or `invalid_request`. */
export function parseProjection(text: string): Projection | Refusal {
  if (text.length > charsMax) return wrong(`has at most ${charsMax} characters`);
  const paths = split(text, ",");
  if (paths === null) return wrong("has a quote that is not closed");
  if (paths.length > pathsMax) return wrong(`has at most ${pathsMax} paths, got ${paths.length}`);
  const wanted: Wanted = new Map();
  for (const path of paths) {
    const names = split(path.trim(), ".")!;
    if (names.includes("")) return wrong(`must be like id,address.city, got "${text}"`);
    if (names[0] === "$" || names.some((name) => /^[^"]*\[.*\]$/.test(name)))
      return wrong(`is no JSONPath: write id,items.sku, without $ and [], got "${text}"`);
    add(wanted, names.map(plain));
  }
  return { text, apply: (json) => project(json, wanted) };
}

function add(wanted: Wanted, [name, ...rest]: readonly string[]): void {
  const inner = wanted.get(name) ?? new Map();
  wanted.set(name, rest.length === 0 ? "whole" : inner);
  if (rest.length > 0 && inner !== "whole") add(inner, rest);
}

function project(json: string, wanted: Wanted): string | null {
  // A fault costs microseconds, and a page has thousands of records.
  if (!/^\s*[[{]/.test(json)) return null;
  try {
    // Trimming drops a byte order mark.
    const reader = new JsonReader(json.trimStart());
    const kept = keep(reader, wanted, 0);
    reader.finish();
    return kept;
  } catch (thrown) {
    if (thrown instanceof JsonFault) return null;
    throw thrown;
  }
}

/** What is left of the next value; null: it is neither object nor list. Recursion is bounded by depthMax. */
function keep(reader: JsonReader, wanted: Wanted, depth: number): string | null {
  const kind = reader.kind();
  if (kind !== "object" && kind !== "list") return pass(reader);
  if (depth >= depthMax) reader.fail(`at most ${depthMax} levels`);
  const parts: string[] = [];
  reader.open(kind);
  for (let first = true; reader.more(kind, first); first = false)
    if (kind === "list") parts.push(keep(reader, wanted, depth + 1) ?? "null");
    else {
      const name = reader.name();
      const inner = wanted.get(name);
      const value =
        inner === "whole" ? reader.raw() : inner ? keep(reader, inner, depth + 1) : pass(reader);
      if (value !== null) parts.push(`${JSON.stringify(name)}:${value}`);
    }
  return kind === "list" ? `[${parts.join(",")}]` : `{${parts.join(",")}}`;
}

function pass(reader: JsonReader): null {
  reader.raw();
  return null;
}

const wrong = (what: string): Refusal => refuse("invalid_request", `fields ${what}`);
