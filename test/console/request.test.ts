// The console's requests, against a made-up node.

import { expect, spyOn, test } from "bun:test";
import { curlOf, send, v1 } from "../../edge/console/request.ts";
import { partitionForKey } from "../../src/bytes/murmur2.ts";

const node = async (_: string, { method, headers }: RequestInit) => {
  if (method !== "POST") return Response.json({}, { headers: { "rivulet-online": "4;4" } });
  const key = new Headers(headers).get("idempotency-key")!;
  return Response.json(partitionForKey(new TextEncoder().encode(key), 4));
};

test("a write's key places a keyless record on a partition that is online", async () => {
  using _ = spyOn(globalThis, "fetch").mockImplementation(node as typeof fetch);
  const write = { method: "POST", path: "/v1/topics/t/records", body: { records: [] } } as const;
  for (let n = 0; n < 20; n++) expect(await send<number>(write)).toBe(2);
});

test("the command for a POST without a body is no GET", () => {
  expect(curlOf({ method: "POST", path: "/pause" }, "")).toBe("curl '/pause' -X POST");
});

test("nothing is changed by a name that a proxy could resolve to another place", async () => {
  using asked = spyOn(globalThis, "fetch").mockImplementation(node as typeof fetch);
  const path = v1(["groups", "x/../../topics/orders"]);
  expect(await send({ method: "DELETE", path }).catch(String)).toContain("a proxy could follow");
  expect(asked).not.toHaveBeenCalled();
  expect(await send<object>({ method: "GET", path })).toEqual({});
});
