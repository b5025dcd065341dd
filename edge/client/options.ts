// Wrong options are refused in the caller's own words, which a node does not know.

import { RivuletError } from "./errors.ts";

export function refuseOption(why: string, found?: unknown): never {
  const got = found === undefined ? "" : `, got ${JSON.stringify(found)}`;
  throw new RivuletError(why + got, { code: "invalid_option" });
}

/** Header fields of a request. */
export type HeaderFields =
  | Readonly<Record<string, string>>
  | Headers
  | ReadonlyMap<string, string>
  | readonly (readonly [string, string])[];

/** Spread as they are, a `Headers` or a Map would give nothing. */
export function headerTable(fields: HeaderFields | undefined): Readonly<Record<string, string>> {
  if (fields && typeof fields !== "object") refuseOption("headers must be an object");
  if (!fields || !(Symbol.iterator in fields)) return { ...fields };
  const table: Record<string, string> = {};
  for (const [name, value] of fields)
    table[name] = table[name] ? `${table[name]}, ${value}` : value;
  return table;
}

/** Ignored, a misplaced `key` would cost the order, and a misplaced `cursor` records. */
export function refuseUnknown<T extends object>(
  options: T,
  known: readonly (keyof T)[],
  refuse = refuseOption,
): void {
  if (typeof options !== "object") refuse(`The options must be an object, got ${typeof options}`);
  for (const name of Object.keys(options) as (keyof T & string)[])
    if (options[name] !== undefined && !known.includes(name))
      refuse(`There is no option "${name}" among { ${known.join(", ")} }`);
}
