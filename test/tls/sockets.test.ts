import { expect, test } from "bun:test";
import { connect as connectTcp, type Socket } from "node:net";
import { connect } from "node:tls";
import { behindProxies } from "../../edge/http/forwarded.ts";
import type { HttpAnswer, HttpRequest } from "../../edge/http/message.ts";
import { bind } from "../../src/sockets/listen.ts";
import { handshakeLimits } from "../../src/sockets/tls.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { chainedTls, tlsOf } from "../transport/certificates.ts";

/** A port that tells each caller its subject. Its clock stands still. */
async function port(clientCa = tlsOf("clients").ca) {
  const timers = new Set<() => void>();
  const setTimer = (_: number, fn: () => void) => {
    timers.add(fn);
    return { cancel: () => void timers.delete(fn) };
  };
  const clock = { ms: 0 };
  const tls = { ...tlsOf("server"), clientCa };
  const place = { hostname: "127.0.0.1", port: 0, allowHalfOpen: false, tls };
  const listen = await bind(place, { ...systemWorld, setTimer, monotonic: () => clock.ms });
  const sockets = listen({
    open: (wire) => ({
      data() {
        wire.write(String(wire.secured?.subject));
        wire.end();
      },
      drain: () => undefined,
    }),
    closed: () => undefined,
  });
  const at = { host: "127.0.0.1", port: sockets.port };
  const call = (options: object) => {
    const socket = connect({ ...at, ...options, ca: tls.ca }, () => socket.write("?"));
    return socket;
  };
  const ask = (options = {}) => heardOn(call(options));
  return { at, call, ask, timers, clock, [Symbol.dispose]: () => sockets.stop() };
}

function heardOn(socket: Socket): Promise<string> {
  let heard = "";
  socket.on("data", (part) => (heard += String(part))).on("error", () => undefined);
  return new Promise((resolve) => socket.on("close", () => resolve(heard)));
}

test("a port that is closed, or could not be bound, hears of no new certificate", async () => {
  let hearers = 0;
  const onChange = () => {
    hearers += 1;
    return () => void (hearers -= 1);
  };
  const tls = { ...tlsOf("server"), onChange };
  const place = { hostname: "127.0.0.1", port: 0, allowHalfOpen: false, tls };
  const sockets = (await bind(place))({ open: () => ({ data() {}, drain() {} }), closed() {} });
  const second = await bind({ ...place, port: sockets.port }).catch((fault: unknown) => fault);
  sockets.stop();
  expect([second, hearers]).toMatchObject([{ code: "EADDRINUSE" }, 0]);
});

test("only a certificate of the clients' authority gives a subject", async () => {
  using server = await port();
  for (const maxVersion of ["TLSv1.2", "TLSv1.3"]) {
    expect(await server.ask({ ...tlsOf("clients"), maxVersion })).toBe("CN=node");
    expect(await server.ask({ ...tlsOf("server"), maxVersion })).toBe("null");
    expect(await server.ask({ maxVersion })).toBe("null");
  }
  expect(server.timers.size).toBe(0);
}, 30_000);

test("the clients' authority may be an intermediate one without its root, but no mere node", async () => {
  for (const [link, subject] of [
    ["authority", "CN=node"],
    ["node", "null"],
  ] as const) {
    const { cert, key, linkCert } = chainedTls({ link });
    using server = await port(linkCert);
    expect(await server.ask({ cert, key })).toBe(subject);
    // The same names with other keys.
    expect(await server.ask(chainedTls({ link }))).toBe("null");
  }
}, 30_000);

test("a resumed session has the subject of its first connection, or none", async () => {
  using server = await port();
  for (const [authority, subject] of Object.entries({ clients: "CN=node", server: "null" })) {
    let session: Buffer | undefined;
    const reused: boolean[] = [];
    for (let i = 0; i < 2; i += 1) {
      const socket = server.call({ ...tlsOf(authority), maxVersion: "TLSv1.2", session });
      socket.once("secureConnect", () => {
        session = socket.getSession();
        reused.push(socket.isSessionReused());
      });
      expect(await heardOn(socket)).toBe(subject);
    }
    expect(reused).toEqual([false, true]);
  }
}, 30_000);

test("at the HTTP door a certificate is a principal, but not beside a key or for a foreign page", async () => {
  const { ca } = tlsOf("server");
  await using node = await startSecureNode({
    tls: { ...tlsOf("server"), clientCa: tlsOf("clients").ca },
  });
  const whoIs = async (authority: string, headers = {}) => {
    const response = await fetch(`${node.url}/v1/whoami`, {
      headers,
      tls: { ...tlsOf(authority), ca },
    });
    return ((await response.json()) as { principal: string }).principal;
  };
  expect(await whoIs("clients")).toBe("User:CN=node");
  expect(await whoIs("server")).toBe("User:ANONYMOUS");
  expect(await whoIs("clients", { authorization: `Bearer ${node.admin}` })).toBe("User:admin");
  expect(await whoIs("clients", { "sec-fetch-site": "cross-site" })).toBe("User:ANONYMOUS");
}, 30_000);

test("a handshake that stands still is ended", async () => {
  using server = await port();
  const closed = heardOn(connectTcp(server.at));
  await until("its timer", async () => server.timers.size === 1);
  for (const fire of server.timers) fire();
  expect(await closed).toBe("");
}, 30_000);

test("an address begins only so many handshakes a second", async () => {
  using server = await port();
  for (let i = 0; i < handshakeLimits.perSecondMax; i += 1)
    await heardOn(connectTcp(server.at).end("nonsense"));
  expect(await server.ask()).toBe("");
  server.clock.ms += 1_000;
  expect(await server.ask()).toBe("null");
}, 60_000);

for (const [address, headers, seen] of [
  ["9.9.9.9", { forwarded: "for=1.1.1.1;proto=https" }, "9.9.9.9 plain"],
  ["10.0.0.5", {}, "10.0.0.5 tls"],
  ["::ffff:10.0.0.5", { forwarded: 'for=6.6.6.6, For="[2001:db8::1]:80"' }, "2001:db8::1 tls"],
  ["10.0.0.5", { "x-forwarded-for": "6.6.6.6, 1.1.1.1, 10.0.0.6" }, "1.1.1.1 tls"],
  ["10.0.0.5", { "x-forwarded-for": "2001:db8::7" }, "2001:db8::7 tls in 2001:db8:0:0::/64"],
  ["10.0.0.5", { forwarded: "for=_hidden;proto=http" }, "unknown plain"],
  ["10.0.0.5", { "x-forwarded-proto": "HTTP, http" }, "10.0.0.5 plain"],
  ["10.0.0.5", { "x-forwarded-proto": "https, http" }, "10.0.0.5 tls"],
  ["10.0.0.5", { forwarded: "for=6.6.6.6", "x-forwarded-for": "1.1.1.1" }, "different callers"],
] as const)
  test(`behind a proxy, ${address} with ${JSON.stringify(headers)} is ${seen}`, () => {
    const answer = behindProxies(["10.0.0.0/24"], (request) => ({
      status: 200,
      headers: {},
      body: `${request.ip} ${request.secured ? "tls" : "plain"} in ${request.address}`,
    }));
    expect(
      (answer({ ip: address, headers } as unknown as HttpRequest) as HttpAnswer).body,
    ).toContain(seen);
  });
