// An operator's first hour on the command line, and that no secret of it is kept or shown anywhere.

import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { aclUserFault } from "../../edge/contract/acl-user.ts";
import { createLog } from "../../src/node/logs.ts";
import { systemWorld } from "../../src/world.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { startSecureNode } from "./secure-node.ts";
import { startShop } from "./shop.ts";

const scratch = mkdtempSync(join(tmpdir(), "rivulet-security-"));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

test("local.key makes the first key; keys and ACLs are added, rotated and revoked", async () => {
  const dir = join(scratch, "first");
  await using node = await startSecureNode({ storage: { dir } });
  const run = (line: string, env = {}) =>
    runLine(line, { input: "one\n", env: { RIVULET_URL: node.url, RIVULET_DATA: dir, ...env } });
  expect(statSync(join(dir, "local.key")).mode & 0o777).toBe(0o600);
  expect((await run("topics list", { RIVULET_DATA: scratch })).err).toContain("RIVULET_TOKEN");
  const shop = { RIVULET_TOKEN: (await run("keys add shop --ttl 90d")).out.trim() };
  expect((await run("topics create shop.a", shop)).err).toContain("User:shop may not create");
  expect((await run("acl add shop --allow read,write,create --topic shop.*")).err).toBe(
    "Added 3 ACLs.",
  );
  for (const subject of [":.eu:orders", ":.eu:*", "shop/money.proto"])
    expect((await run(`acl add ann --allow describe --topic ${subject}`)).err).toBe("Added 1 ACL.");
  expect((await run("acl add Group:ops --deny read --topic t")).err).toContain(
    "no groups of users",
  );
  for (const name of ["*@corp", "User:*@corp", "dev-*@corp", "shop-*"])
    expect((await run(`acl add ${name} --deny read --topic t`)).err).toContain("no patterns");
  for (const name of ["user:ann", "ann,bob", "User:ann,User:bob", "User:CN=ann,User:CN=bob"])
    expect((await run(`acl add ${name} --deny read --topic t`)).err).toContain('"User:"');
  for (const name of ["User: ann", "ann ", " User:ann"])
    expect(aclUserFault(name)).toContain("There is a space");
  for (const name of ["User:user:ann", "User:Doe,Ann@corp", "CN=ann,O=shop"])
    expect((await run(`acl add ${name} --deny write --topic t`)).code).toBe(0);
  for (const name of ["*", "User:*", "User:Group:ops", "CN=*.example.com", "O=shop,CN=*", "a*b"])
    expect((await run(`acl add ${name} --deny write --topic t`)).code).toBe(0);
  for (const pattern of ["*.secret", "a,b", "orders/0", ":.eu:*.secret", ":.eu:"])
    expect((await run(`acl add shop --deny read --topic ${pattern}`)).err).toContain(
      "No topic can",
    );
  expect((await run("produce shop.a", shop)).code).toBe(0);
  expect((await run("topics describe shop.a", shop)).code).toBe(0);
  expect((await run("consume shop.a --from earliest --until-end", shop)).out).toContain("one");
  expect((await run("acl list shop")).out).toMatch(/User:shop +allow +read +topic +shop\.\* +\*/);
  expect((await run("acl remove shop --allow read --topic shop.a")).code).toBe(1);
  const removed = await run("acl remove shop --allow read --topic shop.* --topic shpo");
  expect(removed).toMatchObject({ code: 0, err: expect.stringContaining("1 of the 2 that") });
  expect((await run("consume shop.a", shop)).err).toContain("may not read");

  const file = join(scratch, "rivulet-token");
  const rotated = await run(`keys rotate ${shop.RIVULET_TOKEN}`);
  expect(rotated.err).toContain("subscriptions");
  writeFileSync(file, rotated.out);
  expect((await run("auth whoami", shop)).out).toStartWith("User:shop");
  expect((await run(`keys revoke ${shop.RIVULET_TOKEN}`)).code).toBe(0);
  expect((await run("auth whoami", shop)).code).toBe(1);
  expect((await run(`auth whoami --token-file ${file}`, shop)).out).toStartWith("User:shop");
  expect((await run("auth whoami", { CREDENTIALS_DIRECTORY: scratch })).out).toStartWith(
    "User:shop",
  );
  for (const name of ["local", "ANONYMOUS", "*", "ann@corp"])
    expect((await run(`keys add ${name}`)).code).toBe(1);

  await using other = await startSecureNode();
  expect((await run(`auth whoami --url ${other.url}`)).out).toStartWith("User:ANONYMOUS");
}, 60_000);

test("consume --until-end with a token for one key prints all of that key's records", async () => {
  await using shop = await startShop();
  for (const key of ["ann", "bob", "ann"]) await shop.order(...Array<string>(700).fill(key));
  const env = { RIVULET_URL: shop.url, RIVULET_TOKEN: await shop.tokenOf("ann") };
  const ran = await runLine("consume orders --until-end", { env });
  expect(ran).toEqual({ code: 0, err: "", out: "for ann\n".repeat(1_400) });
}, 60_000);

test("keys and the mode outlive a restart, local.key does not, and a weaker node does not start", async () => {
  const storage = { dir: join(scratch, "again") };
  const first = await startSecureNode({ storage });
  await first.stop();
  const off = { storage, auth: undefined };
  expect(await startSecureNode(off).catch(String)).toContain("runs with --auth on");
  await using second = await startSecureNode({ storage });
  expect((await second.send(first.security.localKey, "GET /metrics")).status).toBe(401);
  expect((await second.send(first.admin, "PUT /v1/auth", { mode: "off" })).status).toBe(200);
  expect((await second.send(null, "GET /metrics")).status).toBe(401);
  await second.stop();
  await using third = await startSecureNode(off);
  expect((await third.send(null, "GET /metrics")).status).toBe(200);
}, 60_000);

test("planted secrets are in no log, metric, refusal, list, audit event or file", async () => {
  const dir = join(scratch, "planted");
  const seen: string[] = [];
  const write = (line: string) => void seen.push(line);
  const log = createLog({ level: "debug", format: "json", world: systemWorld, write });
  await using node = await startSecureNode({ storage: { dir }, log });
  const { admin, security } = node;
  const [key, planted] = [await node.keyOf("shop"), "planted-planted-planted"];
  const answers = [
    await node.send(key, "GET /v1/topics/t"),
    await node.send(`${key}0`, "GET /v1/topics"),
    await node.send(planted, "GET /v1/topics"),
    await node.send(null, "GET /v1/topics", undefined, { authorization: planted }),
    await node.send(null, `GET /v1/topics/t/tail?ticket=${planted}`),
    await node.send(admin, `DELETE /v1/api-keys/${key}`),
    await node.send(admin, "POST /v1/users", { name: "ann", password: planted }),
    await node.send(admin, "GET /v1/api-keys"),
    await node.send(admin, "GET /v1/cluster"),
    await node.send(security.localKey, "GET /metrics"),
  ];
  for (const answer of answers) seen.push(JSON.stringify(answer.headers), await answer.text());
  const env = { RIVULET_TOKEN: admin, RIVULET_URL: node.url };
  for (const line of ["config", "keys list", "status", `keys list --token-file ${key}`])
    seen.push(JSON.stringify(await runLine(line, { env })));
  await node.stop();
  for (const file of readdirSync(dir, { recursive: true, withFileTypes: true }))
    if (file.isFile() && file.name !== "local.key")
      seen.push(readFileSync(join(file.parentPath, file.name), "latin1"));
  const holding = (text: string) =>
    seen.filter((one) => one.includes(text)).map((one) => one.slice(0, 300));
  expect(holding("rivulet.audit.authentication")).not.toEqual([]);
  for (const secret of [admin, key, security.localKey, planted])
    expect(holding(secret.slice(-20))).toEqual([]);
}, 60_000);
