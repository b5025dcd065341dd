// Before auth is on, nobody can give themselves a right that lasts.

import { expect, test } from "bun:test";
import { routes } from "../../edge/server/door.ts";
import { anonymous, theCluster } from "../../src/authorize.ts";
import { startSecureNode } from "./secure-node.ts";

test("while auth is observed, changing the cluster needs its ACL", async () => {
  await using node = await startSecureNode({ auth: { mode: "observe" } });
  const key = await node.keyOf("ops");
  const changes = routes.filter((one) => one.resource === "cluster" && one.method !== "GET");
  expect(changes.length).toBeGreaterThan(10);
  for (const { method, path } of changes) {
    const line = `${method} ${path.replace(/\{\w+\}/, "1")}`;
    const answers = await Promise.all([null, "rv_wrong", key].map((one) => node.send(one, line)));
    expect([line, ...answers.map(({ status }) => status)]).toEqual([line, 401, 401, 403]);
  }
  await node.allow("ops", "alter", "cluster");
  expect((await node.send(key, "POST /v1/api-keys", { principal: "User:a" })).status).toBe(201);
}, 30_000);

test("nor does observing give away another user's delegation token, or heed a revoked or expired key", async () => {
  await using node = await startSecureNode({ auth: { mode: "observe" } });
  const ops = { ...anonymous, principal: "User:ops" };
  const revoked = { ...anonymous, principal: "User:admin", isRevoked: () => true };
  const expired = { ...anonymous, principal: "User:admin", expiresAt: 1 };
  for (const ask of ["authorize", "allows"] as const) {
    expect(node.security[ask](ops, "create_tokens", { type: "user", name: "User:admin" })).toBe(
      false,
    );
    for (const ended of [revoked, expired])
      expect(node.security[ask](ended, "alter", theCluster)).toBe(false);
  }
}, 30_000);

test("while auth is off, the super user gets no password", async () => {
  await using node = await startSecureNode({ auth: { mode: "off" } });
  const answer = await node.send(null, "POST /v1/users", { name: "admin" });
  expect(await answer.json()).toMatchObject({ code: "security_disabled" });
}, 30_000);
