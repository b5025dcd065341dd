// A large body of JSON as plain values, read in steps, for the APIs of other programs.
//
// Why not JSON.parse: six megabytes of `{},` hold the thread for 300 ms and become 150 MB. Promise: as JSON.parse, a name that
// comes twice has its last value; the number of values is bounded, and with it their memory.

import { parseAnyNames, setMember } from "../../src/bytes/numeric-names.ts";
import { JsonReader, type JsonKind } from "./json-reader.ts";

/** Text that is read before others have their turn. */
const stepChars = 32_768;
const depthMax = 8;

/** The text has more values, or more levels of them, than are wanted. */
export class TooMuch extends Error {
  override readonly name = "TooMuch";
}

export interface ValuesWanted {
  readonly valuesMax: number;
  /** Reads the value of a member with this name in its own way; undefined: it has not, and the value is read as any. */
  readonly own?: (reader: JsonReader, name: string, kind: JsonKind) => unknown;
}

/** Throws JsonFault or TooMuch. */
export async function valuesInSteps(
  text: string,
  wanted: ValuesWanted,
  step: () => Promise<void>,
): Promise<unknown> {
  const reading = read(text, wanted);
  for (let next = reading.next(); ; next = reading.next()) {
    if (next.done === true) return next.value;
    await step();
  }
}

/** Throws JsonFault or TooMuch. */
export function valuesAtOnce(text: string, wanted: ValuesWanted): unknown {
  const reading = read(text, wanted);
  for (let next = reading.next(); ; next = reading.next())
    if (next.done === true) return next.value;
}

/** JSON.parse(), whatever is wanted, where the text is too short to be dear. Throws JsonFault, SyntaxError or TooMuch. */
export async function parseInSteps(
  text: string,
  wanted: ValuesWanted,
  step: () => Promise<void>,
): Promise<unknown> {
  return text.length <= 2 * stepChars ? parseAnyNames(text) : valuesInSteps(text, wanted, step);
}

interface Open {
  readonly kind: "object" | "list";
  /** Filled as it is read: 250,000 members at once held the thread for 0.3 s. */
  readonly value: unknown[] | Record<string, unknown>;
  isEmpty: boolean;
}

/** Yields where a step is due. */
function* read(text: string, wanted: ValuesWanted): Generator<void, unknown> {
  const { valuesMax } = wanted;
  const reader = new JsonReader(text);
  const whole: unknown[] = [];
  const body: Open = { kind: "list", value: whole, isEmpty: true };
  const outer: Open[] = [];
  let [inner, stepAt] = [body, stepChars];
  reader.passMark();
  for (let count = 1; body.isEmpty || inner !== body; count += 1) {
    if (count > valuesMax) throw new TooMuch(`it may have ${valuesMax} values`);
    if (reader.at >= stepAt) {
      yield;
      stepAt = reader.at + stepChars;
    }
    const name = inner.kind === "object" ? reader.name() : "";
    const kind = reader.kind();
    const value = wanted.own?.(reader, name, kind);
    if (value !== undefined) add(inner, name, value);
    else if (kind !== "object" && kind !== "list") add(inner, name, reader.scalar(kind));
    else {
      if (outer.push(inner) > depthMax) throw new TooMuch(`it may have ${depthMax} levels`);
      reader.open(kind);
      const opened: Open = { kind, value: kind === "list" ? [] : {}, isEmpty: true };
      add(inner, name, opened.value);
      inner = opened;
    }
    while (inner !== body && !reader.more(inner.kind, inner.isEmpty)) inner = outer.pop()!;
  }
  reader.finish();
  return whole[0];
}

function add(open: Open, name: string, value: unknown): void {
  open.isEmpty = false;
  if (Array.isArray(open.value)) open.value.push(value);
  else setMember(open.value, name, value);
}
