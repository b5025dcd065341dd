// Login, the access pages, and the other pages for a reader with few rights.

import { expect, test } from "bun:test";
import { startProvider } from "../../security/provider.ts";
import { startSecureNode } from "../../security/secure-node.ts";
import { startShop } from "../../security/shop.ts";
import { phone, visit, type Visit } from "./visit.ts";

const read = "GET /v1/topics/orders/records";

async function logIn(reader: Visit, key: string): Promise<void> {
  await reader.enter({ "API key": key });
  await reader.click("Log in");
}

/** Opens a form, fills it and sends it. */
async function act(
  reader: Visit,
  [link, button]: readonly string[],
  fields: Record<string, string>,
): Promise<void> {
  await reader.click(link);
  await reader.page.locator("dialog[open]").waitFor();
  await reader.enter(fields);
  if (link === "New ACL") await reader.isAccessible("access-new-acl");
  await reader.click(button);
  await reader.sees(".effect", []);
}

test("access: an administrator logs in, gives a colleague a key and a right, and takes them back", async () => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/keys");
  await logIn(admin, "rv_wrong");
  await admin.sees(".problem", "unknown, wrong");
  await logIn(admin, shop.admin);
  await act(admin, ["New key", "Create key"], {
    User: "billing",
    Description: "Invoices",
    Expires: "In 30 days",
  });
  await admin.sees(".secret", "rv_");
  await admin.isAccessible("access-secret");
  const key = await admin.copied("Copy");
  await admin.click("Done");
  await admin.isAccessible("access-keys");
  expect(
    await admin.page.evaluate(
      () => document.cookie + JSON.stringify([localStorage, sessionStorage]),
    ),
  ).toBe("[{},{}]");
  expect(await shop.status(key, read)).toBe(403);
  await admin.click("ACLs");
  await act(admin, ["New ACL", "Add ACL"], { User: "billing", Pattern: "prefixed", Name: "ord" });
  await admin.sees("tbody", "billing");
  await admin.isAccessible("access-acls");
  expect(await shop.status(key, read)).toBe(200);
  await admin.page.goto("access/acls?find=billing");
  await act(admin, ["Remove", "Remove ACL"], { "Type billing to confirm": "billing" });
  expect(await shop.status(key, read)).toBe(403);
  await admin.page.goto("access/keys?find=billing");
  await act(admin, ["Revoke", "Revoke key"], { "Type billing to confirm": "billing" });
  expect(await shop.status(key, read)).toBe(401);
  await admin.click("Audit log");
  await admin.sees("tbody", /api_key.revoke.*denied read topic\/orders/);
  await admin.isAccessible("access-audit");
  await admin.click("Changes");
  await admin.sees("tbody", /^(?!.*denied).*api_key.revoke/);
  await admin.click("Denied");
  await admin.sees("tbody", /^(?!.*api_key.revoke).*denied/);
  await admin.click("You");
  await admin.click("Log out");
  await admin.sees("h1", "Log in");
});

test("access: signing keys, users and quotas", async () => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/signing-keys");
  await logIn(admin, shop.admin);
  await act(admin, ["Add key", "Add key"], { Issuer: "till", "Public key": shop.publicKey });
  await admin.sees("td.name", ["shop", "till"]);
  await act(admin, ["Revoke subject", "Revoke tokens"], { Subject: "ann " });
  expect(await shop.status(await shop.tokenOf("ann"), read)).toBe(401);
  await admin.isAccessible("access-signing-keys");
  await admin.click("Users");
  await act(admin, ["New user", "Create user"], { User: "flink" });
  await admin.click("Done");
  await admin.sees("tbody", /flink.*SCRAM/);
  await act(admin, ["Remove", "Remove user"], { "Type flink to confirm": "flink" });
  await admin.sees(".empty", "none yet");
  await admin.click("Quotas");
  await act(admin, ["New quota", "Set quota"], {
    User: "shop",
    "Client id": "*",
    "Read, bytes/s": "1000000",
  });
  await admin.sees("tbody", /each client id of user shop.*read 1.0 MB\/s/);
  await admin.isAccessible("access-quotas");
  await act(admin, ["Change", "Set quota"], { "Read, bytes/s": "" });
  await admin.sees(".empty", "none yet");
});

test("access: a reader comes by OIDC, is offered only what is allowed, and is out when revoked", async () => {
  await using shop = await startShop();
  using provider = await startProvider(shop.url, "ann");
  await shop.ask(shop.admin, "POST /v1/oidc-providers", {
    name: "corp",
    issuer: provider.issuer,
    clientId: "public",
  });
  await shop.order("c-1", "c-2");
  await using ann = await visit(shop, "topics");
  ann.alsoAsks = provider.issuer;
  await ann.sees("h1", "Log in");
  await ann.isAccessible("access-login");
  await ann.click("Continue with corp");
  await ann.sees(".empty", "no topic that you may see");
  const refused: string[] = [];
  ann.page.on("response", (answer) => void (answer.status() === 403 && refused.push(answer.url())));
  await shop.allow("ann@corp", "read", "topic", "orders");
  await ann.click("orders");
  await ann.sees(".window", "for c-2");
  await ann.sees(".tabs a", ["Records", "Partitions", "Groups"]);
  await ann.isAccessible("access-few-rights");
  await ann.click("Partitions");
  await ann.sees("tbody", "1");
  await ann.sees('a[href*="do="]', []);
  await ann.click("Groups");
  await ann.sees(".empty", "no group that you may see");
  await ann.click("Access");
  await ann.sees("tbody", 'topic "orders"');
  await ann.sees(".tabs a", ["You"]);
  await ann.isAccessible("access-you");
  expect(refused).toEqual([]);
  await shop.ask(shop.admin, "POST /v1/revocations", { issuer: "corp", subject: "ann" });
  await ann.sees("h1", "Log in");
  await ann.page.goto(`${shop.url}/console/login?refused=invalid_scope`);
  await ann.sees(".problem", "did not log you in: invalid_scope.");
  await ann.page.goto(`${shop.url}/console/login?refused=Call+555-0100`);
  await ann.sees(".problem", "did not log you in.");
});

test("access: a node that is exposed without credentials says so", async () => {
  await using node = await startSecureNode({
    auth: { mode: "off" },
    http: { host: "127.0.0.1", port: 0, loopback: false },
  });
  await using reader = await visit(node, "access");
  await reader.sees(".banner", "not secured");
  await reader.isAccessible("access-insecure");
});

test.each([
  ["literal", "ord*"],
  ["prefixed", "*"],
  ["literal", "orders "],
])("access: a denial of the %s name '%s' holds", async (Pattern, Name) => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/acls?do=add");
  await logIn(admin, shop.admin);
  await admin.enter({ User: "shop", Permission: "deny", Pattern, Name });
  await admin.click("Add ACL");
  await admin.sees(".notice", "added");
  const token = await shop.tokenOf("ann", { may: [{ do: "read", topic: "orders" }] });
  expect(await shop.status(token, read)).toBe(403);
});

test("access: no ACL is added for a name that no topic can match", async () => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/acls?do=add");
  await logIn(admin, shop.admin);
  const isOffered = () => admin.page.getByRole("button", { name: "Add ACL" }).isEnabled();
  for (const Name of ["*.pii", "orders, refunds", "shop.*.pii", "**"]) {
    await admin.enter({ User: "shop", Permission: "deny", Name });
    await admin.sees(".effect", `No topic can match "${Name}"`);
    expect(await isOffered()).toBe(false);
  }
  for (const fields of [
    { Resource: "topic", Name: ":.eu:*" },
    { Resource: "topic", Name: "shop/order.proto" },
    { Resource: "group", Name: "night shift" },
  ]) {
    await admin.enter(fields);
    await admin.sees(".effect", "is denied");
    expect(await isOffered()).toBe(true);
  }
});

test("access: no ACL is added for a group or a pattern of users", async () => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/acls?do=add");
  await logIn(admin, shop.admin);
  for (const [User, effect, isOffered] of [
    ["Group:ops", "no groups of users", false],
    ["User:Group:ops", "is denied", true],
    ["*@corp", "no patterns of users", false],
    ["ann, bob", "has one user", false],
    ["*", "is denied", true],
  ] as const) {
    await admin.enter({ User, Permission: "deny", Name: "orders" });
    await admin.sees(".effect", effect);
    expect(await admin.page.getByRole("button", { name: "Add ACL" }).isEnabled()).toBe(isOffered);
  }
  await admin.enter({ "From address": " 10.0.0.1 " });
  await admin.click("Add ACL");
  await admin.sees("tbody", "from 10.0.0.1");
});

test("access: a phone shows that a key has expired", async () => {
  await using shop = await startShop();
  await shop.send(shop.admin, "POST /v1/api-keys", { principal: "User:gone", ttlMs: 1 });
  await using admin = await visit(shop, "access/keys?find=gone");
  await admin.page.setViewportSize(phone);
  await logIn(admin, shop.admin);
  await admin.sees("tbody", "gone");
  expect(await admin.page.getByText("expired").isVisible()).toBe(true);
});

test("access: an ACL on a user names its principal, as the check of a token does", async () => {
  await using shop = await startShop();
  await using admin = await visit(shop, "access/acls?do=add");
  await logIn(admin, shop.admin);
  for (const [Name, text] of [
    ["ann", 'on user "User:ann"'],
    ["User:shop*", 'on users that begin with "User:shop"'],
    ["*", "on every user"],
  ]) {
    await admin.enter({ User: "bob", Resource: "user", Name });
    await admin.sees(".effect", text);
  }
});

test("access: what a reader may not see is not shown as well, or as absent", async () => {
  await using shop = await startShop();
  await shop.order("c-1");
  const offsets = [0, 1].map((partition) => ({ topic: "orders", partition, offset: 0 }));
  await shop.ask(shop.admin, "POST /v1/groups/billing/offsets", { offsets });
  await shop.allow("ops", "describe", "cluster", "kafka-cluster");
  await shop.allow("ops", "create", "cluster", "kafka-cluster");
  await shop.allow("ops", "describe", "group", "billing");
  await using ops = await visit(shop, "groups");
  await logIn(ops, await shop.keyOf("ops"));
  await ops.sees("tbody", /^billingno topic that you may see/);
  await ops.click("billing");
  await ops.sees(".empty", "no topic that you may see");
  await ops.sees(".flow", []);
  await ops.click("Cluster");
  await ops.sees(".facts", /you may see none of them$/);
  for (const section of ["Topics", "Schemas", "Push"]) {
    await ops.click(section);
    await ops.sees("h1", section);
    await ops.sees(".empty", "that you may see");
  }
});
