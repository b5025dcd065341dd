// Codecs within their limits: bombs, cut off and doubled data, and what the runtimes' own decoders pass over in silence.

import { describe, expect, test } from "bun:test";
import { compressSync as snappySync } from "snappy";
import { constants, gzipSync, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { compress, decompress } from "../../src/records/compression.ts";
import { lz4Frames } from "../../src/records/lz4-frames.ts";
import { zstdFrames } from "../../src/records/zstd-frames.ts";
import { ascii } from "./samples.ts";

const MiB = 1 << 20;
const text = ascii("the same words, the same words, the same words, the same words");
const packed = {
  gzip: new Uint8Array(gzipSync(text)),
  snappy: compress("snappy", text),
  lz4: compress("lz4", text),
  zstd: new Uint8Array(zstdCompressSync(text)),
};

function join(...parts: readonly Uint8Array[]): Uint8Array {
  return Uint8Array.from(parts.flatMap((part) => [...part]));
}

describe("compress() and decompress()", () => {
  for (const codec of ["none", "gzip", "snappy", "lz4", "zstd"] as const) {
    test(`give back what went in, also out of and into shared memory (${codec})`, () => {
      const shared = new Uint8Array(new SharedArrayBuffer(text.length));
      shared.set(text);
      const small = compress(codec, shared);
      const smallShared = new Uint8Array(new SharedArrayBuffer(small.length));
      smallShared.set(small);
      expect(decompress(codec, smallShared, MiB)).toEqual(text);
      expect(decompress(codec, compress(codec, new Uint8Array(0)), MiB)).toEqual(new Uint8Array(0));
    });

    test(`allow exactly the limit (${codec})`, () => {
      const small = compress(codec, text);
      expect(decompress(codec, small, text.length)).toEqual(text);
      const refusal = decompress(codec, small, text.length - 1);
      expect(refusal).toMatchObject({ ok: false, code: "message_too_large" });
    });
  }

  test("count snappy's blocks against the limit, however little they hold", () => {
    const one = compress("snappy", ascii("a"));
    const many = join(one, ...Array.from({ length: 999 }, () => one.subarray(16)));
    expect(decompress("snappy", many, MiB)).toMatchObject({ code: "message_too_large" });
    expect(decompress("snappy", many, 4 * MiB)).toEqual(ascii("a".repeat(1_000)));
  });

  test("count the room that further lz4 frames ask for, however little they hold", () => {
    const frame = Buffer.from("04224d1860707302000000106100000000", "hex");
    expect(decompress("lz4", frame, 1)).toEqual(ascii("a"));
    expect(decompress("lz4", join(frame, frame), MiB)).toMatchObject({ code: "message_too_large" });
    expect(decompress("lz4", join(frame, frame), 5 * MiB)).toEqual(ascii("aa"));
  });

  test("know what large lz4 blocks become before they are decoded", () => {
    for (const shift of [3, 12, 31]) {
      const data = Uint8Array.from({ length: 700_000 }, (_, i) => (i * i) >>> shift);
      expect(lz4Frames(compress("lz4", data))?.map(({ bytes }) => bytes)).toEqual([data.length]);
    }
  });

  test("read snappy as Java frames it and as librdkafka sends it", () => {
    const block = new Uint8Array(snappySync(Buffer.from(text)));
    const framed = compress("snappy", new Uint8Array(100_000).fill(7));
    expect(decompress("snappy", block, MiB)).toEqual(text);
    expect(Buffer.from(framed.subarray(1, 7)).toString()).toBe("SNAPPY");
    expect(decompress("snappy", framed, MiB)).toEqual(new Uint8Array(100_000).fill(7));
  });

  for (const codec of ["gzip", "snappy", "lz4", "zstd"] as const) {
    test(`refuse a bomb without holding what it would become (${codec})`, () => {
      const bomb = compress(codec, new Uint8Array(64 * MiB));
      expect(bomb.length).toBeLessThan(4 * MiB);
      const before = process.memoryUsage().rss;
      for (let i = 0; i < 10; i++) {
        expect(decompress(codec, bomb, MiB)).toMatchObject({ code: "message_too_large" });
      }
      expect(process.memoryUsage().rss - before).toBeLessThan(48 * MiB);
    });

    test(`refuse data that is cut off anywhere (${codec})`, () => {
      const whole = packed[codec];
      for (let length = 0; length < whole.length; length++) {
        const refusal = decompress(codec, whole.subarray(0, length), MiB);
        expect(refusal).toMatchObject({ ok: false, code: "invalid_record" });
      }
    });

    test(`refuse data with other bytes behind it (${codec})`, () => {
      for (const tail of [ascii("x"), ascii("something longer")]) {
        const refusal = decompress(codec, join(packed[codec], tail), MiB);
        expect(refusal).toMatchObject({ ok: false, code: "invalid_record" });
      }
    });

    if (codec === "snappy") continue;
    test(`read data in several parts, the limit over all of them (${codec})`, () => {
      const twice = join(packed[codec], packed[codec]);
      expect(decompress(codec, twice, MiB)).toEqual(join(text, text));
      for (const limit of [text.length, text.length * 2 - 1]) {
        expect(decompress(codec, twice, limit)).toMatchObject({ code: "message_too_large" });
      }
    });
  }
});

describe("zstdFrames()", () => {
  test("finds the end of each frame, whatever its header says", () => {
    const plain = new Uint8Array(zstdCompressSync(ascii("a")));
    const sizes = [0, 1, 255, 256, 65_791, 65_792, 200_000];
    for (const size of sizes) {
      const frame = new Uint8Array(zstdCompressSync(new Uint8Array(size)));
      expect(zstdFrames(frame)).toEqual([frame.length]);
      expect(zstdFrames(join(frame, plain))).toEqual([frame.length, frame.length + plain.length]);
    }
  });

  test("knows frames with a checksum, without their size, and from a stream of blocks", () => {
    const { ZSTD_c_checksumFlag, ZSTD_c_contentSizeFlag, ZSTD_c_windowLog } = constants;
    for (const checksum of [0, 1]) {
      for (const contentSize of [0, 1]) {
        const params = {
          [ZSTD_c_checksumFlag]: checksum,
          [ZSTD_c_contentSizeFlag]: contentSize,
          [ZSTD_c_windowLog]: 10,
        };
        const data = Uint8Array.from({ length: 300_000 }, (_, i) => (i * i) >>> 5);
        const frame = new Uint8Array(zstdCompressSync(data, { params }));
        expect(zstdFrames(frame)).toEqual([frame.length]);
        expect(zstdFrames(frame.subarray(0, frame.length - 1))).toBeNull();
        expect(decompress("zstd", join(frame, packed.zstd), MiB)).toEqual(join(data, text));
      }
    }
  });

  test("passes over a skippable frame", () => {
    const skippable = Uint8Array.of(0x5a, 0x2a, 0x4d, 0x18, 2, 0, 0, 0, 1, 2);
    const data = join(skippable, packed.zstd);
    expect(zstdFrames(data)).toEqual([10, data.length]);
    expect(decompress("zstd", data, MiB)).toEqual(text);
  });

  test("refuses no frame, more than 16, and a reserved block type", () => {
    expect(zstdFrames(new Uint8Array(0))).toBeNull();
    const many = Array.from({ length: 17 }, () => packed.zstd);
    expect(zstdFrames(join(...many.slice(1)))).toHaveLength(16);
    expect(zstdFrames(join(...many))).toBeNull();
    expect(zstdFrames(Uint8Array.of(0x28, 0xb5, 0x2f, 0xfd, 0, 0x58, 7, 0, 0))).toBeNull();
  });

  test("is needed: the runtime's own decoder passes over a frame that is cut off", () => {
    // When this fails, the runtime tells it and the frames need not be measured any more.
    const frame = zstdCompressSync(new Uint8Array(300_000));
    expect(zstdDecompressSync(frame.subarray(0, frame.length - 3)).length).toBeLessThan(300_000);
  });
});

test("a zstd bomb is refused that names no size, or one that is too small", () => {
  const zeros = new Uint8Array(8 * MiB);
  const unnamed = zstdCompressSync(zeros, { params: { [constants.ZSTD_c_contentSizeFlag]: 0 } });
  expect(decompress("zstd", unnamed, MiB)).toMatchObject({ code: "message_too_large" });
  for (const size of [0, 1_000]) {
    const lying = zstdCompressSync(zeros);
    // Behind magic, descriptor and window.
    expect(lying.readUint32LE(6)).toBe(zeros.length);
    lying.writeUint32LE(size, 6);
    expect(decompress("zstd", lying, MiB)).toHaveProperty("ok", false);
  }
});

/** Blocks of 128 KiB, and an empty last one: behind that, libzstd's stream does not compare the sizes. */
function zstdNaming({ size, blocks }: { size: number; blocks: number }): Uint8Array {
  const frame = Buffer.from(`28b52ffd803800000000${"02001041".repeat(blocks)}010000`, "hex");
  frame.writeUint32LE(size, 6);
  return frame;
}

test("an empty zstd frame may follow data that fills the limit, as Deno packs it", () => {
  const packed = Buffer.concat([compress("zstd", text), Uint8Array.fromHex("28b52ffd2000010000")]);
  expect(decompress("zstd", packed, text.length)).toEqual(text);
});

test("a zstd bomb is refused that names a large size within the limit", () => {
  const made = decompress("zstd", zstdNaming({ size: 17 * MiB, blocks: 200 }), 18 * MiB);
  expect("code" in made && made.code).toBe("message_too_large");
});

test.each([MiB, 64 * MiB])("a zstd frame must hold what it names (limit %d)", (limit) => {
  const made = decompress("zstd", zstdNaming({ size: 17 * MiB, blocks: 1 }), limit);
  expect("code" in made && made.code).toBe("invalid_record");
  expect(decompress("zstd", zstdNaming({ size: MiB, blocks: 8 }), limit)).toHaveLength(MiB);
});

test("an empty compressed zstd block is refused: librdkafka's consumers stop at it", () => {
  const frame = Buffer.from("28b52ffd003804000003001041", "hex");
  expect(decompress("zstd", frame, MiB)).toHaveProperty("code", "invalid_record");
});

test("the limit does not choose the decoder: a write and a compaction must agree on a frame", () => {
  // 128 KiB in four blocks, with a window of 1 GiB, about which libzstd's two decoders differ.
  const frame = Buffer.from(`28b52ffd80a000000200${"1c0000084100".repeat(3)}ebff0f41`, "hex");
  for (const limit of [MiB / 4, 64 * MiB])
    expect(decompress("zstd", frame, limit)).toHaveProperty("code", "invalid_record");
  // With 128 MiB, which Java takes.
  frame[5] = 0x88;
  for (const limit of [MiB / 4, 64 * MiB])
    expect(decompress("zstd", frame, limit)).toHaveLength(MiB / 8);
});

test("Bun's decoder holds a frame to a named size of 16 MiB", () => {
  // When this fails, zstdBytesMax() believes too much.
  expect(() => Bun.zstdDecompressSync(zstdNaming({ size: 16 * MiB, blocks: 129 }))).toThrow();
});
