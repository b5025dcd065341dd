import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { settleMs, upgradeOf } from "../../src/cluster/committed-level.ts";
import { LevelRise } from "../../src/cluster/level-rise.ts";
import { inLevel, packetKinds } from "../../src/consensus/wire/packet-kinds.ts";
import { Levels } from "../../src/levels.ts";
import { followFolder, writeLevel } from "../../src/node/known-level.ts";
import { MemoryCluster } from "../cluster/memory-cluster.ts";
import { clusterOf, do_ } from "../cluster/states.ts";
import { newer, older } from "./programs.ts";

const register = (nodeId: number, newest: number, version: string) =>
  ({ kind: "registerNode", nodeId, version, levels: [2, newest] }) as const;

test("what a rise waits for: the last node, a day, or a person", () => {
  const state = clusterOf([null, null]);
  const upgrade = () => upgradeOf(state.level, state.nodes.values());
  expect(upgrade()).toMatchObject({ level: 2, next: null, risesAt: null });
  do_(state, register(1, 4, "0.10.0"), 1_000);
  const next = { level: 3, version: "0.10.0" };
  expect(upgrade()).toMatchObject({ next, missing: [2], risesAt: null });
  do_(state, register(2, 3, "0.9.0"), 5_000);
  expect(upgrade()).toMatchObject({
    next: { level: 3, version: "0.9.0" },
    missing: [],
    risesAt: 5_000 + settleMs,
  });
  do_(state, { kind: "holdLevel" });
  expect(upgrade()).toMatchObject({ held: true, risesAt: null });
});

test("a level rises by one, and not while most of the controller's voters would be left behind", () => {
  const state = clusterOf([null, null, null]);
  const raise = { kind: "raiseLevel", level: 3, version: "0.2.0", without: [] } as const;
  expect(state.apply({ ...raise, level: 4 }, 0)).toMatchObject({ code: "precondition_failed" });
  do_(state, register(2, 3, "0.2.0"));
  // Node 1 alone votes.
  expect(state.apply({ ...raise, without: [1, 3] }, 0)).toMatchObject({ code: "policy_violation" });
  do_(state, register(1, 3, "0.2.0"));
  expect(state.apply(raise, 0)).toMatchObject({ ok: false, members: { nodes: [3] } });
  do_(state, { ...raise, without: [3] });
  do_(state, raise);
  expect(state.level).toEqual({ level: 3, version: "0.2.0", held: false });
  expect(state.apply(register(3, 2, "0.1.0"), 0)).toMatchObject({ code: "unsupported_version" });
});

test("a day after the last node could do more the cluster does, by its leader", async () => {
  const cluster = await MemoryCluster.of(1, 15, older);
  const node = cluster.node(1);
  node.crash();
  node.program = newer;
  await cluster.world.until(node.start());
  const { world } = cluster;
  const clock = { fault: null as string | null, passed: () => world.now() };
  const rise = new LevelRise({ world, controller: node.controller, clock });
  await world.run(120_000);
  expect(node.state.level.level).toBe(2);
  world.clock.offsetMs += settleMs;
  clock.fault = "it leapt";
  await world.run(120_000);
  expect(node.state.level.level).toBe(2);
  clock.fault = null;
  // As after a start whose clock nobody has confirmed.
  clock.passed = () => world.now() - settleMs;
  await world.run(120_000);
  expect(node.state.level.level).toBe(2);
  clock.passed = () => world.now();
  await world.run(120_000);
  expect(node.state.level).toMatchObject({ level: 3, version: "0.2.0" });
  rise.close();
});

test("a folder of a later level is refused before anything of it is touched, a damaged hint is none", () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-level-"));
  writeLevel(dir, { level: 3, version: "0.2.0" });
  expect(() => followFolder(dir, new Levels(older))).toThrow("Rivulet 0.2.0 or newer is wanted");
  const levels = new Levels(newer);
  followFolder(dir, levels);
  expect(levels.written).toBe(3);
  writeFileSync(join(dir, "level.json"), '{"level":');
  followFolder(dir, new Levels(older));
  rmSync(dir, { recursive: true });
});

test("a packet of a later level does not leave before the cluster works in it", () => {
  const levels = new Levels({ levels: [2, 3], dated: { "packet.page": 3 } });
  const sent: number[] = [];
  let released = 0;
  const way = inLevel(
    { links: () => [], send: (_to, _lane, { head }) => sent.push(head[0]) > 0 },
    levels,
  );
  const send = (kind: number): boolean =>
    way.send(2, "control", { head: Uint8Array.of(kind), body: [], release: () => (released += 1) });
  expect([send(packetKinds.heartbeat), send(packetKinds.page), released]).toEqual([true, false, 1]);
  levels.follow({ level: 3, version: "0.2.0" });
  expect([send(packetKinds.page), sent]).toEqual([true, [packetKinds.heartbeat, packetKinds.page]]);
});
