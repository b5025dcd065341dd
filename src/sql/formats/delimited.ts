// DELIMITED: one line of CSV (RFC 4180) a record. An empty field is null; times are numbers, bytes are base64.

import { textOf } from "../cast.ts";
import { fail } from "../errors.ts";
import { isTemporal, type Column, type SqlType, type Value } from "../types.ts";
import { quoted } from "../values.ts";
import type { RowCodec } from "./format.ts";
import { jsonReader } from "./json-values.ts";
import { textOfBytes } from "./text.ts";

/** Throws SqlError (invalid_property, invalid_format). */
export function delimited(columns: readonly Column[], written?: string): RowCodec {
  const delimiter = delimiterOf(written);
  for (const { name, type } of columns)
    if (type.kind === "ARRAY" || type.kind === "MAP" || type.kind === "STRUCT")
      fail(
        "invalid_format",
        `The 'DELIMITED' format does not support type '${type.kind}', column: ${name}`,
      );
  const readers = columns.map(({ type }) =>
    type.kind === "BOOLEAN" ? (text: string) => text.toLowerCase() === "true" : jsonReader(type),
  );
  return {
    decode(bytes) {
      const fields = fieldsOf(textOfBytes(bytes), delimiter);
      if (fields.length !== columns.length)
        fail(
          "invalid_record",
          `Column count mismatch: expected ${columns.length}, got ${fields.length}`,
        );
      return fields.map((field, at) => (field === "" ? null : readers[at](field)));
    },
    encode(row) {
      const fields = columns.map(({ type }, at) => {
        const text = fieldText(row[at], type);
        const isBare =
          text === ""
            ? at > 0 || row[at] === null
            : !needsQuotes(text, delimiter) && (at > 0 || /^[a-z\d]/i.test(text));
        return isBare ? text : `"${text.replaceAll('"', '""')}"`;
      });
      return fields.join(delimiter);
    },
  };
}

/** The character of VALUE_DELIMITER. Throws SqlError (invalid_property). */
export function delimiterOf(written = ","): string {
  if (written === "TAB" || written === "SPACE") return written === "TAB" ? "\t" : " ";
  if (written.length !== 1 || /[\s"]/.test(written))
    fail(
      "invalid_property",
      `Invalid delimiter value: ${quoted(written)}. It must be a single character, TAB or SPACE`,
    );
  return written;
}

function fieldText(value: Value, type: SqlType): string {
  if (value === null) return "";
  return isTemporal(type) ? (value as number).toString() : textOf(value, type);
}

/** As Commons CSV 1.4 decides, which also quotes a line that begins with no letter or digit: equal keys must be equal bytes, whoever wrote them. */
const needsQuotes = (text: string, delimiter: string): boolean =>
  text[0] <= "#" || text.at(-1)! <= " " || text.includes(delimiter) || /["\r\n]/.test(text);

/** Of the first line that is not empty. */
function fieldsOf(text: string, delimiter: string): string[] {
  const fields: string[] = [];
  const endsField = (at: number) =>
    at >= text.length || text[at] === delimiter || text[at] === "\n" || text[at] === "\r";
  let at = text.search(/[^\r\n]/);
  if (at < 0) return [""];
  do {
    const start = at;
    if (text[start] === '"') {
      do at = text.indexOf('"', at + 1) + 1;
      while (at > 0 && text[at] === '"');
      if (at === 0) fail("invalid_record", "A quoted field has no end");
      fields.push(text.slice(start + 1, at - 1).replaceAll('""', '"'));
      while (!endsField(at) && text[at] <= " ") at++;
      if (!endsField(at)) fail("invalid_record", "A quoted field goes on behind its end");
    } else {
      while (!endsField(at)) at++;
      fields.push(text.slice(start, at));
    }
  } while (text[at++] === delimiter);
  return fields;
}
