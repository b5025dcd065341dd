// Run by late-codecs.test.ts under a low limit of open files: the first use of a native codec falls into a shortage of them.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { refusalOf } from "../../src/errors.ts";
import { compress, decompress } from "../../src/records/compression.ts";

const codec = process.argv[2] as "lz4" | "snappy";
const packed = Uint8Array.fromHex(process.argv[3]);

function outcomes(): string[] {
  return [() => decompress(codec, packed, 1_000), () => compress(codec, packed)].map((use) => {
    try {
      const made = use();
      return made instanceof Uint8Array ? "done" : made.code;
    } catch (thrown) {
      return refusalOf(thrown).code;
    }
  });
}

function withoutDescriptors(): string[] {
  const taken: number[] = [];
  try {
    for (;;) taken.push(openSync(devNull, "r"));
  } catch {
    return outcomes();
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}

console.log(
  JSON.stringify({ short: withoutDescriptors(), after: outcomes(), again: withoutDescriptors() }),
);
