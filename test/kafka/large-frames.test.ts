// A request that is only announced takes no slab.

import { expect, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { fill, FrameStart, isInSlab } from "../../src/kafka/frame.ts";

test.each([
  ["write", 0, 65_536],
  ["write", 0, 4_000_000],
  ["fetch", 1, 65_536],
])(
  "a large %s (API %d) takes no slab at its start, and arrives whole in pieces of %d",
  (_, api, piece) => {
    const [slabs, start] = [createSlabPool(), new FrameStart()];
    const sent = Buffer.alloc(4_000_004, "abcdefg");
    sent.writeInt32BE(sent.length - 4);
    sent.writeInt16BE(api, 4);
    let at = start.fill(sent);
    const frame = start.begin(slabs, null);
    at += fill(frame, sent.subarray(at, 1_000), slabs);
    expect(slabs.bytesAllocated).toBe(0);

    while (at < sent.length) at += fill(frame, sent.subarray(at, at + piece), slabs);
    expect(sent.subarray(4).equals(frame.slice.bytes)).toBe(true);
    expect(isInSlab(frame)).toBe(frame.isWrite);
    frame.slice.release();
    expect(slabs.bytesInUse).toBe(0);
  },
);
