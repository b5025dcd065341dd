import { describe, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { compileDecoder, compileEncoder } from "../../src/schema/compiler.ts";
import { WireReader } from "../../src/schema/wire-reader.ts";
import { WireWriter } from "../../src/schema/wire-writer.ts";
import frames from "./frames.json";
import { apiNamed } from "./wire-client.ts";

// Captured between clients and a Kafka 4.4.0: what is read of a frame is written as the same bytes.
describe("frames of real clients and of a real Kafka", () => {
  for (const { api: name, version, side, from, hex } of frames)
    test(`${name} ${version}, ${side} of ${from}`, () => {
      const api = apiNamed(name);
      const at = { version, isFlexible: version >= api.flexible };
      const fields = side === "request" ? api.request : api.response;
      const frame = Buffer.from(hex, "hex");
      const reader = new WireReader(frame);
      reader.take(4);
      if (side === "request") {
        reader.int32();
        reader.view(Math.max(0, reader.int16()));
      }
      if (at.isFlexible && (side === "request" || name !== "ApiVersions")) reader.skipTags();
      const start = reader.at;
      const read = compileDecoder(fields, at)(reader);
      expect(reader.left).toBe(0);
      const writer = new WireWriter();
      compileEncoder(fields, at)(writer, writable(read) as Readonly<Record<string, unknown>>);
      expect(Buffer.concat(writer.take()).toString("hex")).toBe(hex.slice(2 * start));
    });
});

/** Record batches are read as one view and written as several. */
function writable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(writable);
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, one]) => [
      name,
      name === "records" && one instanceof Uint8Array ? [one] : writable(one),
    ]),
  );
}
