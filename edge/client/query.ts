// Options as the query of a request.

import { isDate } from "./built-ins.ts";

type QueryValue = string | number | boolean | Date | undefined;

/** What is undefined is left out, a list repeats its name, a Date is ms since the epoch. */
export function queryOf(
  values: Readonly<Record<string, QueryValue | readonly QueryValue[]>>,
): URLSearchParams {
  const query = new URLSearchParams();
  for (const [name, given] of Object.entries(values))
    for (const value of [given].flat())
      if (value !== undefined) query.append(name, String(isDate(value) ? value.getTime() : value));
  return query;
}
