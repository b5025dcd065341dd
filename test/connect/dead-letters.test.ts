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
