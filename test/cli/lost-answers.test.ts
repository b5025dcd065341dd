// A command does not hear what became of its change.

import { expect, test } from "bun:test";
import { Client } from "../../src/cli/client.ts";
import { SchemaClient } from "../../src/cli/schema-client.ts";
import { runLine } from "./memory-terminal.ts";

test.each([
  ["unknown", "drain", { code: 0, puts: 1 }],
  ["unknown", "none", { code: 1, puts: 1 }],
  ["none", "none", { code: 0, puts: 2 }],
])("drain after side effects %s, when the mode is then %s", async (sideEffects, mode, wanted) => {
  let puts = 0;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch({ method }) {
      if (method === "PUT" && ++puts === 1) return Response.json({ sideEffects }, { status: 504 });
      const idle = { nodeId: 2, pending: 0, leaderships: 0, replicas: 0, obstacles: [] };
      return Response.json({ ...idle, mode: puts > 1 ? "drain" : mode });
    },
  });
  const { code } = await runLine(`cluster drain 2 --url ${door.url.origin}`);
  expect({ code, puts }).toEqual(wanted);
});

test.each([
  ["DELETE", "ECONNRESET", true],
  ["DELETE", "ECONNREFUSED", false],
  ["DELETE", "unable to verify the first certificate", false],
  ["GET", "ECONNRESET", false],
] as const)("%s that meets %s may have taken effect: %p", async (method, code, isInDoubt) => {
  const fetch = () => Promise.reject(Object.assign(new Error(code), { code }));
  const asking = new Client({ url: "http://node", fetch }).ask("/v1/topics/t", { method });
  const told = await asking.then(() => "", String);
  expect(told.includes("may have taken effect")).toBe(isInDoubt);
});

test.each([
  ["DELETE", "unknown", true],
  ["DELETE", "none", false],
  ["GET", "unknown", false],
] as const)(
  "%s refused with side effects %s likewise: %p",
  async (method, sideEffects, isInDoubt) => {
    const fetch = async () => Response.json({ detail: "Too late", sideEffects }, { status: 504 });
    const asking = new Client({ url: "http://node", fetch }).ask("/v1/topics/t", { method });
    const told = await asking.then(() => "", String);
    expect(told.includes("may have taken effect")).toBe(isInDoubt);
  },
);

test.each([
  ["DELETE", "/subjects/s", 503, true],
  ["DELETE", "/subjects/s", 404, false],
  ["GET", "/subjects/s", 503, false],
  ["POST", "/compatibility/subjects/s/versions", 503, false],
] as const)(
  "%s %s that the registry answers with %d likewise: %p",
  async (method, path, status, wanted) => {
    const fetch = async () => Response.json({ error_code: status, message: "No" }, { status });
    const asking = new SchemaClient({ url: "http://node", fetch }).ask(path, { method });
    const told = await asking.then(() => "", String);
    expect(told.includes("may have taken effect")).toBe(wanted);
  },
);
