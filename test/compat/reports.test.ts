import { expect, test } from "bun:test";
import { failureOf } from "../../edge/server/compat/rest-proxy/v3/record-writer.ts";
import { Fault } from "../../src/errors.ts";

const messageOf = (detail: string) => failureOf(new Fault("invalid_request", detail)).message;

test("a report of v3 has only the beginning of a long message", () => {
  expect(messageOf("short")).toBe("short");
  expect(messageOf("n".repeat(5_000))).toBe(`${"n".repeat(4_000)}...`);
});
