// Large buffers are freed by hand (src/bytes/free.ts): over real sockets and decoders, none may be freed too early.

import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { startNodeProcess } from "../durability/node-process.ts";

const main = join(import.meta.dir, "../../src/main.ts");
const runtimes = {
  Bun: [process.execPath, main],
  Deno: [join(import.meta.dir, "../../node_modules/.bin/deno"), "run", "-A", "--no-lock", main],
};
const encoders = {
  identity: (text: string) => Buffer.from(text),
  gzip: gzipSync,
  zstd: zstdCompressSync,
};
const value = `${randomBytes(300_000).toString("hex")}${String.fromCharCode(...Array(256).keys())}\u2028\u{1f30a}`;
const bodies = {
  "text/plain": value,
  "application/json": JSON.stringify({ records: [{ value }] }),
  "application/x-ndjson": `${JSON.stringify({ value })}\n`.repeat(3),
};

for (const [runtime, command] of Object.entries(runtimes))
  test.skipIf(!existsSync(command[0]))(
    `large records come back whole on ${runtime}`,
    async () => {
      const data = mkdtempSync(join(tmpdir(), "rivulet-large-"));
      using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true, force: true }) };
      await using node = await startNodeProcess({ data, command });
      for (const [encoding, encode] of Object.entries(encoders)) {
        const url = `${node.url}/v1/topics/${encoding}/records`;
        for (const [type, body] of Object.entries(bodies)) {
          const headers = { "content-type": type, "content-encoding": encoding };
          await (await fetch(url, { method: "POST", headers, body: encode(body) })).text();
        }
        const headers = { "accept-encoding": encoding };
        const answer = await fetch(`${url}?maxBytes=16777216`, { headers });
        const { records } = (await answer.json()) as { records: { value: string }[] };
        expect(records.filter((record) => record.value === value).length).toBe(5);
      }
    },
    30_000,
  );
