// Whom node:tls on Deno takes for a server.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { chainFault } from "../../src/deno-chains.ts";
import { certificatesIn } from "../../src/certificate-chain.ts";
import { scratchFolder } from "../connect/rest.ts";
import { chainedTls, forgedTls, tlsOf } from "../transport/certificates.ts";

const deno = [join(import.meta.dir, "../../node_modules/.bin/deno"), "run", "-A", "--no-lock"];
const real = tlsOf("servers");
const bytesOf = (pem: string) => certificatesIn(pem).map(({ raw }) => raw);

test.each([
  ["command", "an option"],
  ["SQL function", "an option"],
  ["outbound", "an option"],
  ["outbound", "DENO_CERT"],
  ["driver", "an option"],
  ["plugin", "an option"],
  ["tracer", "NODE_EXTRA_CA_CERTS"],
])(
  "on Deno the %s says nothing to a server that only names the authority of %s",
  async (way, source) => {
    using folder = scratchFolder();
    const file = join(folder.path, "ca.pem");
    writeFileSync(file, real.ca);
    const [ca, env] = source === "an option" ? [real.ca, {}] : ["", { [source]: file }];
    const heard = new Set<string>();
    for (const [name, { cert, key }] of Object.entries({ real, forged: forgedTls("servers") })) {
      const server = createServer({ cert, key }, (socket) => {
        socket.on("error", () => {});
        socket.once("data", () => {
          heard.add(name);
          socket.end("HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n");
        });
      });
      await once(server.listen(0, "127.0.0.1"), "listening");
      const { port } = server.address() as AddressInfo;
      const command = [...deno, join(import.meta.dir, "call-servers.ts"), way, `${port}`, ca];
      await Bun.spawn(command, { env: { ...process.env, NODE_EXTRA_CA_CERTS: undefined, ...env } })
        .exited;
      server.close();
    }
    expect([...heard]).toEqual(["real"]);
  },
  120_000,
);

test("a Deno whose chains cannot be looked at calls no server, and says why", async () => {
  const tls = { cert: real.cert, key: real.key };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, tls, socket: { data() {} } });
  const program = join(import.meta.dir, "call-servers.ts");
  const { stdout } = Bun.spawn([...deno, program, "renamed", `${server.port}`, real.ca]);
  expect(await new Response(stdout).text()).toContain("use Deno 2.9");
}, 120_000);

test("a real certificate in another spelling is refused, for Deno would not ask for its key", () => {
  const [bytes] = bytesOf(real.cert);
  const changed = (at: number, cut: number, ...put: number[]) => {
    const other = Buffer.from([...bytes].toSpliced(at, cut, ...put));
    other.writeUInt16BE(other.length - 4, 2);
    return other;
  };
  const algorithmAt = bytes.lastIndexOf("300a06082a8648ce3d040302", -1, "hex");
  const others = [
    Buffer.of(...bytes, 0),
    Buffer.of(0x30, 0x83, 0, ...bytes.subarray(2)),
    changed(bytes.length, 0, 5, 0),
    changed(algorithmAt + 1, 0, 0x81),
    changed(algorithmAt + 13, 0, 0x81),
    changed(algorithmAt + 14, 1, 1),
  ];
  expect(chainFault([bytes], real.ca)).toBeNull();
  for (const other of others) expect(chainFault([other], real.ca)).toContain("strict DER");
});

test("a chain counts in any order, and a leaf that is trusted itself, but none that a leaf has signed", () => {
  const [good, bad] = [chainedTls({ link: "authority" }), chainedTls({ link: "node" })];
  const [leaf, link] = bytesOf(good.cert);
  expect(chainFault([leaf, leaf, ...bytesOf(good.ca), link], good.ca)).toBeNull();
  expect(chainFault(bytesOf(real.cert), real.cert)).toBeNull();
  expect(chainFault([leaf, link], bad.ca)).toContain("another authority");
  expect(chainFault(bytesOf(bad.cert), bad.ca)).toContain("another authority");
  expect(chainFault([], good.ca)).not.toBeNull();
});

test("an authority that has expired vouches for nobody", () => {
  const { cert, ca } = chainedTls({ link: "authority", rootDays: -0.5 });
  expect(chainFault(bytesOf(cert), ca)).not.toBeNull();
});

test("an authority that is only for clients vouches for no server", () => {
  const [good, bad] = [chainedTls({ link: "for both" }), chainedTls({ link: "for clients" })];
  expect(chainFault(bytesOf(good.cert), good.ca)).toBeNull();
  expect(chainFault(bytesOf(bad.cert), bad.ca)).toBe(
    "the certificate of CN=link is not for servers",
  );
});

test("a trusted authority for any purpose may be shown with the chain", () => {
  const { cert, linkCert } = chainedTls({ link: "for any" });
  expect(chainFault(bytesOf(cert), linkCert)).toBeNull();
});

test("rubbish at the end of a long chain is refused, for Deno would throw where nobody can catch", () => {
  const many = bytesOf(real.cert.repeat(16));
  expect(chainFault(many, real.ca)).toBeNull();
  expect(chainFault([...many, Buffer.of(0, 0, 0)], real.ca)).toContain("at most 16");
});
