import { afterAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NodeState } from "../../src/cluster/node-registry.ts";
import { newNodeKey } from "../../src/node-key.ts";
import { AuthorityHandover } from "../../src/node/authority-handover.ts";
import { ClusterTls } from "../../src/node/cluster-tls.ts";
import { silentLog as log } from "../../src/node/logs.ts";
import { startNode } from "../../src/node/node.ts";
import { namesOf } from "../../src/cli/start-tls.ts";
import { readOptions } from "../../src/options/values.ts";
import { fingerprintOf, hasNames, validityOf } from "../../src/tls/certificate.ts";
import { invitationRefusal, invitationSecret } from "../../src/tls/invitation.ts";
import { fetchAuthority } from "../../src/tls/trust.ts";
import type { CallHandler, Calls } from "../../src/transport/calls.ts";
import { systemWorld, withWallClock, type World } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { tlsOf } from "../transport/certificates.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const folder = mkdtempSync(join(tmpdir(), "rivulet-certificates-"));
afterAll(() => rmSync(folder, { recursive: true, force: true }));
const dayMs = 86_400_000;

/** Its clock is set by hand, and fire() runs every timer that waits. */
function handWorld() {
  const timers = new Set<() => void>();
  const clock = { now: Date.UTC(2030, 0) };
  const world: World = {
    ...systemWorld,
    now: () => clock.now,
    setTimer(_, fn) {
      timers.add(fn);
      return { cancel: () => void timers.delete(fn) };
    },
  };
  /** Resolves when each has set its next one. */
  async function fire(): Promise<void> {
    const due = [...timers];
    timers.clear();
    for (const fn of due) fn();
    await until("the next timers", async () => timers.size === due.length);
  }
  return { world, clock, fire };
}

test("certificates are renewed after 60 days, also when the voter was away, and for a new name", async () => {
  const { world, clock, fire } = handWorld();
  const needs = { world, log, names: ["a.example", "10.0.0.1", "::1"] };
  const alone = { nodeId: 1, peers: () => [], ask: async () => null };
  const voter = new ClusterTls({ ...needs, dir: join(folder, "1"), ca: null });
  await voter.open(alone);
  const other = new ClusterTls({ ...needs, dir: join(folder, "2"), ca: voter.ca });
  let isAway = false;
  await other.open({
    nodeId: 2,
    peers: () => [{ nodeId: 1, host: "h", port: 1 }],
    ask: (_, { certify }) => (isAway ? Promise.reject(new Error("away")) : voter.certify(certify)),
  });
  const daysLeftAfter = async (days: number) => {
    clock.now += days * dayMs;
    await fire();
    return [voter, other].map(({ cert }) => (validityOf(cert).to - clock.now) / dayMs);
  };
  expect(await daysLeftAfter(59)).toEqual([31, 31]);
  isAway = true;
  expect(await daysLeftAfter(2)).toEqual([90, 29]);
  isAway = false;
  expect(await daysLeftAfter(40)).toEqual([50, 90]);
  expect(other.authorityKey).toBeNull();
  const renamed = new ClusterTls({
    world,
    log,
    names: ["b.example"],
    dir: join(folder, "1"),
    ca: voter.ca,
  });
  await renamed.open(alone);
  expect([voter, renamed].map(({ cert }) => hasNames(cert, ["b.example"]))).toEqual([false, true]);
}, 60_000);

test.each([-365, 100])(
  "what a clock has issued that was %d days off goes within seconds of its setting",
  async (days) => {
    const time = new VirtualWorld();
    let now = Date.UTC(2030, 0) + days * dayMs;
    const world = withWallClock(time, () => now);
    const dir = join(folder, `off${days}`);
    const tls = new ClusterTls({ world, log, names: ["a"], dir, ca: null });
    await tls.open({ nodeId: 1, peers: () => [], ask: async () => null });
    now -= days * dayMs;
    await new Promise<void>((resolve) => {
      tls.onChange(resolve);
      time.advance(5_000);
    });
    expect(validityOf(tls.cert).to - now).toBe(90 * dayMs);
  },
  30_000,
);

test("a node judges invitations by the agreed time, not by a clock that has fallen back", async () => {
  let lostMs = 0;
  const world = withWallClock(systemWorld, () => Date.now() - lostMs);
  const dir = join(folder, "behind");
  const clusterTls = new ClusterTls({ world, log, names: ["a"], dir, ca: null });
  const http = { host: "127.0.0.1", port: 0, loopback: true };
  const node = await startNode({ world, http, clusterTls, storage: { dir }, version: "0" });
  if ("heldBy" in node) throw new Error("The folder is held");
  await using _ = { [Symbol.asyncDispose]: () => node.stop({ graceMs: 0 }) };
  const key = newNodeKey();
  const nodes = new Map([[1, { key: key.publicKey } as NodeState]]);
  const state = { clusterId: "c", nodes, removedNodes: new Map<number, NodeState>() };
  const secret = invitationSecret(state, { nodeId: 1, key }, Date.now() - dayMs);
  lostMs = 2 * dayMs;
  expect(clusterTls.checkInvitation(state as never, secret)?.detail).toContain("has expired");
}, 60_000);

test("a lost ca.pem does not cost the authority's key", async () => {
  const needs = { ...handWorld(), log, names: ["a"], dir: join(folder, "lost"), ca: null };
  const alone = { nodeId: 1, peers: () => [], ask: async () => null };
  const first = new ClusterTls(needs);
  await first.open(alone);
  rmSync(join(needs.dir, "tls", "ca.pem"));
  const refusal = await new ClusterTls(needs).open(alone).catch(String);
  expect(readFileSync(join(needs.dir, "tls", "ca.key"), "utf8")).toBe(first.authorityKey!);
  expect(refusal).toContain("ca.pem is missing");
}, 60_000);

test("a key that the disk does not let go is kept for the next round", async () => {
  const dir = join(folder, "stuck");
  const tls = new ClusterTls({ ...handWorld(), log, names: ["a"], dir, ca: null });
  await tls.open({ nodeId: 1, peers: () => [], ask: async () => null });
  rmSync(join(dir, "tls", "ca.key"));
  mkdirSync(join(dir, "tls", "ca.key"));
  tls.dropAuthorityKey();
  expect(tls.authorityKey).not.toBeNull();
}, 60_000);

test("no authority is made while a member has no key, with which it would ask for its certificate", async () => {
  const tls = new ClusterTls({
    ...handWorld(),
    log,
    names: ["a"],
    dir: join(folder, "old"),
    ca: null,
  });
  const keyless = { nodeId: 2, host: "h", port: 1 };
  const peers = () => [keyless];
  const refusal = await tls.open({ nodeId: 1, peers, ask: async () => null }).catch(String);
  expect(refusal).toContain("node 2 has no key");
}, 60_000);

test("the authority's key is deleted only when a node that knows itself a voter has it", async () => {
  const { world, fire } = handWorld();
  const handlers = new Map<number, CallHandler>();
  const body = new Uint8Array(0);
  const nodes = [1, 2].map((nodeId) => {
    const state = { controllerVoters: [3 - nodeId] };
    const tls = {
      authorityKey: "key" as string | null,
      keepAuthorityKey: () => true,
      dropAuthorityKey: (): void => void (tls.authorityKey = null),
    };
    const { signal } = new AbortController();
    const calls: Calls = {
      serve: (_, handler) => void handlers.set(nodeId, handler),
      call: async ({ to, head }) => ({
        ...(await handlers.get(to)!({ from: nodeId, head, body, signal })),
        body,
      }),
    };
    return {
      state,
      tls,
      handover: new AuthorityHandover({ world, nodeId, calls, tls, state: () => state }),
    };
  });
  await fire();
  expect(nodes.map(({ tls }) => tls.authorityKey)).toEqual(["key", "key"]);
  nodes[1].state.controllerVoters = [2];
  await fire();
  expect(nodes.map(({ tls }) => tls.authorityKey)).toEqual([null, "key"]);
});

test("an invitation ends by time and by a removal, and cannot be changed", () => {
  const key = newNodeKey();
  const nodes = new Map([[1, { key: key.publicKey } as NodeState]]);
  const state = { clusterId: "c", nodes, removedNodes: new Map<number, NodeState>() };
  const secret = invitationSecret(state, { nodeId: 1, key }, 1_000);
  expect(invitationRefusal(state, secret, 999)).toBeNull();
  expect([
    invitationRefusal(state, secret, 1_000),
    invitationRefusal(state, secret.replace(".1000.", ".9000."), 0),
    invitationRefusal(state, "", 0),
    invitationRefusal(state, invitationSecret(state, { nodeId: 1, key: newNodeKey() }, 1_000), 0),
    invitationRefusal({ ...state, clusterId: "d" }, secret, 0),
    invitationRefusal({ ...state, removedNodes: nodes }, secret, 0),
  ]).not.toContain(null);
});

test("a second authority behind the one with the fingerprint is not trusted", async () => {
  const [real, forged] = [tlsOf("cluster"), tlsOf("other")];
  const server = createServer({ cert: forged.cert, key: forged.key }, (_, response) =>
    response.end(real.ca + forged.ca),
  );
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await fetchAuthority(origin, fingerprintOf(real.ca))).toBe(real.ca);
  server.close();
}, 30_000);

test("asking for the authority ends when a node accepts the connection and says nothing", async () => {
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const world = new VirtualWorld();
  const asked = fetchAuthority(`https://127.0.0.1:${server.port}`, "", world).catch(String);
  world.advance(10_000);
  expect(await asked).toContain("it is silent");
});

test("asking for the authority ends when a server switches protocols", async () => {
  const { cert, key } = tlsOf("other");
  const answer = "HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n";
  const socket = { data: (one: Bun.Socket) => void one.write(answer) };
  using server = Bun.listen({ hostname: "127.0.0.1", port: 0, tls: { cert, key }, socket });
  const asked = fetchAuthority(`https://127.0.0.1:${server.port}`, "").catch(String);
  expect(await asked).toContain("it switches protocols");
}, 20_000);

test("a certificate names the host of every port, and nothing that clients cannot parse", () => {
  const env = { RIVULET_HOST: "bücher.example,", RIVULET_REGISTRY: "r:1", RIVULET_S2: "s:2" };
  const read = readOptions(["hosts", "registry", "s2"], { env, flags: [], file: [] });
  expect(read.ok && namesOf(read.options).join(" ")).toBe(
    "xn--bcher-kva.example 127.0.0.1 r s localhost ::1",
  );
});

// confluent-kafka-python #1610
test("a certificate names a host that ends in a dot also without it", () => {
  const env = { RIVULET_KAFKA_ADVERTISE: "broker.svc.local.:9092" };
  const read = readOptions(["kafkaAdvertise"], { env, flags: [], file: [] });
  expect(read.ok && namesOf(read.options)).toEqual(
    expect.arrayContaining(["broker.svc.local.", "broker.svc.local"]),
  );
});
