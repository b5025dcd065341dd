// How a table's rows lie in its view:   keys | WINDOWSTART, WINDOWEND | ROWTIME | values
//
// The values come last, for a query that is replaced may add some.

import type { ViewLayout } from "../../streams/runtime/view-row.ts";
import { windowBounds, type Source } from "../catalogue.ts";
import { cellOf, viewColumnOf } from "../cells.ts";
import { jsonTextWriter } from "../formats/json-values.ts";
import { BIGINT, type Row } from "../types.ts";
import type { Result } from "./result.ts";

/** A row's JSON lacks ROWTIME. */
export function layoutOf(source: Source, result: Result): ViewLayout {
  const bounds = source.window ? windowBounds.map((name) => ({ name, type: BIGINT })) : [];
  const naming = [...result.keys, ...bounds];
  const all = [...naming, { name: "ROWTIME", type: BIGINT }, ...result.values];
  const cells = all.map(({ type }) => cellOf(type));
  const json = jsonTextWriter({ kind: "STRUCT", fields: [...naming, ...result.values] });
  return {
    columns: all.map(({ name, type }, at) => viewColumnOf({ name, type }, at < naming.length)),
    rowOf({ key, window, time, value }) {
      const head = [
        ...(key as Row).slice(0, result.keys.length),
        ...(window ? [window.start, window.end] : []),
      ];
      const values = value as Row;
      return {
        json: json([...head, ...values]),
        cells: [...head, time, ...values].map((each, at) => cells[at](each)),
      };
    },
  };
}
