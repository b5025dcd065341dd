// Tokens beyond one HTTP door: two processes with --secure, one of them on Deno, and the Kafka port.

import { expect, spyOn, test } from "bun:test";
import { generateKeyPairSync } from "node:crypto";
import { readFileSync } from "node:fs";
import { mintToken, type Right } from "../../edge/client/client.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { EventReader } from "../edge/events.ts";
import { startSaslNode } from "../kafka/sasl-client.ts";
import { onDeno, SecureMember } from "../tls/secure-cluster.ts";
import { startProvider } from "./provider.ts";
import { ownOrders } from "./shop.ts";

const { publicKey, privateKey } = generateKeyPairSync("ed25519", {
  publicKeyEncoding: { type: "spki", format: "pem" },
  privateKeyEncoding: { type: "pkcs8", format: "pem" },
});
const tokenOf = (audience: string, may: readonly Right[]) =>
  mintToken(privateKey, { issuer: "shop", audience, subject: "ann", may });

/** Where `status --watch` sends the node's local.key before it first prints. */
async function askedByWatch({ data }: SecureMember): Promise<ReadonlySet<string>> {
  using sent = spyOn(globalThis, "fetch");
  await runLine(`status --watch --data ${data}`, { writesMax: 0 });
  return new Set(sent.mock.calls.map(([url]) => new URL(url as string).origin));
}

test("what one node has issued the other takes, until the subject is revoked at the first", async () => {
  await using a = new SecureMember();
  await using b = new SecureMember();
  await a.start("--secure --peer PEER");
  await b.start("--peer PEER", {
    env: { RIVULET_INVITE: await a.cli("cluster invite") },
    command: onDeno,
  });
  expect(await askedByWatch(a)).toEqual(new Set([a.process.url]));
  await Bun.write(a.file("shop.pub"), publicKey);
  const audience = await b.cli(`keys add shop --public ${a.file("shop.pub")}`);
  await b.cli("acl add shop --allow read --topic orders");
  await b.cli("produce orders --key-separator :", { input: "bob:1\nann:2\n" });
  const token = await tokenOf(audience, ownOrders("ann"));
  const tls = { ca: await a.cli("cluster ca") };
  const post = (path: string, bearer: string, body?: string) =>
    fetch(a.process.url + path, {
      tls,
      method: "POST",
      body,
      headers: { authorization: `Bearer ${bearer}`, "content-type": "application/json" },
    });
  const cookieOf = async (bearer: string) =>
    (await post("/v1/session", bearer)).headers.get("set-cookie")!.split(";")[0];
  const readAt = async ({ process: { url } }: SecureMember, cookie: string) =>
    (await fetch(`${url}/v1/topics/orders/records`, { tls, headers: { cookie, origin: url } }))
      .status;

  const local = await cookieOf(readFileSync(a.file("local.key"), "utf8").trim());
  expect([await readAt(a, local), await readAt(b, local)]).toEqual([200, 401]);
  const cookie = await cookieOf(token);
  expect(await readAt(b, cookie)).toBe(200);
  const { path } = (await (await post("/v1/tickets", token, '{"topic":"orders"}')).json()) as {
    path: string;
  };
  const tail = new EventReader(await fetch(`${b.process.url}${path}&from=earliest`, { tls }));
  expect((await tail.record()).json["value"]).toBe("2");
  await b.cli("produce orders --key-separator :", { input: "bob:3\nann:4\n" });
  expect((await tail.record()).json["value"]).toBe("4");
  await a.cli("keys revoke shop --subject ann");
  expect(await tail.record().catch(String)).toContain("has ended");
  expect(await readAt(b, cookie)).toBe(401);
  expect(a.process.output() + b.process.output()).not.toContain("eyJ");
}, 180_000);

test("OAUTHBEARER takes tokens and a provider's JWTs; a row with a key opens nothing there", async () => {
  await using node = await startSaslNode();
  using provider = await startProvider(node.url);
  await node.send(node.admin, "POST /v1/oidc-providers", {
    name: "corp",
    issuer: provider.issuer,
    audience: "rivulet",
  });
  await node.send(node.admin, "POST /v1/keys", { name: "shop", publicKey });
  await node.send(node.admin, "POST /v1/topics", { name: "orders" });
  await node.allow("*", "all", "topic", "orders");
  const { audience } = node.security.tokens!;
  for (const [token, errorCode] of [
    [await provider.accessToken(), 0],
    [await tokenOf(audience, [{ do: "read", topic: "orders" }]), 0],
    [await tokenOf(audience, ownOrders("ann")), 29],
  ] as const) {
    await using client = await node.logIn(token);
    const topics = [
      { topic: "orders", partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] },
    ];
    expect(await client.ask({ name: "Fetch", version: 12, body: { topics } })).toMatchObject({
      responses: [{ partitions: [{ errorCode }] }],
    });
  }
});
