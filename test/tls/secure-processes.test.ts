import { expect, test } from "bun:test";
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { connect } from "../../edge/client/client.ts";
import { parseAddress } from "../../src/address.ts";
import { openNodeKey } from "../../src/node/key-file.ts";
import { silentLog } from "../../src/node/logs.ts";
import { app, string } from "../../src/streams/index.ts";
import { parseInvitation } from "../../src/tls/invitation.ts";
import { askToJoin } from "../../src/transport/ask-to-join.ts";
import { systemWorld } from "../../src/world.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { until } from "../node/cluster-processes.ts";
import { tlsOf } from "../transport/certificates.ts";
import { codeOf, startNode } from "../transport/http2-nodes.ts";
import { onDeno, SecureMember } from "./secure-cluster.ts";

const read = (node: SecureMember, name: string) => readFileSync(node.file(name), "utf8");
const hasCaKey = (node: SecureMember) => existsSync(node.file("tls/ca.key"));
const patiently = (what: string, look: () => Promise<boolean>) => until(what, look, 60_000);

async function statusAt(node: SecureMember) {
  type Log = { joint: boolean; members: { voter: boolean; inSync: boolean }[] };
  const text = await node.cli("cluster status --json");
  return JSON.parse(text) as {
    clusterId: string;
    nodes: { state: string }[];
    controller: Log;
    partitionList: Log[];
  };
}

/** Until a move has ended, its log may need the only voter that it had. */
const untilWhole = (node: SecureMember) =>
  patiently("three voters in sync", async () => {
    const { nodes, controller, partitionList } = await statusAt(node);
    const counts = [controller, ...partitionList].map(
      ({ members }) => members.filter(({ voter, inSync }) => voter && inSync).length,
    );
    const { moving } = JSON.parse(await node.cli("cluster rebalance --json")) as { moving: number };
    if (moving > 0 || controller.joint) return false;
    return nodes.every(({ state }) => state === "up") && counts.every((count) => count === 3);
  });

/** What a Streams app says first, with these variables: "started", or why it does not trust the node. */
async function firstWordOfApp(stateFolder: string, env: Record<string, string>): Promise<unknown> {
  const copy = app("copy");
  copy.stream("t", { value: string() }).to("u");
  const stop = new AbortController();
  const before = process.env;
  process.env = { ...before, ...env };
  try {
    await copy.run({
      stateFolder,
      signal: stop.signal,
      report: () => stop.abort("started"),
      log: (_, message) => /trust|certificate/.test(message) && stop.abort(message),
    });
    return stop.signal.reason;
  } finally {
    process.env = before;
  }
}

test("--secure: the owner and a colleague get in, a stranger does not, and a restart keeps it so", async () => {
  await using node = new SecureMember();
  await node.start("--secure");
  const { url } = node.process;
  expect(node.process.output()).not.toContain("rv_");
  for (const name of ["node.key", "tls/ca.key", "tls/node.pem"])
    expect(statSync(node.file(name)).mode & 0o777).toBe(0o600);
  const { key } = JSON.parse(await node.cli("keys add admin --json")) as { key: string };
  const [fingerprint] = /sha256:\w+/.exec(node.process.output())!;
  const colleague = (line: string, ca: string) =>
    runLine(line, { env: { RIVULET_URL: url, RIVULET_CA: ca, RIVULET_TOKEN: key }, input: "a\n" });
  expect((await colleague("produce t", fingerprint)).code).toBe(0);
  expect((await colleague("topics list", "")).err).toContain("--ca");
  expect((await colleague("topics list", `sha256:${"0".repeat(64)}`)).err).toContain(
    "Cannot trust",
  );
  expect((await colleague("consume t", "")).err).toContain("--ca");
  expect((await colleague("topics list", node.file("local.key"))).err).toContain("no certificate");
  expect(await connect(url).consume("t").open().catch(String)).toContain("certificate");
  const { out: ca } = await colleague("cluster ca", fingerprint);
  const exported = { RIVULET_URL: url, RIVULET_CA: fingerprint, RIVULET_TOKEN: key };
  expect(await firstWordOfApp(node.file("app"), exported)).toBe("started");
  const another = { ...exported, RIVULET_CA: "sha256:00" };
  expect(await firstWordOfApp(node.file("app"), another)).toContain("Cannot trust");

  expect(await node.cli("status")).not.toContain("ca.key");
  await node.process.killHard();
  expect((await runLine(`start --insecure --data ${node.data}`)).code).toBe(2);
  rmSync(node.file("tls/ca.key"));
  await node.start("");
  expect(await node.cli("status")).toContain("has no tls/ca.key");
  expect((await colleague("consume t --until-end", fingerprint)).out).toBe("a\n");
  expect((await fetch(`${url}/v1/topics`, { tls: { ca } })).status).toBe(401);
  const headers = { authorization: `Bearer ${key}` };
  const metrics = await (await fetch(`${url}/metrics`, { tls: { ca }, headers })).text();
  const [, seconds] = /^rivulet_tls_certificate_expires_seconds (\d+)/m.exec(metrics)!;
  expect(Math.round(Number(seconds) / 86_400)).toBe(90);
}, 120_000);

test("a start names a ca.pem that is damaged and can still be parsed", async () => {
  await using node = new SecureMember();
  await node.start("--secure");
  await node.process.killHard();
  const { raw } = new X509Certificate(read(node, "tls/ca.pem"));
  raw[raw.length - 1] ^= 1;
  writeFileSync(node.file("tls/ca.pem"), new X509Certificate(raw).toString());
  expect(await node.start("--secure").catch(String)).toContain("ca.pem is damaged");
}, 60_000);

test("own certificate files are read again at SIGHUP; a pair that does not fit is passed over", async () => {
  await using node = new SecureMember();
  const put = (part: "cert" | "key", authority: string) =>
    writeFileSync(node.file(part), tlsOf(authority)[part]);
  put("cert", "old");
  put("key", "old");
  await node.start(`--secure --tls-cert ${node.file("cert")} --tls-key ${node.file("key")}`);
  const isOf = async (authority: string) =>
    (await fetch(`${node.process.url}/livez`, { tls: { ca: tlsOf(authority).ca } })).ok;
  put("cert", "new");
  process.kill(node.process.pid, "SIGHUP");
  await patiently("the warning", async () => node.process.output().includes("does not belong"));
  expect(await isOf("old")).toBe(true);
  put("key", "new");
  await patiently("the new certificate, without a signal", () => isOf("new"));
}, 120_000);

test("three nodes by invitation outlive a kill, a lost key and a lost disk; a removed one gets nowhere", async () => {
  await using a = new SecureMember();
  await using b = new SecureMember();
  await using c = new SecureMember();
  await a.start("--secure --peer PEER");
  const invitation = await a.cli("cluster invite");
  const env = { RIVULET_INVITE: invitation };
  await b.start("--peer PEER", { env, command: onDeno });
  expect(hasCaKey(b)).toBe(false);
  await c.start("--peer PEER", { env });
  await c.cli("produce t", { input: "1\n" });
  await untilWhole(b);
  await patiently("the authority's key on each voter", async () => [b, c].every(hasCaKey));
  // Who has applied a later change of the metadata knows that its joint configuration has ended.
  await b.cli("keys add later");

  await a.process.killHard();
  await b.cli("produce t", { input: "2\n" });
  rmSync(a.data, { recursive: true });
  const stopped = () => a.process.exited.then(() => a.process.output());
  const told = await a.start("--peer PEER --secure").then(stopped, String);
  expect(told).toContain("start it with an invitation of another node");
  rmSync(a.file("refused.txt"));
  expect(await a.start("--peer PEER", { env }).catch(String)).toContain("without the invitation");
  rmSync(a.data, { recursive: true });
  await a.start("--peer PEER", { env: { RIVULET_INVITE: await b.cli("cluster invite") } });
  await untilWhole(a);
  await c.process.killHard();
  rmSync(c.file("node.key"));
  const last = await a.cli("cluster invite");
  await c.start("--peer PEER", { env: { RIVULET_INVITE: last } });
  await untilWhole(c);
  expect(await a.cli("consume t --until-end")).toBe("1\n2");

  await c.process.killHard();
  await patiently("the removal", async () => (await a.cli("cluster remove 3 --force")) === "");
  await patiently("one voter with the key", async () => [a, b].filter(hasCaKey).length === 1);
  const voter = hasCaKey(a) ? a : b;
  const { clusterId } = await statusAt(voter);
  const [cert, key] = read(c, "tls/node.pem").split(/(?=-----BEGIN PRIVATE)/);
  const kept = {
    tls: { cert, key, ca: read(c, "tls/ca.pem") },
    key: openNodeKey(c.data, silentLog),
  };
  const address = parseAddress(voter.at.peer)!;
  const [voterId, otherId] = voter === a ? [1, 2] : [2, 1];
  const lies = [
    [3, ""],
    [otherId, ""],
    [9, ""],
    [otherId, "+1"],
  ] as const;
  for (const [nodeId, recovery] of lies) {
    const refused = Promise.withResolvers<number>();
    const { transport } = await startNode(nodeId, {
      ...kept,
      clusterId: clusterId + recovery,
      onRefused: refused.resolve,
    });
    transport.setPeers([{ nodeId: voterId, ...address }]);
    await refused.promise;
    await transport.close();
  }
  const { secret } = parseInvitation(last)!;
  const joining = {
    requestId: "12345678",
    version: "1",
    peer: { host: "h", port: 1 },
    clusterId: null,
  };
  for (const request of [joining, { certify: {} }]) {
    const asked = askToJoin({
      world: systemWorld,
      address,
      ...kept,
      invitations: { own: secret },
      request,
    });
    const code = await asked.then(
      (answer) => (answer as { code: string }).code,
      () => codeOf(asked),
    );
    expect(code).toBe("peer_authentication_failed");
  }
  expect((await statusAt(voter)).nodes.filter(({ state }) => state === "up")).toHaveLength(2);

  const written = [a, b, c].flatMap((node) => [
    node.process.output(),
    ...readdirSync(c.file("journal"), { withFileTypes: true })
      .filter((entry) => node === c && entry.isFile())
      .map(({ name }) => read(c, `journal/${name}`)),
  ]);
  for (const planted of [secret, read(voter, "tls/ca.key").split("\n")[2]])
    expect(written.some((text) => text.includes(planted))).toBe(false);
}, 300_000);
