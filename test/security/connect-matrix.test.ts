// Every operation of Connect's REST API with every kind of credential, and whose rights a connector has.

import { afterAll, expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { operations } from "../../edge/server/connect/operations.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { connectAt, eventually, plugins } from "../connect/rest.ts";
import { aclOf, startSecureNode } from "./secure-node.ts";

const node = await startSecureNode({ jobs: { plugins, allowDeploy: true } });
afterAll(() => node.stop());
node.security.failures.count = () => undefined;

const keys = new Map<string, readonly (string | undefined)[]>();
for (const action of ["describe_configs", "alter_configs"] as const) {
  await addAcls(node.security, theNode, [
    aclOf(`only-${action}`, action, "cluster"),
    aclOf(`but-${action}`, "all", "cluster"),
    { ...aclOf(`but-${action}`, action, "cluster"), permission: "deny" },
  ]);
  const [but, only] = [await node.keyOf(`but-${action}`), await node.keyOf(`only-${action}`)];
  keys.set(action, [undefined, "wrong", but, only]);
}

for (const [line] of operations)
  test(
    line,
    async () => {
      const sent = line.replaceAll(/\{\w+\}/g, "0");
      if (line === "GET /health")
        return expect((await connectAt(node.url).ask(sent)).status).toBe(200);
      const own = keys.get(line.startsWith("GET") ? "describe_configs" : "alter_configs")!;
      const replies = await Promise.all(own.map((key) => connectAt(node.url, key).ask(sent)));
      const outcomes = replies.map(({ status }) =>
        [401, 403, 500].includes(status) ? status : "in",
      );
      expect(outcomes).toEqual([401, 401, 403, "in"]);
    },
    30_000,
  );

test("a connector has the rights of who made it, and no more", async () => {
  await node.allow("ann", "alter_configs", "cluster");
  await node.allow("ann", "all", "topic", "__connect_offsets.count");
  await node.allow("ann", "write", "transactional_id", "connector-count-*");
  const { ask, put, task } = connectAt(node.url, await node.keyOf("ann"));
  await put("count", { "connector.class": "counter", topic: "salaries" });
  const { trace } = await task("count", (one) => one.trace !== null);
  expect(trace).toContain("User:ann may not write topic salaries");
  await node.allow("ann", "all", "topic", "salaries");
  await ask("POST /connectors/count/tasks/0/restart");
  await task("count", ({ report }) => report["records"] === 3);
}, 60_000);

test("an app's trace, which may quote records, is only for who may see its log", async () => {
  await node.allow("scraper", "describe", "cluster");
  const code = gzipSync('throw new Error("planted")').toString("base64");
  await node.send(node.admin, "PUT /v1/apps/a", { code, shards: 1 });
  const statusFor = async (key: string) => await (await node.send(key, "GET /v1/apps/a")).text();
  await eventually(
    () => statusFor(node.admin),
    (text) => text.includes("planted"),
  );
  expect(await statusFor(await node.keyOf("scraper"))).toContain('"trace":"hidden');
  await node.send(node.admin, "DELETE /v1/apps/a");
}, 60_000);

test("what a task wrote before its process died is not in the trace of its neighbour", async () => {
  const deploy = (name: string, text: string) =>
    node.send(node.admin, `PUT /v1/apps/${name}`, {
      code: gzipSync(text).toString("base64"),
      shards: 1,
    });
  const statusWith = (name: string, words: string) =>
    eventually(
      async () => await (await node.send(node.admin, `GET /v1/apps/${name}`)).text(),
      (text) => text.includes(words),
    );
  await deploy("quiet", "await new Promise(() => {})");
  await statusWith("quiet", '"state":"running"');
  await deploy(
    "loud",
    'await new Promise((done) => process.stderr.write("planted", done)); process.kill(process.pid, "SIGKILL")',
  );
  expect(await statusWith("quiet", "SIGKILL")).not.toContain("planted");
  await node.send(node.admin, "DELETE /v1/apps/quiet");
  await statusWith("loud", "planted");
  await node.send(node.admin, "DELETE /v1/apps/loud");
}, 60_000);

test("a task's key ends with it", async () => {
  const grant = node.security.grant({
    principal: "User:admin",
    subject: null,
    clientId: "t",
    narrowed: null,
  });
  expect((await node.send(grant.key, "GET /v1/topics")).status).toBe(200);
  grant.revoke();
  expect((await node.send(grant.key, "GET /v1/topics")).status).toBe(401);
});
