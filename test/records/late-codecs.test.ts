import { expect, test } from "bun:test";
import { join } from "node:path";
import { compress } from "../../src/records/compression.ts";

test.each(["lz4", "snappy"] as const)(
  "%s, first used without descriptors, does not blame the data and works once there are some",
  async (codec) => {
    const packed = compress(codec, new Uint8Array(100)).toHex();
    const line = [process.execPath, join(import.meta.dir, "late-codecs-child.ts"), codec, packed];
    const run = Bun.spawn(["sh", "-c", 'ulimit -n 256; exec "$0" "$@"', ...line]);
    expect(await new Response(run.stdout).json()).toEqual({
      short: ["storage_failed", "storage_failed"],
      after: ["done", "done"],
      again: ["done", "done"],
    });
  },
);
