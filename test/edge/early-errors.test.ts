// The HTTP server relies on a door that never throws and never rejects, also before a route has the request.

import { expect, test } from "bun:test";
import type { DoorLogLine } from "../../edge/server/services.ts";
import { stubSecurity } from "../security/stub-security.ts";
import { openDoor } from "./harness.ts";

const bug = new Error("a bug");
const fail = (): never => {
  throw bug;
};
const bearer = { authorization: "Bearer a.b.c" };

test.each([
  ["the gate throws", fail, { origin: "https://other.example" }],
  ["the check of a credential throws", fail, bearer],
  ["the check of a credential rejects", () => Promise.reject(bug), bearer],
])("a request is answered with 500 and logged when %s", async (_, authenticate, headers) => {
  const security = Object.assign(stubSecurity(fail), { authenticate });
  Object.defineProperty(security, "mode", { value: "on" });
  const lines: DoorLogLine[] = [];
  const node = await openDoor({
    security,
    corsOrigins: ["*"],
    log: (line) => void lines.push(line),
  });
  await using _closing = { [Symbol.asyncDispose]: () => node.close() };
  expect((await node.send("GET /v1/topics/t/records", { headers })).status).toBe(500);
  expect(lines).toMatchObject([{ level: "error", cause: bug }]);
});
