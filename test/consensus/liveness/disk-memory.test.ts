import { describe, expect, test } from "bun:test";

import { busyMsMax, DiskMemory, waitMs } from "../../../src/consensus/liveness/disk-memory.ts";
import { decodeReach, encodeReach } from "../../../src/consensus/liveness/reach.ts";
import { Levels } from "../../../src/levels.ts";
import type { OutPacket } from "../../../src/transport/transport.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

const inLevel = (level: number): Levels => new Levels({ levels: [level, level] });

/** Nodes that are all connected with each other, but for those that are down. */
class Nodes {
  readonly world = new VirtualWorld(3);
  readonly up = new Map<number, DiskMemory>();
  readonly disks = new Map<number, { found: number; durable: number }>();
  readonly events: string[] = [];
  readonly ids: readonly number[];
  readonly levels = new Levels();

  constructor(count: number, level = 4) {
    this.levels.follow({ level, version: "" });
    this.ids = Array.from({ length: count }, (_, i) => i + 1);
    for (const id of this.ids) this.start(id, 0);
  }

  start(id: number, found: number, generation = { found: 2, durable: 2 }): void {
    const disk = { found, durable: found };
    this.disks.set(id, disk);
    const others = this.ids.filter((other) => other !== id);
    const link = (nodeId: number) => {
      return { nodeId, connected: this.up.has(nodeId), appendStalledMs: 0, queuedBytes: 0 };
    };
    const memory = new DiskMemory({
      world: this.world,
      transport: {
        links: () => others.map(link),
        send: (to, _lane, { head }: OutPacket) => {
          const receiver = this.up.get(to);
          this.world.setTimer(1, () => {
            if (this.up.get(to) === receiver && this.up.get(id) === memory)
              receiver?.onPacket({ from: id, lane: "control", head, body: new Uint8Array(0) });
          });
          return receiver !== undefined;
        },
      },
      levels: this.levels,
      generation: () => generation,
      reach: () => disk,
      holds: found > 0,
      onLoss: (from) => void this.events.push(`${id} lost, says ${from}`),
      onGreeted: () => void this.events.push(`${id} greeted`),
    });
    this.up.set(id, memory);
    for (const other of others) {
      if (!this.up.has(other)) continue;
      memory.onUp(other);
      this.up.get(other)!.onUp(id);
    }
  }

  stop(id: number): void {
    this.up.get(id)!.stop();
    this.up.delete(id);
  }

  async write(id: number, rows: number): Promise<void> {
    this.disks.get(id)!.durable += rows;
    await this.world.run(200);
  }
}

describe("nodes remember each other's disks", () => {
  test("one that comes back with what it had votes as soon as all have answered", async () => {
    const nodes = new Nodes(3);
    await nodes.write(3, 100);
    nodes.stop(3);
    nodes.start(3, 100);
    expect(nodes.up.get(3)!.waits).toBe(true);
    await nodes.world.run(5);
    expect(nodes.events).toEqual(["3 greeted"]);
  });

  test("one that comes back with less hears of it first, at each start until it is made good", async () => {
    const nodes = new Nodes(3);
    await nodes.write(3, 100);
    const lost = ["3 lost, says 1", "3 lost, says 2", "3 greeted"];
    for (const found of [60, 70]) {
      nodes.stop(3);
      nodes.start(3, found);
      await nodes.world.run(500);
      expect(nodes.events.splice(0)).toEqual(lost);
    }
    nodes.up.get(3)!.settled();
    await nodes.world.run(200);
    nodes.stop(3);
    nodes.start(3, 70);
    await nodes.world.run(500);
    expect(nodes.events).toEqual(["3 greeted"]);
  });

  test.each([
    { level: 4, between: 4, warnings: 1 },
    { level: 4, between: 1, warnings: 1 },
    { level: 3, between: 4, warnings: 0 },
  ])("a copy comes back after a smaller disk of another generation: %j", async (row) => {
    const nodes = new Nodes(2, row.level);
    await nodes.write(2, 100);
    nodes.stop(2);
    nodes.start(2, 10, { found: row.between, durable: row.between });
    await nodes.world.run(200);
    nodes.up.get(2)!.settled();
    await nodes.world.run(200);
    nodes.stop(2);
    nodes.events.length = 0;
    nodes.start(2, 90);
    await nodes.world.run(200);
    expect(nodes.events.filter((event) => event.includes("lost"))).toHaveLength(row.warnings);
  });

  test("a generation that began since the start, or with the rise of the level, is no loss", async () => {
    const nodes = new Nodes(2, 2);
    await nodes.write(2, 100);
    nodes.levels.follow({ level: 4, version: "" });
    for (const found of [2, 4]) {
      nodes.stop(2);
      nodes.start(2, 100, { found, durable: found + 2 });
      await nodes.world.run(200);
    }
    expect(nodes.events).toEqual(["2 greeted", "2 greeted"]);
  });

  test("one that is gone is waited for a second, and heard when it comes back", async () => {
    const nodes = new Nodes(3);
    await nodes.write(3, 100);
    nodes.stop(3);
    const [one, two] = [nodes.up.get(1)!, nodes.up.get(2)!];
    nodes.up.delete(1);
    nodes.stop(2);
    void two;
    nodes.start(2, 10);
    nodes.start(3, 60);
    await nodes.world.run(waitMs - 50);
    expect(nodes.events).toEqual([]);
    await nodes.world.run(100);
    expect(nodes.events).toEqual(["2 greeted", "3 greeted"]);
    nodes.up.set(1, one);
    nodes.up.get(3)!.onUp(1);
    await nodes.world.run(10);
    expect(nodes.events.slice(2)).toEqual(["3 lost, says 1"]);
  });

  test("one that is connected and busy is waited for longer", async () => {
    const nodes = new Nodes(3);
    await nodes.write(3, 100);
    nodes.stop(3);
    nodes.stop(2);
    // It takes connections, and reads nothing.
    const busy = nodes.up.get(1)!;
    busy.onPacket = () => true;
    nodes.start(3, 60);
    await nodes.world.run(waitMs + 100);
    expect(nodes.events).toEqual([]);
    await nodes.world.run(busyMsMax - waitMs);
    expect(nodes.events).toEqual(["3 greeted"]);
  });

  test("when all lose power together nobody remembers, and all go on", async () => {
    const nodes = new Nodes(3);
    for (const id of nodes.ids) await nodes.write(id, 100);
    for (const id of nodes.ids) nodes.stop(id);
    for (const id of nodes.ids) nodes.start(id, 90 + id);
    await nodes.world.run(50);
    expect(nodes.events.toSorted()).toEqual(["1 greeted", "2 greeted", "3 greeted"]);
  });
});

test.each([3, 4])(
  "a reach of level %d is read back, and refused when it is cut or goes on",
  (level) => {
    const generations = { generation: 2 ** 33, recalledGeneration: 5 };
    const kept = level === 4 ? generations : { generation: 0, recalledGeneration: 0 };
    const reach = { bootId: 7, durable: 2 ** 40, recalledBootId: 9, recalled: 300 };
    for (const asks of [false, true])
      for (const whole of [false, true]) {
        const head = encodeReach({ ...reach, ...generations, asks, whole }, inLevel(level));
        expect(decodeReach(head)).toEqual({ ok: true, ...reach, ...kept, asks, whole });
        expect(decodeReach(head.slice(0, -1)).ok).toBe(false);
        expect(decodeReach(Uint8Array.of(...head, 0)).ok).toBe(false);
      }
  },
);
