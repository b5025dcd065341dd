// Each operation of the mount asks for its right, and for no other.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { operations } from "../../edge/server/compat/durable-streams/api.ts";
import { offsetText } from "../../src/durable-streams/names.ts";
import { Streams } from "../../src/durable-streams/streams.ts";
import { granted } from "../../src/errors.ts";
import { addAcls, removeAcls } from "../../src/security/acls.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclOf, startSecureNode } from "../security/secure-node.ts";
import { startShop } from "../security/shop.ts";
import { ask, forkOf, statusOf } from "./requests.ts";

setDefaultTimeout(60_000);

const as = (key: string) => ({ authorization: `Bearer ${key}` });

test("every operation refuses a stranger and a user without its right, and lets in one who has it", async () => {
  await using node = await startSecureNode();
  const nobody = await node.keyOf("nobody");
  for (const [at, [line, right]] of operations.entries()) {
    if (right === "public" || right === "token") continue;
    const asked = line.replace("{id}", "work").replace("{path}", "shop/orders");
    if (line.includes("{id}")) await node.allow(`u${at}`, right, "group", "work");
    if (line.includes("{path}")) await node.allow(`u${at}`, right, "topic", "shop.*");
    const callers = [{}, as(nobody), as(await node.keyOf(`u${at}`))];
    const [stranger, without, within] = await Promise.all(
      callers.map((one) => statusOf(node, asked, one)),
    );
    expect([line, stranger, without, [401, 403, 500].includes(within)]).toEqual([
      line,
      401,
      403,
      false,
    ]);
  }
});

test("neither a fork nor a subscription shows what its maker may not read; a wake's token is all that a worker needs", async () => {
  await using node = await startSecureNode();
  const [admin, eve] = [as(node.admin), as(await node.keyOf("eve"))];
  await node.allow("eve", "all", "topic", "eve.*");
  await node.allow("eve", "all", "group", "eve");
  await ask(node, "PUT secret", { ...admin, body: "hidden" });
  expect(await statusOf(node, "PUT eve/copy", { ...eve, ...forkOf("secret") })).toBe(403);

  const [path, pull] = ["__ds/subscriptions/eve", { type: "pull-wake", wake_stream: "eve/wakes" }];
  for (const more of [{ streams: ["secret"] }, { pattern: "**", wake_stream: "secret" }])
    expect(await statusOf(node, `PUT ${path}`, { ...eve, body: { ...pull, ...more } })).toBe(403);
  await ask(node, "PUT eve/wakes", { ...eve, body: [] });
  await ask(node, `PUT ${path}`, { ...eve, body: { ...pull, pattern: "**" } });
  await ask(node, "POST secret", { ...admin, body: "more" });
  await ask(node, "PUT eve/notes", { ...eve, body: "mine" });
  const claimed = await ask(node, `POST ${path}/claim`, { ...admin, body: { worker: "w" } });
  const { token, streams, ...wake } = (await claimed.json()) as {
    token: string;
    streams: object[];
  };
  expect(streams).toMatchObject([{ path: "eve/notes" }]);
  expect(await statusOf(node, `POST ${path}/release`, { ...admin, body: wake })).toBe(401);
  expect(await statusOf(node, `POST ${path}/release`, { ...as(token), body: wake })).toBe(204);
});

test("a subscription ends with its key, and is worked only by who may read its streams", async () => {
  await using node = await startSecureNode();
  const admin = as(node.admin);
  await node.allow("eve", "all", "topic", "eve.*");
  for (const user of ["eve", "bob"]) await node.allow(user, "read", "group", "eve");
  await node.allow("carl", "describe", "group", "eve");
  const key = granted(await addApiKey(node.security, theNode, { principal: "User:eve" }));
  const path = "__ds/subscriptions/eve";
  const body = { type: "pull-wake", wake_stream: "eve/wakes", pattern: "eve/*" };
  const claim = (who: object) =>
    statusOf(node, `POST ${path}/claim`, { ...who, body: { worker: "w" } });
  await ask(node, `PUT ${path}`, { ...as(key.key), body });
  await ask(node, "PUT eve/notes", { ...admin, body: "work" });
  const bob = as(await node.keyOf("bob"));
  expect(await claim(bob)).toBe(403);
  expect(await statusOf(node, `DELETE ${path}/streams/eve/notes`, bob)).toBe(403);

  await revokeApiKey(node.security, theNode, key.id);
  expect(await (await ask(node, `GET ${path}`, admin)).json()).toMatchObject({ streams: [] });
  expect(await statusOf(node, `PUT ${path}`, { ...as(await node.keyOf("eve")), body })).toBe(200);
  expect(await claim(admin)).toBe(200);

  await ask(node, `DELETE ${path}`, admin);
  const hook = { type: "webhook", pattern: "none", webhook: { url: "https://hooks.test/secret" } };
  await ask(node, `PUT ${path}`, { ...admin, body: hook });
  const shown = await ask(node, `GET ${path}`, as(await node.keyOf("carl")));
  expect(await shown.json()).toMatchObject({ webhook: { url: "https://hooks.test" } });
});

test("a wake's token ends with the subscription's key, and a new key does not bring it back", async () => {
  await using node = await startSecureNode();
  await node.allow("shop", "all", "topic", "*");
  await node.allow("shop", "read", "group", "work");
  const stolen = granted(await addApiKey(node.security, theNode, { principal: "User:shop" }));
  const [thief, owner] = [as(stolen.key), as(await node.keyOf("shop"))];
  const [path, body] = [
    "__ds/subscriptions/work",
    { type: "pull-wake", wake_stream: "wakes", pattern: "notes" },
  ];
  const claim = (who: object) => ask(node, `POST ${path}/claim`, { ...who, body: { worker: "w" } });
  await ask(node, `PUT ${path}`, { ...thief, body });
  await ask(node, "PUT notes", { ...owner, body: "work" });
  const { token, ...wake } = (await (await claim(thief)).json()) as { token: string };
  const renew = () => statusOf(node, `POST ${path}/ack`, { ...as(token), body: wake });
  // While its key stands, a change of keys disturbs no worker.
  for (const who of [owner, thief]) await ask(node, `PUT ${path}`, { ...who, body });
  expect(await renew()).toBe(200);

  await revokeApiKey(node.security, theNode, stolen.id);
  const revoked = await renew();
  await ask(node, `PUT ${path}`, { ...owner, body });
  expect([revoked, await renew(), (await claim(owner)).status]).toEqual([409, 409, 200]);
});

test("a stranger's body is not read, and nobody makes a subscription that holds up the others", async () => {
  await using node = await startSecureNode();
  const admin = as(node.admin);
  const path = "__ds/subscriptions/heavy";
  expect(await statusOf(node, `POST ${path}/ack`, { body: "no JSON" })).toBe(401);
  const streams = Array.from({ length: 100 }, (_, at) => String(at).padEnd(1_000, "\u4e00"));
  for (const more of [{ streams }, { pattern: "**/".repeat(80) }]) {
    const body = { type: "pull-wake", wake_stream: "wakes", ...more };
    expect(await statusOf(node, `PUT ${path}`, { ...admin, body })).toBe(400);
  }
  expect(await statusOf(node, `PUT ${"a/".repeat(400)}a`, admin)).toBe(400);
});

test("live reads end when their right does", async () => {
  await using node = await startSecureNode();
  const reader = as(await node.keyOf("reader"));
  await node.allow("reader", "read", "topic", "feed");
  await ask(node, "PUT feed", { ...as(node.admin), body: "old" });
  const poll = statusOf(node, "GET feed?offset=now&live=long-poll", reader);
  const events = await ask(node, "GET feed?offset=-1&live=sse", reader);
  await removeAcls(node.security, theNode, [aclOf("reader", "read", "topic", "feed")]);
  await ask(node, "POST feed", { ...as(node.admin), body: "new" });
  expect(await events.text()).not.toContain("new");
  expect(await poll).toBe(403);
});

test("a slow reader of a deleted fork gets nothing of a new stream at its source's path", async () => {
  await using node = await startSecureNode();
  const [admin, eve] = [as(node.admin), as(await node.keyOf("eve"))];
  await node.allow("eve", "read", "topic", "copy");
  await ask(node, "PUT source", { ...admin, body: "shared" });
  await ask(node, "PUT copy", { ...admin, ...forkOf("source") });
  using read = spyOn(Streams.prototype, "read");
  read.mockImplementationOnce(async function (this: Streams, ...asked) {
    for (const path of ["copy", "source"]) await ask(node, `DELETE ${path}`, admin);
    await ask(node, "PUT source", { ...admin, body: "hidden" });
    read.mockRestore();
    return await this.read(...asked);
  });
  expect(await (await ask(node, "GET copy", eve)).text()).toContain("STREAM_NOT_FOUND");
});

test("below level 3 the mount says why not, and makes no topic", async () => {
  await using node = await startSecureNode({ program: { levels: [2, 2] } });
  const refused = await ask(node, "PUT s", as(node.admin));
  expect(await refused.json()).toMatchObject({ error: { code: "UNSUPPORTED_VERSION" } });
});

test("a token's subject does not take over the subscription of another", async () => {
  await using shop = await startShop();
  const common = [
    { do: "read", group: "work" },
    { do: "write", topic: "wakes" },
  ];
  const ann = await shop.tokenOf("ann", { may: [...common, { do: "read", topic: "notes" }] });
  const bob = await shop.tokenOf("bob", { may: common });
  const path = "__ds/subscriptions/work";
  const body = { type: "pull-wake", wake_stream: "wakes", pattern: "notes" };
  await ask(shop, "PUT notes", { ...as(shop.admin), body: "work" });
  expect(await statusOf(shop, `PUT ${path}`, { ...as(ann), body })).toBe(201);
  expect(await statusOf(shop, `PUT ${path}`, { ...as(bob), body })).toBe(200);
  const shown = await ask(shop, `GET ${path}`, as(shop.admin));
  expect(await shown.json()).toMatchObject({ streams: [{ path: "notes" }] });
});

test("a subscription that was made without a credential is taken on once that is shut out", async () => {
  await using node = await startSecureNode();
  const admin = as(node.admin);
  const open = [aclOf("ANONYMOUS", "all", "topic", "*"), aclOf("ANONYMOUS", "all", "group", "*")];
  granted(await addAcls(node.security, theNode, open));
  const path = "__ds/subscriptions/work";
  const body = { type: "pull-wake", wake_stream: "wakes", pattern: "notes" };
  const put = async () => (await ask(node, `PUT ${path}`, { ...admin, body })).json();
  expect(await statusOf(node, `PUT ${path}`, { body })).toBe(201);
  await ask(node, "PUT notes", { body: "work" });
  await removeAcls(node.security, theNode, [open[0]]);
  expect(await put()).toMatchObject({ streams: [] });
  await removeAcls(node.security, theNode, [open[1]]);
  expect(await put()).toMatchObject({ streams: [{ path: "notes", acked_offset: offsetText(0) }] });
});
