// Keys, ACLs and the auth mode as facts of a cluster: in snapshots, at other nodes, and at one that is cut off.

import { expect, test } from "bun:test";
import { changesBetween } from "../../src/cluster/changes-between.ts";
import { decodeState, encodeState } from "../../src/cluster/cluster-snapshot.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import type { RowChange } from "../../src/cluster/security-state.ts";
import { facts, type AuthOptions } from "../../src/security/auth-mode.ts";
import { Freshness } from "../../src/security/freshness.ts";
import { untilThreeVoters } from "../node/cluster-processes.ts";
import { until } from "../world/real-time.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { startSecureNode } from "./secure-node.ts";

test("changes apply whole or not at all, within bounds, and a snapshot carries them", () => {
  const state = new ClusterState();
  const apply = (...changes: RowChange[]) => state.apply({ kind: "changeSecurity", changes }, 0);
  expect(apply(facts.put("b", "1"), facts.put("a", "2")).ok).toBe(true);
  expect(apply(facts.remove("a"), facts.replace("b", null, "3"))).toMatchObject({
    code: "duplicate_resource",
  });
  const many = Array.from({ length: 99 }, (_, i) => facts.put(String(i), ""));
  expect(apply(...many)).toMatchObject({ code: "policy_violation" });
  const copy = decodeState(encodeState(state));
  expect([copy.security.epoch, ...copy.security.rows(facts)].join()).toBe("1,a,2,b,1");
  expect(changesBetween(new ClusterState(), copy)).toEqual([{ kind: "security" }]);
});

test("a node is stale from its start and from the limit on, until a majority answers", async () => {
  const world = new VirtualWorld();
  const answer = { ok: false };
  const warned: boolean[] = [];
  const freshness = new Freshness({
    world,
    staleMsMax: 60_000,
    isFresh: false,
    catchUp: () => Promise.resolve(answer),
    onWarning: (warning) => void warned.push(warning !== null),
  });
  const staleAfter = async (ms: number, ok: boolean) => {
    answer.ok = ok;
    await world.run(ms);
    return freshness.isStale;
  };
  expect(await staleAfter(1, false)).toBe(true);
  expect(await staleAfter(100_000, true)).toBe(false);
  expect(await staleAfter(54_000, false)).toBe(false);
  expect(await staleAfter(7_000, false)).toBe(true);
  expect(await staleAfter(1_000, true)).toBe(false);
  expect(warned).toEqual([true, false, true, false]);
});

const address = async () => ({ host: "127.0.0.1", port: await sparePort(), loopback: true });

async function startMember(auth: AuthOptions, ...join: string[]) {
  const none = { advertisePeer: null, advertiseHttp: null, region: null, tls: null };
  const peer = { ...none, listen: await address(), join, secret: "s".repeat(32) };
  return await startSecureNode({ auth, peer, http: await address(), kafka: null });
}

test("three nodes: the mode and a revocation hold everywhere, or the answer says where not", async () => {
  await using one = await startMember({ mode: "observe" });
  await using two = await startMember({ mode: "observe" }, one.url);
  await using three = await startMember({ mode: "observe", staleMsMax: 2_000 }, one.url);
  await untilThreeVoters(one.url);
  const { admin } = one;
  await one.send(admin, "PUT /v1/topics/t");
  await one.send(admin, "PUT /v1/auth", { mode: "on" });
  const metricsAt = async (node: typeof one, key: string | null) =>
    (await node.send(key, "GET /metrics")).status;
  await until(async () => (await metricsAt(two, null)) === 401, "auth at another node");
  expect(await metricsAt(two, one.security.localKey)).toBe(401);

  const revoke = async (key: string) =>
    await (await one.send(admin, `DELETE /v1/api-keys/${key.split("_")[1]}`)).json();
  const tail = await two.send(two.admin, "GET /v1/topics/t/tail");
  await revoke(two.admin);
  expect(await tail.text()).toMatch(/event: problem\n.*was revoked/);

  await until(async () => {
    const changed = await one.security.change([facts.put("auth", "on")]);
    return changed.ok && changed.unheard.length === 0;
  }, "a change that all confirm");
  await two.stop();
  expect(await revoke(three.admin)).toMatchObject({ unheard: expect.arrayContaining([2]) });

  await until(async () => (await metricsAt(three, admin)) === 200, "a node with a majority");
  await one.stop();
  await until(async () => (await metricsAt(three, admin)) === 503, "a stale node to refuse");
  const ready = await three.send(three.security.localKey, "GET /readyz");
  expect(await ready.text()).toContain("has not heard the controller");
}, 120_000);

test("the end of auth is audited, also at a node that has it only from its cluster", async () => {
  await using one = await startMember({ mode: "off" });
  await one.security.change([facts.put("auth", "on")]);
  await one.send(one.security.localKey, "PUT /v1/auth", { mode: "off" });
  const audited = async () =>
    await (await one.send(null, "GET /v1/topics/__audit_log/records")).text();
  await until(async () => (await audited()).includes("auth.mode"), "the event");
}, 30_000);

test("a node confirms a change only after a later entry, which takes its commit index to the disk", async () => {
  await using one = await startMember({ mode: "on" });
  await using two = await startMember({ mode: "on" }, one.url);
  const seen: unknown[] = [];
  two.security.onChange(() => void seen.push(two.security.rows(facts).get("try")));
  let tries = 0;
  await until(async () => {
    const changed = await one.security.change([facts.put("try", String(++tries))]);
    return changed.ok && changed.unheard.length === 0;
  }, "a change that both confirm");
  expect(seen.slice(-2)).toEqual([String(tries), String(tries)]);
}, 120_000);
