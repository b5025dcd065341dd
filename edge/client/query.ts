// Options as the query of a request.

import { isDate } from "./built-ins.ts";
import { refuseOption } from "./options.ts";

type QueryValue = string | number | boolean | Date | undefined;

/** What is undefined is left out, a list repeats its name, a Date is ms since the epoch. Throws RivuletError `invalid_option` for
 *  an empty list, which the node would take for all; the option of a list is its name in the plural. */
export function queryOf(
  values: Readonly<Record<string, QueryValue | readonly QueryValue[]>>,
): URLSearchParams {
  const query = new URLSearchParams();
  for (const [name, given] of Object.entries(values)) {
    const list = [given].flat();
    if (list.length === 0) refuseOption(`${name}s is an empty list; leave it out for all`);
    for (const value of list)
      if (value !== undefined) query.append(name, String(isDate(value) ? value.getTime() : value));
  }
  return query;
}
