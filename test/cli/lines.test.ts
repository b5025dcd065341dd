// Lines of standard input reach the node as their author meant them.

import { expect, test } from "bun:test";
import { readable } from "../../src/cli/terminal.ts";
import { Readable } from "node:stream";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { lineGroups } from "../../src/cli/lines.ts";
import { recordOfLine, wrapped } from "../../src/cli/record-line.ts";

test("Windows files in UTF-8 or UTF-16 lose their byte order mark and CR, however they are cut", async () => {
  const file = Buffer.from("\uFEFFcafé\r\n上\r\n", "utf16le");
  for (const bytes of [Buffer.from(file.toString("utf16le")), file, Buffer.from(file).swap16()]) {
    const groups = await Array.fromAsync(
      lineGroups(Readable.from([bytes.subarray(0, 5), bytes.subarray(5)]), 100),
    );
    expect(groups.flat().map((line) => Buffer.from(line).toString())).toEqual(["café", "上"]);
  }
});

test.each([null, 5])("numbers in valueJson keep their digits with --partition %p", (partition) => {
  const value = '"valueJson":{"id":12345678901234567891,"price":1.10}';
  const line = Buffer.from(`{"partition":3,"offset":0,${value}}`);
  const { text } = recordOfLine(line, 1, { as: "json", keySeparator: null, partition })!;
  expect(wrapped([text], 2)[0]).toContain(value);
});

test("writes that wait in standard input come as one chunk", async () => {
  const input = new Readable({ read() {} });
  for (const chunk of ["a\n", "b\n", "c\n", null]) input.push(chunk);
  expect(await Array.fromAsync(readable(input), String)).toEqual(["a\nb\nc\n"]);
});

test.each([
  ["gzip -dc", gzipSync("a\n")],
  ["zstd -dc", zstdCompressSync("a\n")],
])("a packed file is not cut into lines, and is told of %s", async (advice, bytes) => {
  const groups = lineGroups(Readable.from([bytes]), 100);
  expect(await Array.fromAsync(groups).catch(String)).toContain(advice);
});

test.each([null, 3])("a member's or worker's line is copied with --partition %p", (partition) => {
  const line = Buffer.from(
    '{"topic":"a","partition":3,"offset":0,"timestamp":-1,"value":"x","lease":"l","deliveryCount":1}',
  );
  const { text } = recordOfLine(line, 1, { as: "json", keySeparator: null, partition })!;
  expect(JSON.parse(text)).toEqual({ partition: 3, value: "x" });
});
