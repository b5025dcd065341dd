// Every operation of the schema registry, at both of its addresses, with every kind of credential. A new one fails here
// until its right is written down.

import { afterAll, expect, test } from "bun:test";
import { operations } from "../../edge/server/registry/api.ts";
import type { Action, ResourceType } from "../../src/authorize.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { recordOf, registryAt } from "../registry/client.ts";
import { aclOf, startSecureNode } from "./secure-node.ts";

/** S: /subjects/{subject}; V: S/versions/{version}; *: another parameter. */
const decisions: Readonly<Record<string, string>> = {
  public:
    "GET /, POST /, GET /schemas/types, GET /v1/metadata/version, GET /v1/metadata/deployment",
  "describe topic each": `GET /schemas, GET /schemas/ids/*, GET /schemas/ids/*/schema, GET /schemas/ids/*/subjects,
    GET /schemas/ids/*/versions, GET /schemas/guids/*, GET /schemas/guids/*/ids, GET /subjects, GET /config, GET /mode,
    GET /contexts, GET /v1/metadata/id`,
  "describe topic": `POST S, GET S/metadata, GET S/versions, GET V, GET V/schema, GET V/referencedby,
    POST /compatibilityS/versions, POST /compatibilityV, GET /config/*, GET /mode/*`,
  "write topic": "POST S/versions, POST V/tags",
  "delete topic": "DELETE S, DELETE V",
  "alter_configs topic": "PUT /config/*, DELETE /config/*",
  "alter_configs cluster":
    "PUT /config, DELETE /config, PUT /mode, DELETE /mode, PUT /mode/*, DELETE /mode/*",
  "alter cluster": "DELETE /contexts/*, POST /take-over",
};

const node = await startSecureNode({ registry: { host: "127.0.0.1", port: 0, isMovable: false } });
afterAll(() => node.stop());
node.security.failures.count = () => undefined;

const as = (key: string | null, url = node.node.registry) =>
  registryAt(url, key === null ? {} : { authorization: `Basic ${btoa(`user:${key}`)}` });

for (const [i, [line]] of operations.entries())
  test(
    line,
    async () => {
      const short = line
        .replace("/subjects/{subject}", "S")
        .replace("S/versions/{version}", "V")
        .replace(/\{\w+\}/, "*");
      const decision = Object.keys(decisions).find((right) =>
        decisions[right].split(/,\s+/).includes(short),
      );
      if (decision === undefined) throw new Error(`Write down which right ${line} needs`);
      const sent = line.replace("{subject}", "t-value").replace(/\{\w+\}/, "1");
      if (decision === "public") return expect((await as(null)(sent)).status).toBe(200);
      const [action, type, each] = decision.split(" ") as [Action, ResourceType, string?];
      const name = type === "topic" ? "t" : undefined;
      await addAcls(node.security, theNode, [
        aclOf(`only-${i}`, action, type, name),
        aclOf(`but-${i}`, "all", "topic", "*"),
        aclOf(`but-${i}`, "all", "cluster"),
        { ...aclOf(`but-${i}`, action, type, name), permission: "deny" },
      ]);
      const keys = [null, "wrong", await node.keyOf(`but-${i}`), await node.keyOf(`only-${i}`)];
      for (const url of [node.node.registry, `${node.url}/compat/registry`]) {
        const replies = await Promise.all(keys.map((key) => as(key, url)(sent)));
        const outcomes = replies.map(({ status }) =>
          [401, 403, 500].includes(status) ? status : "in",
        );
        expect(outcomes).toEqual([401, 401, each === undefined ? 403 : "in", "in"]);
      }
    },
    30_000,
  );

test("a subject is not seen through lists, ids, aliases or references", async () => {
  const schema = recordOf("salary");
  const { id, guid } = (await as(node.admin)("POST /subjects/secret-value/versions", { schema }))
    .json;
  await as(node.admin)("PUT /config/own-key", { alias: "secret-value" });
  await node.allow("eve", "all", "topic", "own");
  const ask = as(await node.keyOf("eve"));
  for (const list of ["subjects", "schemas?aliases=true"])
    expect((await ask(`GET /${list}`)).text).toBe("[]");
  for (const path of [`ids/${String(id)}`, `ids/${String(id)}/subjects`, `guids/${String(guid)}`])
    expect((await ask(`GET /schemas/${path}`)).status).toBe(404);
  for (const [subject, status] of [
    ["own-value", 404],
    ["own-key", 403],
    [":.:", 404],
    ["secret-value", 403],
    ["none", 403],
  ] as const)
    for (const one of [String(id), "9999"])
      expect((await ask(`GET /schemas/ids/${one}?subject=${subject}`)).status).toBe(status);
  const references = [{ name: "Order", subject: "secret-value", version: 1 }];
  expect(
    (await ask("POST /subjects/own-value/versions", { schema: '["Order"]', references })).status,
  ).toBe(403);
  expect((await ask("PUT /config/own-value", { alias: "secret-value" })).status).toBe(403);
  expect((await ask("GET /subjects/own-key/versions/1")).status).toBe(403);
  expect((await as(node.admin)("GET /v1/topics")).status).toBe(404);
}, 60_000);
