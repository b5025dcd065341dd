// Records as v2 shows them, in the format of the instance that reads.

import { Buffer } from "node:buffer";
import { decodeUtf8 } from "../../../../../src/bytes/unicode.ts";
import type { RecordView } from "../../../../../src/records/record-iterator.ts";
import type { RecordPart } from "../../../../../src/records/schema-id.ts";
import { isJson } from "../../../json-reader.ts";
import type { RecordForm } from "../../kafka-rest/record-page.ts";
import type { Format } from "./media-types.ts";

export function recordForm(format: Format): RecordForm {
  return {
    decode: format !== "binary" && format !== "json",
    decimalsAsBytes: true,
    textOf(record, { topic, partition }) {
      // Most topics with a schema for their values have plain keys: those come in base64.
      const key = jsonOf(record, "key", format) ?? base64Of(record.key!);
      const value = jsonOf(record, "value", format);
      if (value === null) {
        const lack = format === "json" ? "It is not JSON" : "It names no schema";
        const why = record.decoded?.value?.error ?? lack;
        return { why: `value deserialization error for format ${format}. ${why}; seek past it` };
      }
      const place = `"partition":${partition},"offset":${record.offset}`;
      return `{"topic":${JSON.stringify(topic)},"key":${key},"value":${value},${place},"timestamp":${record.timestamp}}`;
    },
  };
}

/** null: it is not of the format. */
function jsonOf(record: RecordView, part: RecordPart, format: Format): string | null {
  const bytes = record[part];
  if (bytes === null) return "null";
  if (format === "binary") return base64Of(bytes);
  if (format !== "json") return record.decoded?.[part]?.json ?? null;
  const text = decodeUtf8(bytes);
  return text !== null && isJson(text) ? text : null;
}

const base64Of = ({ buffer, byteOffset, length }: Uint8Array): string =>
  `"${Buffer.from(buffer, byteOffset, length).toString("base64")}"`;
