// Whom the MySQL connectors take for the server at an IP address.

import { expect, test } from "bun:test";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { connect, createServer, type AddressInfo, type Server } from "node:net";
import { join } from "node:path";
import { createServer as createTlsServer } from "node:tls";
import { issue, newAuthority, newKeyPair } from "../../src/tls/x509.ts";
import { scratchFolder } from "./rest.ts";

const root = join(import.meta.dir, "../..");
const runtimes = {
  Bun: [process.execPath, "-e"],
  Deno: [join(root, "node_modules/.bin/deno"), "eval", "--no-lock"],
};

const greeting = `\n8.0\0\x01\0\0\0saltsalt\0\xff\xff\x21\x02\0\x08\0\x15${"\0".repeat(10)}saltsaltsalt\0mysql_native_password\0`;
const sslRequestBytes = 36;

const packet = (sequence: number, text: string) =>
  Buffer.concat([Buffer.of(text.length, 0, 0, sequence), Buffer.from(text, "latin1")]);

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  return (server.address() as AddressInfo).port;
}

/** The port of a server that refuses each login that it gets. */
async function serve(tls: { readonly key: string; readonly cert: string }): Promise<number> {
  const behind = await portOf(
    createTlsServer(tls, (socket) => {
      socket.on("error", () => {});
      socket.once("data", () => socket.write(packet(3, "\xff\x15\x04#28000got the login")));
    }),
  );
  return await portOf(
    createServer((socket) => {
      socket.on("error", () => {}).write(packet(0, greeting));
      socket.once("data", (bytes: Buffer) => {
        const secure = connect(behind, "127.0.0.1").on("error", () => {});
        secure.write(bytes.subarray(sslRequestBytes));
        socket.pipe(secure).pipe(socket);
      });
    }),
  );
}

test.each([
  ["Bun", "127.0.0.1", "got the login"],
  ["Bun", "localhost", "does not match"],
  ["Deno", "127.0.0.1", "got the login"],
  ["Deno", "localhost", "does not match"],
] as const)(
  "on %s, 127.0.0.1 with a certificate for %s: %s",
  async (runtime, name, told) => {
    using folder = scratchFolder();
    const [authority, { publicKey, privateKey }] = [await newAuthority(Date.now()), newKeyPair()];
    const cert = await issue(authority, { nodeId: 1, publicKey, names: [name] }, Date.now());
    const [port, ca] = [await serve({ key: privateKey, cert }), join(folder.path, "ca.pem")];
    writeFileSync(ca, authority.cert);
    const settings = {
      "topic.prefix": "t",
      mode: "bulk",
      query: "SELECT 1",
      "connection.url": `mysql://u@127.0.0.1:${port}/d?sslmode=verify-full`,
      "ssl.ca.location": ca,
      "database.hostname": "127.0.0.1",
      "database.port": `${port}`,
      "database.user": "u",
      "database.server.id": "5",
      "database.ssl.mode": "verify_identity",
      "database.ssl.ca": ca,
    };
    const program = `
    import { readSource } from "./src/connect/harness.ts";
    import { mysql } from "./src/connect/connectors/mysql/mysql.ts";
    import { sqlSource } from "./src/connect/connectors/sql/source.ts";
    import { verifyChainsOnDeno } from "./src/deno-chains.ts";
    verifyChainsOnDeno();
    for (const source of [mysql, sqlSource])
      console.log(await readSource(source, ${JSON.stringify(settings)}, { count: 1 }).catch(String));
    process.exit();`;
    const { stdout } = Bun.spawn([...runtimes[runtime], program], { cwd: root });
    const out = await new Response(stdout).text();
    expect(out.trim().split("\n")).toEqual([
      expect.stringContaining(told),
      expect.stringContaining(told),
    ]);
  },
  60_000,
);
