// The bytes of a packet, counted.

import { assert } from "../assert.ts";
import { lengthOf } from "../bytes/join.ts";
import { limits } from "../limits.ts";
import type { OutPacket } from "./transport.ts";

/** Bytes of head and body; a packet beyond the limits is a bug of its sender. */
export function checkedBytesOf({ head, body }: OutPacket): number {
  const bodyBytes = lengthOf(body);
  assert(
    head.length <= limits.packetHeadBytesMax && bodyBytes <= limits.packetBodyBytesMax,
    () =>
      `Cannot send packet: head and body are at most ${limits.packetHeadBytesMax} and ` +
      `${limits.packetBodyBytesMax} bytes, got ${head.length} and ${bodyBytes}`,
  );
  return head.length + bodyBytes;
}
