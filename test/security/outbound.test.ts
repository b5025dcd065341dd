// Every request here leads to loopback, also if the guard lets it through. Other addresses meet the pure guard alone.

import { afterAll, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { guardOf, Outbound, type OutboundError, type OutboundOptions } from "../../src/outbound.ts";
import { issue, newAuthority, newKeyPair } from "../../src/tls/x509.ts";
import { systemWorld } from "../../src/world.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const authority = await newAuthority(Date.now());
const { publicKey, privateKey } = newKeyPair();
const cert = await issue(
  authority,
  { nodeId: 1, publicKey, names: ["hook.localhost"] },
  Date.now(),
);

function answer({ url, headers }: Request): Response {
  if (url.endsWith("/moved")) return Response.redirect("/");
  return new Response(
    url.endsWith("/large") ? new Uint8Array(33 * 1_048_576) : headers.get("host"),
  );
}
const plain = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: answer });
const secure = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch: answer,
  tls: { cert, key: privateKey },
});
afterAll(() => Promise.all([plain.stop(true), secure.stop(true)]));

/** The answer, or why there is none. */
async function get(url: string, options: Partial<OutboundOptions> = {}): Promise<string> {
  const signal = new AbortController().signal;
  const outbound = new Outbound({
    world: systemWorld,
    allowPrivate: [],
    signal,
    timeoutMs: 20_000,
    ...options,
  });
  return await outbound
    .send(new URL(url), { method: "GET" })
    .then(
      ({ status, text }) => `${status} ${text}`,
      ({ reason }: OutboundError) => reason,
    )
    .finally(() => outbound.close());
}

const loopback = { resolve: async () => ["127.0.0.1"], allowPrivate: ["127.0.0.0/8"] };

const mayCall = (address: string, allowPrivate: string[] = []): boolean =>
  guardOf(allowPrivate)({ name: "hook.localhost", address });

test.each(
  `0.0.0.0 10.1.2.3 172.31.0.1 192.168.0.1 169.254.169.254 100.100.100.200 168.63.129.16 224.0.0.1 255.255.255.255
  :: ::127.0.0.1 0:0:0:0:0:ffff:a00:1 ::ffff:0:a00:1 64:ff9b::7f00:1 64:ff9b:1::1 2002:7f00:1:: 2001::1 fd00:ec2::254
  fe80::1 ff02::1`.split(/\s+/),
)("%s is not public", (address) => {
  expect(mayCall(address)).toBe(false);
});

test("public addresses pass, and a network without its length allows one address", () => {
  expect(["1.1.1.1", "2606:4700::1111"].map((address) => mayCall(address))).toEqual([true, true]);
  expect(mayCall("169.254.169.254", ["10.0.0.0/"])).toBe(false);
});

test("all of IPv6 holds no IPv4 address", () => {
  const addresses = ["fd00::1", "169.254.169.254", "::ffff:a00:1"];
  expect(addresses.filter((address) => mayCall(address, ["::/0"]))).toEqual(["fd00::1"]);
});

test.each(
  "127.0.0.1 127.1 2130706433 0x7f.0.0.1 0177.0.0.1 localhost [::1] [::ffff:127.0.0.1]".split(" "),
)("%s is refused", async (host) => {
  expect(await get(`http://${host}:${plain.port}/`)).toBe("forbidden");
});

test("what is allowed is a name, an address or a network, and nothing beside it", async () => {
  const url = `http://hook.localhost:${plain.port}/`;
  for (const allowed of ["Hook.localhost", "127.0.0.1", "127.0.0.0/8"])
    expect(await get(url, { ...loopback, allowPrivate: [allowed] })).toBe(
      `200 hook.localhost:${plain.port}`,
    );
  for (const allowed of ["localhost", "127.0.0.2", "10.0.0.0/8"])
    expect(await get(url, { ...loopback, allowPrivate: [allowed] })).toBe("forbidden");
  expect(await get("file:///etc/passwd", loopback)).toBe("forbidden");
});

test("a name is resolved once, and of its addresses only one that is allowed is called", async () => {
  const answers = [["127.0.0.2", "127.0.0.1"], ["127.0.0.2"]];
  const options = { resolve: async () => answers.shift()!, allowPrivate: ["127.0.0.1"] };
  expect(await get(`http://hook.localhost:${plain.port}/`, options)).toStartWith("200");
  expect(answers).toHaveLength(1);
});

test("a certificate must be of the name, and of a known authority", async () => {
  const trusting = { ...loopback, authority: authority.cert };
  expect(await get(`https://hook.localhost:${secure.port}/`, trusting)).toStartWith("200");
  expect(await get(`https://other.localhost:${secure.port}/`, trusting)).toBe("unreachable");
  expect(await get(`https://hook.localhost:${secure.port}/`, loopback)).toBe("unreachable");
});

test("no redirect is followed, and answer and time are bounded", async () => {
  expect(await get(`${plain.url}moved`, loopback)).toBe("302 ");
  expect(await get(`${plain.url}large`, loopback)).toBe("too_large");
  expect(
    await get("http://slow.localhost/", { resolve: () => new Promise(() => {}), timeoutMs: 10 }),
  ).toBe("timeout");
});

test("where a name's first address refuses, the next one is called", async () => {
  const options = { ...loopback, resolve: async () => ["127.0.0.2", "127.0.0.1"] };
  expect(await get(`http://hook.localhost:${plain.port}/`, options)).toStartWith("200");
});

test("a server that sends only interim answers is hung up on", async () => {
  const hints = "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(100);
  const socket = { data: (to: Bun.Socket) => void to.write(hints) };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket });
  expect(await get(`http://127.0.0.1:${server.port}/`, loopback)).toBe("unreachable");
});

const done = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";

/** Answers when a request begins, and then reads on or not. `closed`: the caller has hung up. */
async function hastyServer(then: "pause" | "resume", answer = done) {
  const sockets: Socket[] = [];
  const closed = Promise.withResolvers<unknown>();
  const server = createServer((socket) => {
    sockets.push(socket.on("error", () => undefined).on("close", closed.resolve));
    socket.on("data", (bytes: Buffer) => bytes.includes("HTTP/") && socket[then]().write(answer));
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  const url = new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  return { url, sockets, closed: closed.promise };
}

const lasting = { ...loopback, signal: new AbortController().signal, timeoutMs: 20_000 };

test("a body that is answered and not read is given up when its time is over", async () => {
  const { url, sockets, closed } = await hastyServer("pause");
  const outbound = new Outbound({ ...lasting, world: systemWorld, timeoutMs: 1_000 });
  const body = new Uint8Array(2 ** 24);
  // On a slow machine the time may be over before the answer.
  await outbound.send(url, { method: "POST", body }).catch(() => undefined);
  sockets[0].resume();
  await closed;
  expect(sockets[0].bytesRead).toBeLessThan(body.length);
}, 20_000);

test("a body that is answered before it is read goes out whole, and its connection serves again", async () => {
  const { url, sockets } = await hastyServer("resume");
  const outbound = new Outbound({ ...lasting, world: systemWorld });
  await outbound.send(url, { method: "POST", body: new Uint8Array(2 ** 24) });
  await outbound.send(url, { method: "GET" });
  expect(sockets.map(({ bytesRead }) => bytesRead > 2 ** 24)).toEqual([true]);
  outbound.close();
});

test("of too many idle connections, the one that was used longest ago is closed", async () => {
  const [a, b, c] = await Promise.all([1, 2, 3].map(() => hastyServer("resume")));
  const outbound = new Outbound({ ...lasting, world: systemWorld, idleMax: 2 });
  for (const { url } of [a, b, a, c, a]) await outbound.send(url, { method: "GET" });
  await b.closed;
  expect(a.sockets).toHaveLength(1);
  outbound.close();
}, 20_000);

test("a refusal does not wait for a body that is not read", async () => {
  const { url, sockets, closed } = await hastyServer("pause", done.replace("200", "413"));
  const outbound = new Outbound({ ...lasting, world: new VirtualWorld() });
  const body = new Uint8Array(2 ** 24);
  expect((await outbound.send(url, { method: "POST", body })).status).toBe(413);
  sockets[0].resume();
  await closed;
}, 20_000);

test.each([
  [3, "200 aaa"],
  [1_000, "too_large"],
])("an answer in %d chunks of a byte gives %s", async (count, outcome) => {
  const head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const { url } = await hastyServer("resume", `${head}${"1\r\na\r\n".repeat(count)}0\r\n\r\n`);
  expect(await get(url.href, { ...loopback, answerBytesMax: 2_000 })).toBe(outcome);
});
