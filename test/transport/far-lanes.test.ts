import { expect, test } from "bun:test";
import { randomBytes } from "node:crypto";
import * as fc from "fast-check";
import { limits } from "../../src/limits.ts";
import { chunkBytes, ChunkPool } from "../../src/transport/chunk-pool.ts";
import { LaneSender, stalledMsOf } from "../../src/transport/lane-sender.ts";
import { LaneWindow } from "../../src/transport/lane-window.ts";
import { StripedBytes, StripedWire } from "../../src/transport/stripes.ts";
import { startNode } from "./http2-nodes.ts";
import { Proxy } from "./proxy.ts";
import { textPacket } from "./recorder.ts";

const MiB = 1024 * 1024;

test.each([
  [2, 1_000, 1],
  [200, 1, 1],
  [200, 10, 8],
  [200, 1_000, 16],
])("over %d ms and %d MiB/s the window becomes %d MiB", (tripMs, rate, wanted) => {
  const window = new LaneWindow();
  for (let now = 0, total = 0; now < 5_000; now += tripMs) {
    total += Math.min(window.bytes, (rate * MiB * tripMs) / 1_000);
    window.acked(total, { sentAt: now - tripMs, now });
  }
  expect(window.bytes / MiB).toBeCloseTo(wanted);
});

test("a far lane that moves slowly is not stuck", () => {
  let now = 0;
  const lane = new LaneSender({
    seed: 1,
    pool: new ChunkPool(),
    now: () => now,
    awakeMs: () => now,
    defer: (fn) => fn(),
    write: () => undefined,
  });
  lane.push(textPacket("", [new Uint8Array(MiB)]), MiB);
  for (now = 1_000; now < 9_000; now += 1_000) lane.acked(now * 80);
  expect([lane.waitingMs, lane.stalledMs, lane.isBackedUp]).toEqual([9_000, 1_000, true]);
});

test("a lane that waits behind another is not stalled, one that is overtaken is", () => {
  let now = 0;
  const options = {
    seed: 1,
    pool: new ChunkPool(),
    now: () => now,
    awakeMs: () => now,
    write: () => undefined,
  };
  const lanes = [0, 1].map(() => new LaneSender({ ...options, defer: (fn) => fn() }));
  const [append, call] = lanes;
  append.push(textPacket("", [new Uint8Array(MiB)]), MiB);
  call.ping();
  for (now = 1_000; now < 9_000; now += 1_000) append.acked(now * 80);
  expect([call.stalledMs, stalledMsOf(lanes)]).toEqual([9_000, 1_000]);
  for (call.acked(call.sentBytes); now < 15_000; now += 1_000) {
    call.ping();
    call.acked(call.sentBytes);
  }
  expect(stalledMsOf(lanes)).toBe(6_000);
});

test("striped bytes are put in order, however they are cut and whichever stripe is first", () => {
  const sizes = fc.array(fc.integer({ min: 1, max: 65_536 }), { minLength: 1, maxLength: 12 });
  const holds = fc.property(sizes, fc.integer({ min: 7, max: 90_000 }), (lengths, cut) => {
    const carried: Uint8Array[][] = [[], [], [], []];
    const wire = new StripedWire({ write: () => expect.unreachable() });
    wire.stripes = carried.map((own) => ({ write: (bytes) => void own.push(bytes), trust() {} }));
    const written = lengths.map((length) => randomBytes(length));
    for (const bytes of written) wire.write(bytes);
    const striped = new StripedBytes();
    for (const stream of carried.map((own) => Buffer.concat(own)).reverse()) {
      const read = striped.reader();
      for (let at = 0; at < stream.length; at += cut) read(stream.subarray(at, at + cut));
    }
    let position = 0;
    for (const bytes of written) {
      expect(bytes.equals(striped.take(position)!)).toBe(true);
      position += bytes.length;
    }
  });
  fc.assert(holds, { numRuns: 30 });
});

test("a stripe is trusted once the peer acknowledges a byte that it has carried", () => {
  const trusted = new Set<number>();
  const wire = new StripedWire({ write() {} });
  wire.write(new Uint8Array(10));
  wire.stripes = [0, 1, 2, 3].map((at) => ({ write() {}, trust: () => void trusted.add(at) }));
  for (const length of [10, chunkBytes, 10]) wire.write(new Uint8Array(length));
  const after = (bytes: number) => {
    wire.acked(bytes);
    return [...trusted];
  };
  expect([10, 11, chunkBytes + 20, chunkBytes + 30].map(after)).toEqual([[], [0], [0], [0, 1]]);
});

test("a piece beyond any window is refused before room is made for it", () => {
  const header = Buffer.alloc(12);
  header.writeUInt32BE(2 * limits.laneWindowBytesMax, 8);
  expect(new StripedBytes().reader()(header)).toBe(false);
});

test("a far lane that is backed up goes on over four more connections, and breaks with any of them", async () => {
  const timings = { stallMs: 50_000, connectMsMax: 50_000, pingMs: 100 };
  const [one, two] = await Promise.all([startNode(1, { timings }), startNode(2)]);
  const proxy = await Proxy.to(two.transport.address.port);
  proxy.delayMs = 20;
  const [body, sent] = [randomBytes(300_000), [] as string[]];
  const send = (count: number) => {
    for (let left = count; left > 0; left -= 1) {
      sent.push(String(sent.length));
      one.transport.send(2, "append", textPacket(sent.at(-1)!, [body]));
    }
    return until(() => two.told.packets.length === sent.length);
  };
  try {
    one.transport.setPeers([{ nodeId: 2, ...proxy.address }]);
    await until(() => one.told.events.includes("up 2"));
    // More than a window: an acknowledgement has told the trip.
    await send(6);
    proxy.pause();
    const arrived = send(6);
    await until(() => proxy.connections === 7);
    proxy.resume();
    await arrived;
    while (proxy.newestBytes < body.length) await send(4);
    expect(two.told.heads()).toEqual(sent);
    expect(two.told.packets.every((packet) => body.equals(packet.body))).toBe(true);
    proxy.cutNewest();
    await until(() => one.told.events.length > 3);
    expect(one.told.events).toEqual(["up 2", "broken 2 append", "broken 2 call", "up 2"]);
    await until(() => proxy.connections === 3);
    await send(1);
  } finally {
    await Promise.all([one.transport.close(), two.transport.close(), proxy.close()]);
  }
}, 60_000);

async function until(holds: () => boolean): Promise<void> {
  while (!holds()) await Bun.sleep(5);
}
