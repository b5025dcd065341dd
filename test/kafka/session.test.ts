// The states of a login, in virtual time.

import { expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { anonymous } from "../../src/authorize.ts";
import { granted } from "../../src/errors.ts";
import { Logins } from "../../src/kafka/sasl/logins.ts";
import { Session } from "../../src/kafka/sasl/session.ts";
import { limits } from "../../src/limits.ts";
import { AuditQueue } from "../../src/security/audit-queue.ts";
import { createToken, liveTokens, setTokenExpiry } from "../../src/security/delegation-tokens.ts";
import { Freshness } from "../../src/security/freshness.ts";
import * as scramUsers from "../../src/security/scram-users.ts";
import { alterUser, credentialsOfPassword, userAccount } from "../../src/security/scram-users.ts";
import { Security } from "../../src/security/security.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { bearerMessage } from "./sasl-client.ts";
import { apiNamed } from "./wire-client.ts";

/** Any text is a token of that user, for a minute. */
function open(sessionMsMax = Infinity) {
  const world = new VirtualWorld(1);
  const security = new Security({ world, auth: { mode: "on" } });
  security.checkToken = (name) => ({
    ...anonymous,
    principal: `User:${name}`,
    expiresAt: world.now() + 60_000,
  });
  const session = new Session(new Logins(security, sessionMsMax), {
    remoteAddress: "::1",
    secured: { subject: null },
  });
  const send = (message: string) => session.authenticate(Buffer.from(message));
  const logIn = (name: string) => {
    expect(session.handshake("OAUTHBEARER", "wrapped")).toBe(0);
    return send(bearerMessage(name));
  };
  return { world, security, session, send, logIn, ask: () => session.admit(apiNamed("Metadata")) };
}

test.each([
  [5_000, 5_000],
  [Infinity, 60_000],
])(
  "with a bound of %p ms a session lasts %d ms, and goes on after another login",
  async (max, lifetimeMs) => {
    const { world, session, logIn, ask } = open(max);
    expect(await logIn("ann")).toMatchObject({ lifetimeMs });
    await world.run(lifetimeMs - 1);
    ask();
    await world.run(2);
    expect(ask).toThrow("did not log in again");
    expect(session.isOver).toBe(false);
    await logIn("ann");
    ask();
  },
);

test("a long session is told as no longer than a client's timer holds, and lasts to its end", async () => {
  const { world, security, session, logIn } = open();
  const lifetimeMs = 90 * 86_400_000;
  const expiresAt = world.now() + lifetimeMs;
  security.checkToken = () => ({ ...anonymous, principal: "User:ann", expiresAt });
  expect(await logIn("ann")).toMatchObject({ lifetimeMs: 2 ** 31 - 1 });
  expect(session.leftMs).toBe(lifetimeMs);
});

test("the refusal of a stranger names certificates too, since an unfit one counts as none", () => {
  expect(open().ask).toThrow("--client-ca");
});

test("a connection keeps its principal and mechanism", async () => {
  const [other, changed] = [open(), open()];
  for (const one of [other, changed]) await one.logIn("ann");
  const [round] = await Promise.all([other.logIn("admin"), other.world.run(200)]);
  expect(round).toMatchObject({ code: "authentication_failed" });
  expect(other.ask).toThrow("not logged in");
  expect(changed.session.handshake("PLAIN", "wrapped")).toBe(34);
});

test("a connection logs in again at most ten times a second", async () => {
  const { world, logIn, ask } = open();
  await logIn("ann");
  await logIn("ann");
  void logIn("ann");
  await world.run(99);
  expect(ask).toThrow("not logged in");
  await world.run(2);
  ask();
});

test("a certificate's expiry ends its connection, its resumed sessions and its delegation tokens", async () => {
  const { world, security } = open();
  const secured = { subject: "CN=ann", expiresAt: world.now() + 1_000 };
  const connect = () =>
    new Session(new Logins(security, Infinity), { remoteAddress: "::1", secured });
  const session = connect();
  const wanted = { owner: "User:CN=ann", renewers: [], lifetimeMs: -1 };
  expect(await createToken(security, session.caller, wanted)).toMatchObject({
    token: { maxAt: secured.expiresAt },
  });
  expect(session.isOver).toBe(false);
  await world.run(1_001);
  expect(session.isOver).toBe(true);
  expect(() => session.admit(apiNamed("Metadata"))).toThrow("expired");
  expect(connect().isStranger).toBe(true);
});

test("one user's many requests for delegation tokens neither fill the thread pool nor hold up another's", async () => {
  const { world, security } = open();
  const random = spyOn(world, "randomBytes");
  const create = (owner: string) => {
    const caller = { ...anonymous, principal: owner, mechanism: "certificate" };
    return createToken(security, caller, { owner, renewers: [], lifetimeMs: -1 });
  };
  const flood = Array.from({ length: 10 }, () => create("User:eve"));
  expect(await create("User:ann")).toMatchObject({ ok: true });
  // Each PBKDF2 begins with a salt, and a token has two.
  expect(random.mock.calls.filter(([bytes]) => bytes === 17).length).toBeWithin(4, 7);
  for (const made of await Promise.all(flood)) expect(made.ok).toBe(true);
});

test("requests that come at once get no more delegation tokens than a user may have", async () => {
  const { security } = open();
  using _ = spyOn(scramUsers, "credentialsOfPassword").mockResolvedValue([]);
  const change = security.change.bind(security);
  security.change = (changes) => nextTurn(systemWorld).then(() => change(changes));
  const caller = { ...anonymous, principal: "User:eve", mechanism: "certificate" };
  const wanted = { owner: caller.principal, renewers: [], lifetimeMs: -1 };
  await Promise.all(Array.from({ length: 210 }, () => createToken(security, caller, wanted)));
  expect(liveTokens(security).length).toBe(200);
});

test("a stranger has a short time to log in", async () => {
  const { world, session } = open();
  expect(session.isOver).toBe(false);
  await world.run(limits.kafkaLoginMsMax + 1);
  expect(session.isOver).toBe(true);
});

test("a failure is told after 100 ms", async () => {
  const { world, session, send } = open();
  session.handshake("PLAIN", "wrapped");
  void send(`\0ann\0rv_wrong_${"0".repeat(64)}`);
  await world.run(99);
  expect(session.failure).toBeNull();
  await world.run(2);
  expect(session.failure?.code).toBe("authentication_failed");
});

test("of many passwords sent at once from one address, fifty are tried", async () => {
  const plain = new Logins(open().security, Infinity).mechanisms.find(
    ({ name }) => name === "PLAIN",
  )!;
  const steps = await Promise.all(
    Array.from({ length: 500 }, async () => await plain.begin(Buffer.from("\0ann\0guess"), "::1")),
  );
  expect(
    steps.filter((step) => "code" in step && step.code === "authentication_failed"),
  ).toHaveLength(50);
});

test("a node whose clock is off removes no delegation token for its age", async () => {
  const { world, security } = open();
  const caller = { ...anonymous, principal: "User:ann", mechanism: "certificate" };
  const wanted = { owner: caller.principal, renewers: [], lifetimeMs: 60_000 };
  await createToken(security, caller, wanted);
  const ahead = world.now() + 86_400_000;
  const clock = spyOn(world, "now").mockReturnValue(ahead);
  security.isClockOff = () => true;
  await createToken(security, caller, wanted);
  clock.mockRestore();
  expect(liveTokens(security)).toHaveLength(2);
});

test("a node that has not heard of a renewal does not remove the delegation token", async () => {
  const { world, security } = open();
  const caller = { ...anonymous, principal: "User:ann", mechanism: "certificate" };
  const wanted = { owner: caller.principal, renewers: [], lifetimeMs: -1 };
  await createToken(security, caller, wanted);
  const [token] = liveTokens(security);
  const old = new Map([[token.id, { ...token, expiresAt: world.now() }]]);
  const lag = spyOn(security, "rows").mockReturnValue(old);
  spyOn(security, "catchUp").mockImplementation(async () => {
    lag.mockRestore();
    return null;
  });
  await createToken(security, caller, wanted);
  lag.mockRestore();
  expect(liveTokens(security)).toHaveLength(2);
});

test("a login that began before the node caught up is not refused for good", async () => {
  const { world, security, session, send, logIn } = open();
  const heard = Promise.withResolvers<{ ok: boolean }>();
  const catchUp = () => heard.promise;
  security.freshness = new Freshness({ world, isFresh: false, catchUp, onWarning: () => null });
  expect(await logIn("ann")).toMatchObject({ ok: true });
  session.handshake("OAUTHBEARER", "wrapped");
  heard.resolve({ ok: true });
  await world.run(1);
  const [early] = await Promise.all([send("wrong").catch(String), world.run(200)]);
  expect(early).toContain("has not caught up");

  const late = open();
  late.security.freshness = security.freshness;
  late.session.handshake("OAUTHBEARER", "wrapped");
  const [round] = await Promise.all([late.send("wrong"), late.world.run(200)]);
  expect(round).toMatchObject({ code: "authentication_failed" });
});

test("while auth is observed, a password that was replaced gets no delegation token", async () => {
  const world = new VirtualWorld(1);
  const security = new Security({ world, auth: { mode: "observe" } });
  const set = async (password: string) => {
    const put = await credentialsOfPassword(password, world);
    await alterUser(security, anonymous, { name: "admin", put, remove: [] });
  };
  await set("stolen");
  const thief = { ...userAccount(security, "admin", "SCRAM-SHA-256")!.credential, host: "" };
  await set("new");
  const wanted = { owner: thief.principal, renewers: [], lifetimeMs: -1 };
  expect(await createToken(security, thief, wanted)).toMatchObject({
    code: "delegation_token_request_not_allowed",
  });
});

test("delegation tokens need no right, so their lines in the audit log are bounded", async () => {
  const world = new VirtualWorld(1);
  const sink = new AuditQueue({ world, source: "", append: async () => null });
  const security = new Security({ world, sink, auth: { mode: "on" } });
  const caller = { ...anonymous, principal: "User:eve", mechanism: "certificate" };
  const wanted = { owner: caller.principal, renewers: [], lifetimeMs: -1 };
  const { hmac } = granted(await createToken(security, caller, wanted));
  for (let i = 0; i < 150; i++) await setTokenExpiry(security, caller, { hmac, periodMs: 1_000 });
  for (let i = 0; i < 2; i++) await createToken(security, caller, wanted);
  await security.close();
  expect(sink.counts.written).toBe(102);
});
