import { expect, test } from "bun:test";
import { existsSync, readFileSync, statSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { createServer } from "node:tls";
import { parseAddress } from "../../src/address.ts";
import { refusalOf, refuse } from "../../src/errors.ts";
import { lockFolder } from "../../src/journal/folder-lock.ts";
import { thisProgram } from "../../src/levels.ts";
import { newNodeKey } from "../../src/node-key.ts";
import { readIdentity } from "../../src/node/data-folder.ts";
import { readRefusal } from "../../src/node/refused-folder.ts";
import { parseInvitation } from "../../src/tls/invitation.ts";
import { issue, newKeyPair } from "../../src/tls/x509.ts";
import { askToJoin } from "../../src/transport/ask-to-join.ts";
import { systemWorld as world } from "../../src/world.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { ClusterProcesses, until } from "../node/cluster-processes.ts";
import { chainedTls, forgedTls, tlsOf } from "../transport/certificates.ts";
import { startNode } from "../transport/http2-nodes.ts";
import { onDeno, SecureMember } from "./secure-cluster.ts";

test("a refused key opens nothing, and a join cannot carry another command", async () => {
  await using a = new SecureMember();
  await using b = new SecureMember();
  await a.start("--secure --peer PEER");
  const invitation = await a.cli("cluster invite");
  await b.start("--peer PEER", { env: { RIVULET_INVITE: invitation } });
  await b.process.killHard();
  const read = (name: string) => readFileSync(b.file(name), "utf8");
  const { clusterId } = JSON.parse(read("identity.json")) as { clusterId: string };
  const [ca, key] = [read("tls/ca.pem"), newNodeKey()];
  const asker = { world, address: parseAddress(a.at.peer)!, tls: { ca, cert: "", key: "" }, key };
  const codeFor = async (request: object, own = parseInvitation(invitation)!.secret) => {
    const asked = askToJoin({ ...asker, invitations: { own }, request, timeoutMs: 60_000 });
    return ((await asked.catch(refusalOf)) as { code?: string }).code;
  };

  const { levels } = thisProgram;
  const row = { clusterId, version: "1", levels, key: key.publicKey, peer: { host: "h", port: 0 } };
  const moved = { ...row, nodeId: 2 };
  await until("the refusal", async () => (await codeFor({ moved })) === "invalid_request", 60_000);
  const certify = { publicKey: newKeyPair().publicKey, names: ["localhost"] };
  const certificate = await codeFor({ certify }, "");

  await codeFor({ ...row, requestId: "12345678", kind: "removeNode", nodeId: 2 });
  const { nodes } = JSON.parse(await a.cli("cluster status --json")) as { nodes: unknown[] };
  expect({ certificate, nodes: nodes.length }).toEqual({
    certificate: "peer_authentication_failed",
    nodes: 2,
  });
}, 180_000);

/** Starts the node, which node 1 is to dismiss. */
async function stops(node: SecureMember): Promise<void> {
  await node.start("--peer PEER", { until: "/livez" }).catch(() => undefined);
  await until("its refusal", async () => existsSync(node.file("refused.txt")), 60_000);
  expect(readFileSync(node.file("refused.txt"), "utf8")).toContain("(node 1 says so)");
}

test("--secure: a machine that was replaced stops when it returns, and so does one that was removed", async () => {
  await using a = new SecureMember();
  await using former = new SecureMember();
  await using successor = new SecureMember();
  await a.start("--secure --peer PEER");
  const env = { RIVULET_INVITE: await a.cli("cluster invite") };
  await former.start("--peer PEER", { env });
  await former.process.killHard();
  await until("its silence", async () => (await a.cli("cluster status --json")).includes('"down"'));
  await successor.start("--peer PEER --replace 2", { env });
  await successor.process.killHard();
  await stops(former);
  const removal = await runLine(`cluster remove 2 --force --data ${a.data}`);
  expect(removal).toMatchObject({ code: 0, err: expect.stringContaining("cluster invite") });
  await stops(successor);
}, 180_000);

test("--secure: a caller counts as a forgotten member only under the id in its certificate", async () => {
  await using a = new SecureMember();
  await a.start("--secure --peer PEER");
  const [ca, caKey] = ["pem", "key"].map((end) => readFileSync(a.file(`tls/ca.${end}`), "utf8"));
  const callAsNine = async (nodeId: number): Promise<void> => {
    const { publicKey, privateKey: key } = newKeyPair();
    const request = { nodeId, publicKey, names: ["127.0.0.1"] };
    const cert = await issue({ cert: ca, key: caKey }, request, world.now());
    const refused = Promise.withResolvers<unknown>();
    const { transport } = await startNode(9, {
      tls: { cert, key, ca },
      clusterId: readIdentity(a.data)!.clusterId!,
      onRefused: refused.resolve,
    });
    transport.setPeers([{ nodeId: 1, ...parseAddress(a.at.peer)! }]);
    await Promise.race([refused.promise, a.process.exited]);
    await transport.close();
  };
  // As a machine would that was node 2 until it was replaced.
  await callAsNine(2);
  expect(readRefusal(a.data)).toBeNull();
  await callAsNine(9);
  expect(readRefusal(a.data)?.message).toContain("Node 9 is a member of this cluster");
}, 180_000);

test("who sits at a dead member's address cannot stop a node by calling it replaced or removed", async () => {
  await using cluster = new ClusterProcesses();
  await cluster.add();
  const dead = await cluster.add();
  await dead.process.killHard();
  const [{ data, process: first }] = cluster.members;
  const members = { key: "other", nodeId: 1, replaced: true, removed: true };
  const lie = refuse("peer_authentication_failed", "You were replaced", { members });
  let asked = 0;
  const { transport } = await startNode(2, {
    clusterId: readIdentity(data)!.clusterId!,
    listen: parseAddress(dead.peer)!,
    key: newNodeKey(),
    admit: () => lie,
    onJoin: () => ((asked += 1), Promise.resolve(lie)),
  });
  await using _ = { [Symbol.asyncDispose]: () => transport.close() };
  const believes = () => first.output().includes("was removed from its cluster");
  await until("a second question", async () => asked > 1 || believes());
  expect(believes()).toBe(false);
  expect(readRefusal(data)).toBeNull();
}, 180_000);

test("Deno, which believes any certificate on a resumed session, refuses --client-ca", async () => {
  const child = Bun.spawn([...onDeno, "config", "--secure", "--client-ca", "a"], {
    stderr: "pipe",
  });
  expect(await new Response(child.stderr).text()).toContain("--client-ca needs Bun");
  expect(await child.exited).toBe(2);
}, 60_000);

test("on Deno a node says nothing to a peer whose certificate only names the authority", async () => {
  const peers = {
    real: tlsOf("cluster"),
    chained: chainedTls({ link: "authority" }),
    forged: forgedTls("cluster"),
  };
  const heard = new Set<string>();
  const targets: [number, string][] = [];
  using servers = new DisposableStack();
  for (const [name, { cert, key, ca }] of Object.entries(peers)) {
    const server = createServer({ cert, key, ALPNProtocols: ["h2", "http/1.1"] }, (socket) => {
      socket.on("error", () => undefined);
      socket.once("data", () => {
        heard.add(name);
        socket.destroy();
      });
    });
    await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
    servers.defer(() => void server.close());
    targets.push([(server.address() as AddressInfo).port, ca]);
  }
  const script = join(import.meta.dirname, "call-peers.ts");
  await Bun.spawn([...onDeno.slice(0, -1), script, JSON.stringify(targets)]).exited;
  expect([...heard]).toEqual(["real", "chained"]);
}, 120_000);

test("other users of the machine cannot read a new data folder", async () => {
  await using node = new SecureMember();
  const locked = lockFolder(node.file("new"));
  if ("lock" in locked) locked.lock.release();
  expect(statSync(node.file("new")).mode & 0o077).toBe(0);
});
