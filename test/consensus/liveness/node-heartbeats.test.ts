import { describe, expect, spyOn, test } from "bun:test";

import { AgreedClock } from "../../../src/consensus/liveness/agreed-clock.ts";
import type { Leadership } from "../../../src/consensus/liveness/leader-table.ts";
import { heartbeatMs, silentMs } from "../../../src/consensus/liveness/failure-detector.ts";
import { NodeHeartbeats } from "../../../src/consensus/liveness/node-heartbeats.ts";
import type { UnfitReason } from "../../../src/consensus/liveness/node-health.ts";
import { MemoryNetwork } from "../../../src/transport/memory-network.ts";
import type { MemoryTransport } from "../../../src/transport/memory-transport.ts";
import type { InPacket } from "../../../src/transport/transport.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

const nodes = [1, 2, 3];
const peers = nodes.map((nodeId) => ({ nodeId, host: "memory", port: nodeId }));

/** A node without replicas, which believes what it is told. */
class Node {
  readonly nodeId: number;
  readonly clock: AgreedClock;
  readonly watch: NodeHeartbeats;
  readonly transport: MemoryTransport;
  readonly gone: string[] = [];
  readonly told: Leadership[] = [];
  readonly changes: string[] = [];
  readonly reach: string[] = [];
  readonly fitness: (UnfitReason | null)[] = [];
  oldestFlushMs = 0;
  packets = 0;

  constructor(world: VirtualWorld, network: MemoryNetwork, nodeId: number) {
    this.nodeId = nodeId;
    this.transport = network.transport(nodeId);
    this.clock = new AgreedClock({ world });
    this.clock.countBy(String);
    this.watch = new NodeHeartbeats({
      nodeId,
      world,
      transport: this.transport,
      clock: this.clock,
      health: () => ({ state: "ok", oldestFlushMs: this.oldestFlushMs }),
      events: {
        onLeaderGone: (logIds) => void this.gone.push(...logIds),
        onLeaderTold: (row) => {
          this.told.push(row);
          this.watch.leaders.follow(row);
        },
        onNode: (node) =>
          void this.changes.push(`${node} ${this.watch.live(node) ? "lives" : "silent"}`),
        onReach: (node, reached) => void this.reach.push(`${node} ${reached}`),
        onFitness: (reason) => void this.fitness.push(reason),
        onFull: () => undefined,
      },
    });
  }

  async open(): Promise<void> {
    const { watch } = this;
    await this.transport.open({
      onPacket: (packet: InPacket) => {
        this.packets += 1;
        watch.onPacket(packet);
      },
      onUp: (node) => watch.onUp(node),
      onBroken: () => {},
      onDown: (node) => watch.onDown(node),
    });
    this.transport.setPeers(peers);
    watch.start();
  }

  lead(groups: number, term: number): void {
    for (let i = 0; i < groups; i += 1) {
      this.watch.leaders.lead(`t/${i}`, { leader: this.nodeId, term, members: nodes });
    }
  }
}

interface Cluster {
  readonly world: VirtualWorld;
  readonly network: MemoryNetwork;
  readonly at: (node: number) => Node;
}

async function cluster(seed = 1, runMs = 1_000): Promise<Cluster> {
  const world = new VirtualWorld(seed);
  const network = new MemoryNetwork(world);
  const made = nodes.map((nodeId) => new Node(world, network, nodeId));
  for (const node of made) await node.open();
  if (runMs > 0) await world.run(runMs);
  return { world, network, at: (node) => made[node - 1] };
}

describe("nodes that watch one another", () => {
  test("hear of each other as soon as they are connected", async () => {
    const { at } = await cluster();
    for (const node of nodes) {
      const others = nodes.filter((other) => other !== node);
      expect(at(node).changes.toSorted()).toEqual(others.map((other) => `${other} lives`));
      for (const other of others) expect(at(node).watch.active(other)).toBe(true);
    }
  });

  test("learn within half a second who leads what, though no group sends anything", async () => {
    const { world, at } = await cluster();
    at(1).lead(1_000, 4);
    await world.run(500);
    expect(at(2).told.length).toBe(1_000);
    expect(at(3).told.length).toBe(1_000);
    expect(at(2).watch.leaders.believedOf(1)).toEqual(at(1).watch.leaders.ledToward(2));
  });

  test("do not take the time from heartbeats that waited while they stood still", async () => {
    const { world, at } = await cluster();
    const waiting: InPacket[] = [];
    const deaf = spyOn(at(1).watch, "onPacket").mockImplementation(
      (one) => waiting.push(structuredClone(one)) > 0,
    );
    await world.run(2 * heartbeatMs);
    deaf.mockRestore();
    const [now, monotonic] = [world.now() + 3_600_000, world.monotonic() + 3_600_000];
    spyOn(world, "now").mockReturnValue(now);
    spyOn(world, "monotonic").mockReturnValue(monotonic);
    for (const packet of waiting) at(1).watch.onPacket(packet);
    expect([now - at(1).clock.wall(), at(1).clock.fault]).toEqual([0, null]);
  });

  test.each([
    ["is read late", { runMs: 1_000, lateMs: 2 * silentMs, sleeps: false }],
    ["has no echo yet", { runMs: 0, lateMs: 0, sleeps: false }],
    ["waited out the machine's sleep", { runMs: 1_000, lateMs: 0, sleeps: true }],
  ])("take no time from a backlog that %s, but from what follows", async (_, pause) => {
    const { world, at } = await cluster(1, pause.runMs);
    const { watch, clock } = at(1);
    const waiting: InPacket[] = [];
    const deaf = spyOn(watch, "onPacket").mockImplementation(
      (one) => waiting.push(structuredClone(one)) > 0,
    );
    await world.run(2 * heartbeatMs);
    const backlog = waiting.splice(0);
    const monotonic = world.monotonic.bind(world);
    for (const name of ["now", "uptime", "monotonic"] as const) {
      if (name === "monotonic" && pause.sleeps) continue;
      const offset = world[name]() - monotonic() + 3_600_000;
      spyOn(world, name).mockImplementation(() => Math.floor(monotonic() + offset));
    }
    await world.run(pause.lateMs);
    deaf.mockRestore();
    for (const packet of backlog) watch.onPacket(packet);
    expect([world.now() - clock.wall(), clock.fault]).toEqual([0, null]);
    const hear = spyOn(clock, "hear");
    await world.run(silentMs);
    expect(hear).toHaveBeenCalledWith(2, expect.any(Number));
  });

  test("learn that a leader is none any more, and of its successor", async () => {
    const { world, at } = await cluster();
    at(1).lead(10, 4);
    await world.run(500);
    at(2).watch.leaders.lead("t/3", { leader: 2, term: 5, members: nodes });
    at(1).watch.leaders.cease("t/3");
    await world.run(500);
    expect(at(1).told).toEqual([{ logId: "t/3", leader: 2, member: 1, term: 5 }]);
    expect(at(3).watch.leaders.believedOf(2).count).toBe(1);
    expect(at(3).watch.leaders.believedOf(1).count).toBe(9);
  });

  test("lose the leaders of a killed node at once", async () => {
    const { world, network, at } = await cluster();
    at(1).lead(1_000, 4);
    await world.run(500);
    network.kill(1);
    await world.run(5);
    expect(at(2).gone.length).toBe(1_000);
    expect(at(2).changes.at(-1)).toBe("1 silent");
  });

  test("lose the leaders of a node that is merely silent after silentMs, and find them again", async () => {
    const { world, network, at } = await cluster();
    at(1).lead(10, 4);
    await world.run(500);
    for (const node of [2, 3]) network.cut(1, node);
    await world.run(silentMs - heartbeatMs);
    expect(at(2).gone).toEqual([]);
    await world.run(3 * heartbeatMs);
    expect(at(2).gone.length).toBe(10);
    expect(at(2).reach.toSorted()).toEqual(["1 false", "1 true", "3 true"]);
    for (const node of [2, 3]) network.heal(1, node);
    await world.run(500);
    expect(at(2).reach.at(-1)).toBe("1 true");
    expect(at(2).told.length).toBe(20);
    expect(at(2).changes.at(-1)).toBe("1 lives");
  });

  test("know that the way is cut one way: the other lives, but does not hear", async () => {
    const { world, network, at } = await cluster();
    network.cutOneWay(1, 2);
    await world.run(2 * silentMs);
    expect(at(1).watch.live(2)).toBe(true);
    expect(at(1).watch.active(2)).toBe(false);
    expect(at(1).watch.active(3)).toBe(true);
    expect(at(2).watch.live(1)).toBe(false);
  });

  test("let go of what a node led that does not hear them any more, when it leads no longer", async () => {
    const { world, network, at } = await cluster();
    at(1).lead(10, 4);
    await world.run(500);
    network.cutOneWay(2, 1);
    await world.run(2 * silentMs);
    // Others may hear it: it leads on.
    expect(at(2).gone).toEqual([]);
    for (const logId of at(2).told.map((row) => row.logId)) at(1).watch.leaders.cease(logId);
    await world.run(6 * heartbeatMs);
    expect(at(2).watch.live(1)).toBe(true);
    expect(at(2).gone.length).toBe(10);
  });

  test("ask without the sums where those have held up the heartbeats", async () => {
    const { world, at } = await cluster();
    const { transport } = at(2);
    const send = transport.send.bind(transport);
    // A large packet never reaches node 1, nor what follows it until a watchdog ends the connection.
    let heldUntil = 0;
    spyOn(transport, "send").mockImplementation((to, lane, packet) => {
      if (to !== 1) return send(to, lane, packet);
      const now = world.monotonic();
      if (now >= heldUntil && packet.body.some(({ length }) => length > 1_200))
        heldUntil = now + 5_000;
      return now < heldUntil || send(to, lane, packet);
    });
    at(1).lead(10, 4);
    await world.run(30_000);
    expect([at(2).told.length, at(1).watch.live(2)]).toEqual([10, true]);
  });

  test("send as much for 10,000 idle groups as for none", async () => {
    const { world, at } = await cluster();
    at(1).lead(10_000, 4);
    await world.run(1_000);
    const before = at(2).packets;
    await world.run(15_000);
    expect(at(2).packets - before).toBeLessThanOrEqual(2 * (15_000 / heartbeatMs));
  });

  test("tell that a hung disk makes one unfit, and go on beating", async () => {
    const { world, at } = await cluster();
    at(1).oldestFlushMs = 5_500;
    await world.run(2 * heartbeatMs);
    expect(at(1).fitness).toEqual(["flush"]);
    expect(at(2).watch.canLead(1)).toBe(false);
    expect(at(2).watch.live(1)).toBe(true);
    at(1).oldestFlushMs = 0;
    await world.run(3_000);
    expect(at(1).fitness).toEqual(["flush", null]);
    expect(at(2).watch.canLead(1)).toBe(true);
    expect(at(2).gone).toEqual([]);
  });

  test("drop what they cannot read, and count it", async () => {
    const { at } = await cluster();
    const head = new Uint8Array([2, 9]);
    const packet = { from: 2, lane: "control", head, body: new Uint8Array() } as const;
    expect(at(1).watch.onPacket(packet)).toBe(true);
    expect(at(1).watch.onPacket({ ...packet, head: new Uint8Array([3]) })).toBe(true);
    expect(at(1).watch.onPacket({ ...packet, head: new Uint8Array([4]) })).toBe(true);
    expect(at(1).watch.onPacket({ ...packet, head: new Uint8Array([1]) })).toBe(false);
    expect(at(1).watch.metrics()["consensus_watch_packets_refused_total"]).toBe(3);
  });
});
