import { expect, test } from "bun:test";
import * as fc from "fast-check";

import {
  decodeStatePacket,
  encodeStatePacket,
  isStatePacket,
  type StateMark,
} from "../../../src/consensus/wire/state-packets.ts";
import { limits } from "../../../src/limits.ts";
import { joinBytes } from "../../../src/bytes/join.ts";

const mark: StateMark = {
  of: "state",
  logId: "g/0",
  from: 7,
  to: 3,
  transfer: 9,
  index: 50,
  number: 2,
};
const arrived = (part: Uint8Array | null) => {
  const { head, body } = encodeStatePacket(mark, part);
  return { from: 7, head, body: joinBytes(body) };
};

test("a part, and the word for the next one, arrive as they were sent", () => {
  for (const part of [new Uint8Array(5).fill(1), null]) {
    const packet = arrived(part);
    expect(isStatePacket(packet)).toBe(true);
    expect(decodeStatePacket(packet, 3)).toEqual({ ok: true, ...mark });
    expect(packet.body).toEqual(part ?? new Uint8Array(0));
  }
});

test("a part of another node, for another node, or beyond the bound is refused", () => {
  const packet = arrived(new Uint8Array(1));
  expect(decodeStatePacket({ ...packet, from: 8 }, 3)).toMatchObject({ fault: "sender" });
  expect(decodeStatePacket(packet, 4)).toMatchObject({ fault: "receiver" });
  const body = new Uint8Array(limits.statePartBytesMax + 1);
  expect(decodeStatePacket({ ...packet, body }, 3)).toMatchObject({ fault: "malformed" });
});

test("what nobody wrote is refused or taken, never thrown", () => {
  const { head, body } = arrived(new Uint8Array(1));
  const integer = fc.integer({ min: 0, max: 255 });
  fc.assert(
    fc.property(fc.nat(head.length - 1), integer, fc.uint8Array(), (at, value, other) => {
      const changed = head.slice();
      changed[at] = value;
      for (const bytes of [changed, head.subarray(0, at), other])
        decodeStatePacket({ from: 7, head: bytes, body }, 3);
    }),
  );
});
