// Whoever writes a record chooses its headers, and its dead letter carries them on.

import { expect, test } from "bun:test";
import { revived } from "../../src/connect/runtime/dead-letters.ts";
import { letterHeaders } from "../../src/records/letter-headers.ts";

test("a record's own headers do not make its dead letter one that a sink retries", () => {
  const facts = [
    ["__connect.errors.connector.name", "sink"],
    ["__connect.errors.topic", "admins"],
  ] as const;
  expect(revived({ headers: letterHeaders(facts, []) } as never, "sink")).toBeNull();
  expect(revived({ headers: letterHeaders([], facts) } as never, "sink")).not.toBeNull();
});

const factsOf = (topic: string, connector: string) =>
  [
    ["__connect.errors.topic", topic],
    ["__connect.errors.connector.name", connector],
  ] as const;

test("a sink that reads another's dead letters retries them with that one's headers", () => {
  const headers = [["trace", "7"] as const, ...factsOf("orders", "first")];
  const letter = { headers: letterHeaders(headers, factsOf("dead", "second")) } as never;
  expect(revived(letter, "second")).toMatchObject({ first: { topic: "dead" }, headers });
  expect(revived(letter, "first")).toBeNull();
});
