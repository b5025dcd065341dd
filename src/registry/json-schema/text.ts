// The texts of a JSON Schema. Both keep the digits of numbers, and neither goes by JavaScript's order of keys, which puts
// "404" before "default" wherever it was written.

import { parseAnyNames } from "../../bytes/numeric-names.ts";
import { quotedEnd } from "../../bytes/quoted.ts";
import { isJsonObject } from "../exact-json.ts";
import { InvalidSchema } from "../format.ts";

const depthMax = 256;

/** The value of a text, and the text without blanks. Throws `InvalidSchema` if it is not JSON, or nested too deeply. */
export function readJson(text: string): { readonly json: unknown; readonly compact: string } {
  try {
    return { compact: compact(text), json: parseAnyNames(text) };
  } catch (cause) {
    if (cause instanceof SyntaxError)
      throw new InvalidSchema(`The schema is not JSON: ${cause.message}`, { cause });
    throw cause;
  }
}

/** Equal values give equal texts. */
export function sortedText(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(sortedText).join(",")}]`;
  if (!isJsonObject(value)) return JSON.stringify(value);
  const members = Object.keys(value)
    .sort()
    .map((key) => `${JSON.stringify(key)}:${sortedText(value[key])}`);
  return `{${members.join(",")}}`;
}

function compact(text: string): string {
  const parts: string[] = [];
  let depth = 0;
  for (let at = 0; at < text.length; at += 1) {
    const character = text[at];
    if (character === '"') {
      const start = at;
      at = quotedEnd(text, at) - 1;
      parts.push(JSON.stringify(JSON.parse(text.slice(start, at + 1))));
    } else if (character > " ") parts.push(character);
    depth += Number("{[".includes(character)) - Number("}]".includes(character));
    if (depth > depthMax)
      throw new InvalidSchema(`The schema is nested deeper than ${depthMax} levels`);
  }
  return parts.join("");
}
