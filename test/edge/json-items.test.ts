import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Utf16Chunks } from "../../edge/server/charset.ts";
import { JsonItems } from "../../edge/server/json-items.ts";
import { openDoor } from "./harness.ts";

test("an empty list behind a byte order mark has no item", async () => {
  const node = await openDoor();
  const { json } = await node.ask("POST /v1/topics/t/webhook?each=item", Buffer.from("\uFEFF[]"));
  await node.close();
  expect(json).toMatchObject({ done: true, count: 0 });
});

test("any JSON list, indented or not and in chunks of any size, gives a line for each item", () => {
  const indent = fc.constantFrom("", " ", "\r\n");
  const cuts = fc.property(
    fc.array(fc.jsonValue()),
    indent,
    fc.integer({ min: 1, max: 40 }),
    (list, gap, size) => {
      const text = JSON.stringify(list, null, gap);
      const [bytes, items] = [Buffer.from(text), new JsonItems(new Utf16Chunks())];
      const chunks: Uint8Array[] = [];
      for (let at = 0; at < bytes.length; at += size)
        chunks.push(items.convert(bytes.subarray(at, at + size)));
      const lines = Buffer.concat([...chunks, items.end()])
        .toString()
        .split("\n");
      expect(
        lines.flatMap((line): unknown[] => (line.trim() === "" ? [] : [JSON.parse(line)])),
      ).toEqual(JSON.parse(text));
    },
  );
  fc.assert(cuts);
});
