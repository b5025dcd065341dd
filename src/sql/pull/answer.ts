// Runs a pull query to its end, in the node or in its child.

import type { SqlRow } from "../../journal/sqlite.ts";
import type { AsOf, ViewTable } from "../../views/table.ts";
import type { Settings } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { jsonRowWriter } from "../formats/json-values.ts";
import type { Functions } from "../functions/catalogue.ts";
import type { Query } from "../syntax.ts";
import type { Row } from "../types.ts";
import { sizeOf } from "../values.ts";
import { nestedChars } from "./cost.ts";
import type { ResultColumn, Selection } from "./frame.ts";
import type { Scan } from "./scan.ts";
import { select } from "./select.ts";

export interface Question {
  /** With its parameters and the catalogue's types put in. */
  readonly query: Query;
  /** The views that it may read. */
  readonly tables: readonly ViewTable[];
  /** Each row of the Answer is then one text: the JSON arrays of some rows, with line breaks between them. */
  readonly asLines?: boolean;
  /** The limits of functions, and the form of times in those lines. */
  readonly settings?: Settings;
  /** The incarnation of the copy whose `asOf` is wanted. */
  readonly copy?: string | undefined;
}

export interface Answer {
  readonly columns: readonly ResultColumn[];
  readonly rows: readonly Row[];
  /** For the processing log: why values are null that could not be computed; the first few. */
  readonly errors: readonly string[];
  /** Of the `copy` as a child saw it: that may be epochs later than when the question was put. */
  readonly asOf?: AsOf;
}

/** Of an answer, roughly as it is written. */
export const answerBytesMax = 32 * 1_048_576;
/** The node unpacks and prints the columns' types in one step, and each column may repeat a wide STRUCT. */
const typeCharsMax = 2 * 1_048_576;
const errorsMax = 10;
/** The node frames so much in one step. */
const pieceChars = 64 * 1024;

export interface Means {
  readonly functions: Functions;
  readonly scan: (scan: Scan) => IteratorObject<SqlRow>;
  /** Called for each row that is read or joined. */
  readonly tick?: () => void;
}

/** Throws SqlError, and what the means throw. */
export function answer(question: Question, { functions, scan, tick }: Means): Answer {
  const { query, tables, asLines = false, settings = {} } = question;
  const errors = new Set<string>();
  const ends: unknown[] = [];
  const check = () => {
    if (ends.length > 0) throw ends[0];
    tick?.();
  };
  const selection = select(query, {
    tables,
    named: new Map(),
    functions,
    properties: settings,
    log: ({ message }) => void (errors.size < errorsMax && errors.add(message)),
    scan,
    tick: check,
    end: (thrown) => void (ends[0] ??= thrown),
  });
  if (nestedChars(selection.columns.map(({ type }) => type)) > typeCharsMax)
    fail("limit_exceeded", "The types of the result are too large: ask for fewer nested columns");
  const rows: Row[] = [];
  let bytes = 0;
  for (const row of asLines ? piecesOf(selection, check, settings) : selection.rows()) {
    if ((bytes += sizeOf(row)) > answerBytesMax)
      fail(
        "limit_exceeded",
        `An answer may have ${answerBytesMax / 1_048_576} MB: ask for fewer rows with LIMIT`,
      );
    rows.push(row);
  }
  if (ends.length > 0) throw ends[0];
  return { columns: selection.columns, rows, errors: [...errors] };
}

/** A text may be far longer than its values, for each STRUCT repeats the names of its fields. */
function* piecesOf(selection: Selection, tick: () => void, settings: Settings): Generator<Row> {
  const write = jsonRowWriter(selection.columns, settings);
  let piece = "";
  for (const row of selection.rows()) {
    piece += `${piece && "\n"}${write(row)}`;
    if (piece.length < pieceChars) continue;
    tick();
    yield [piece];
    piece = "";
  }
  if (piece !== "") yield [piece];
}
