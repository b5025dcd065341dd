// GET .../records?offset=7&as=raw: the value of one record, byte for byte, as a download.
//
// Promise: whatever the record says it is, a browser does not show it: HTML that opened here would run with the reader's
// rights. Where no record is at the offset, the next one does not come in its place.

import type { TopicView } from "../../src/broker/broker.ts";
import { refuse } from "../../src/errors.ts";
import { mediaTypes } from "../contract/names.ts";
import type { HttpAnswer } from "../http/message.ts";
import type { Position } from "../../src/records/cursor.ts";
import { withFetched } from "./page.ts";
import { RecordReader, sessionOffset } from "./record-reader.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";

export async function readRawValue(
  call: RouteContext,
  view: TopicView,
  position: Position,
): Promise<HttpAnswer> {
  const { partition, offset } = position;
  let seen = offset + 1;
  const value = await withFetched(
    call,
    { view, position, fetchBytes: 1, history: { records: 0 } },
    (part) => {
      const record = new RecordReader(part, offset).peek();
      call.charge("consumer_byte_rate", record?.encodedBytes ?? 0);
      if (record?.offset !== offset)
        return refuse(
          "record_not_found",
          `${view.name}-${partition} has no record at offset ${offset}`,
        );
      seen = sessionOffset(part, seen, call.isolation);
      // A copy: the log's own memory is released before the caller has read.
      return record.value && new Uint8Array(record.value);
    },
  );
  if (value !== null && "ok" in value) return call.refuse(value);
  call.services.metrics.recordsRead += 1;
  call.setSessionHeader(view.topicId, [{ partition, offset: seen }]);
  if (value === null) return respond(call.context, { status: 204, type: null }, null);
  call.setHeader(
    "content-disposition",
    `attachment; filename="${view.name}-${partition}-${offset}.bin"`,
  );
  call.setHeader("content-security-policy", "sandbox; default-src 'none'");
  return respond(call.context, { status: 200, type: mediaTypes.bytes }, value);
}
