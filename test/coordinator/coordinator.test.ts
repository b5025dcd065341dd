import { afterEach, beforeEach, describe, expect, test } from "bun:test";

import { verbs } from "../../src/broker/partition-verbs.ts";
import { Coordinator } from "../../src/coordinator/coordinator.ts";
import { Fault, refuse, reportUnexpected } from "../../src/errors.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { slabs } from "../partition/batches.ts";
import { CoordinatorBench } from "./bench.ts";
import { leaseMs, locks, type Locks } from "./locks.ts";

const lock = (name: string, owner: string): Locks["request"] => ({ kind: "lock", name, owner });
const unlock = (name: string, owner: string): Locks["request"] => ({ kind: "unlock", name, owner });
const ownerOf = (name: string): Locks["request"] => ({ kind: "owner", name });

test("an answer leaves behind the commit of all that was decided before it", async () => {
  const bench = new CoordinatorBench(locks);
  await bench.ask(ownerOf("door"));
  bench.journal.flushMs = 50;
  const heard: string[] = [];
  const { coordinator, world } = bench;
  void coordinator.ask(lock("door", "ana")).then(() => heard.push("ana has it"));
  void coordinator.ask(ownerOf("door")).then((answer) => heard.push(JSON.stringify(answer)));
  await world.run(40);
  expect(heard).toEqual([]);
  await world.run(20);
  expect(heard).toEqual(["ana has it", '{"ok":true,"owner":"ana"}']);
});

test("a restart folds the same states, and leases begin anew", async () => {
  const bench = new CoordinatorBench(locks);
  for (const name of ["a", "b", "c"]) await bench.ask(lock(name, "ana"));
  await bench.ask(unlock("b", "ana"));
  await bench.restart();
  expect(await bench.ask(ownerOf("a"))).toEqual({ ok: true, owner: "ana" });
  expect([...bench.coordinator.states.keys()]).toEqual(["a", "c"]);
  await bench.world.run(leaseMs + 100);
  expect([...bench.coordinator.states.keys()]).toEqual([]);
});

test("a request does not wait for ever for a sole voter whose disk hangs at its election", async () => {
  const { world, journal, partition } = new CoordinatorBench(locks);
  journal.flushMs = 600_000;
  const asked = verbs.coordinate.run(partition, { request: ownerOf("door"), changesNothing: true });
  expect(await world.until(Promise.resolve(asked))).toMatchObject({
    code: "coordinator_load_in_progress",
  });
});

describe("when a batch cannot be written", () => {
  test("behind a disk that hangs, who waits hears so also if nobody else asks", async () => {
    const bench = new CoordinatorBench(locks);
    await bench.ask(lock("door", "ana"));
    await bench.world.run(10_000);
    bench.journal.flushMs = 600_000;
    const began = bench.world.monotonic();
    const asked = [lock("gate", "ana"), ownerOf("door")].map((one) => bench.coordinator.ask(one));
    const late = { code: "coordinator_load_in_progress", sideEffects: "unknown" };
    expect(await bench.world.until(Promise.all(asked), 31_000)).toMatchObject([late, late]);
    expect(bench.world.monotonic() - began).toBeGreaterThanOrEqual(30_000);
  });

  test("everybody who waits hears so, and what was decided on it is gone", async () => {
    const bench = new CoordinatorBench(locks);
    await bench.ask(lock("door", "ana"));
    const waits = bench.coordinator.ask(lock("door", "ben"));
    bench.journal.failNext = new Fault("storage_full", "no room", { sideEffects: "unknown" });
    const refused = bench.coordinator.ask(lock("gate", "ana"));
    expect(await bench.world.until(Promise.all([waits, refused]))).toEqual([
      expect.objectContaining({ ok: false }),
      expect.objectContaining({ ok: false }),
    ]);
    await bench.world.run(500);
    expect(await bench.ask(ownerOf("door"))).toEqual({ ok: true, owner: "ana" });
    expect(await bench.ask(ownerOf("gate"))).toEqual({ ok: true, owner: null });
  });
});

test("a leader that no majority confirms tells nothing about which nothing is written", async () => {
  const deposed = refuse("request_timed_out", "nobody answers");
  const replica = {
    members: { voters: [1, 2, 3] },
    clock: () => 0,
    readBarrier: () => Promise.resolve(deposed),
  };
  const bounds = { logEndOffset: 0, highWatermark: 0 };
  const partition = { replica, bounds: () => bounds } as unknown as Partition;
  const coordinator = new Coordinator({ world: new VirtualWorld(1), slabs, machine: locks });
  coordinator.lead(partition);
  expect(await coordinator.ask(ownerOf("door"))).toEqual(deposed);
});

test("the log is cut when it is much larger than its states, and the states are whole after a restart", async () => {
  const bench = new CoordinatorBench(locks);
  const name = "n".repeat(1_000_000);
  await bench.ask(lock("door", "ana"));
  for (let i = 0; i < 6; i += 1) {
    await bench.ask(lock(name, "ana"));
    await bench.ask(unlock(name, "ana"));
  }
  await bench.world.run(100);
  expect(bench.partition.bounds().logStartOffset).toBeGreaterThan(0);
  await bench.restart();
  expect(await bench.ask(ownerOf("door"))).toEqual({ ok: true, owner: "ana" });
  expect([...bench.coordinator.states.keys()]).toEqual(["door"]);
});

const withPoison = () =>
  new CoordinatorBench<Locks>({
    ...locks,
    encode(record) {
      if (record.owner === "poison") throw new Error("Cannot encode it");
      return locks.encode(record);
    },
  });

describe("when the machine throws", () => {
  const reported: unknown[] = [];
  beforeEach(() => reportUnexpected((thrown) => reported.push(thrown)));
  afterEach(() => {
    reportUnexpected(null);
    expect(reported.splice(0)).toHaveLength(1);
  });
  const tryAgain = { code: "coordinator_not_available", sideEffects: "unknown" };

  test("at a request, that one fails, the others ask again, and what was under way counts", async () => {
    const bench = withPoison();
    await bench.ask(ownerOf("door"));
    bench.journal.flushMs = 50;
    const requests = [lock("door", "ana"), lock("gate", "poison"), lock("door", "ben")];
    const asked = Promise.all(requests.map((request) => bench.coordinator.ask(request)));
    expect(await bench.world.until(asked)).toMatchObject([
      tryAgain,
      { code: "unknown_server_error" },
      { code: "coordinator_load_in_progress" },
    ]);
    await bench.world.run(200);
    expect(await bench.ask(ownerOf("door"))).toEqual({ ok: true, owner: "ana" });
  });

  test("at a deadline, it takes over anew and its deadlines go on", async () => {
    const bench = withPoison();
    await bench.ask(lock("door", "ana"));
    expect(await bench.ask(lock("door", "poison"))).toMatchObject(tryAgain);
    await bench.world.run(leaseMs + 200);
    expect([...bench.coordinator.states.keys()]).toEqual([]);
  });
});
