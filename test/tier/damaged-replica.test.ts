// A replica that cannot load its state does not know what lies in the tier.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Fault } from "../../src/errors.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { Reading } from "../../src/journal/reading.ts";
import { OpenStateCopies } from "../../src/journal/state-copies.ts";
import type { Machine } from "../simulation/controller/machine.ts";
import { place, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

/** Its records are in the tier alone. */
function evicted(nodes: number): TieredSite {
  const site = new TieredSite(1, nodes);
  site.fill(30);
  site.untilEvicted();
  site.run(3_000);
  return site;
}

/** Each read of the partition's state waits for `before`. */
function beforeStateReads(site: TieredSite, before: () => Promise<void>) {
  const { topicId } = site.broker.topics.named("t")!;
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { statePart } = Reading.prototype;
  return spyOn(Reading.prototype, "statePart").mockImplementation(async function (
    this: Reading,
    log,
    part,
  ) {
    if (log.logId.startsWith(topicId)) await before();
    return await statePart.call(this, log, part);
  });
}

/** At each level of consistency: a read of offset 0, and two searches for it. */
function askFirst(site: TieredSite, machines: readonly Machine[]) {
  const firsts = (["earliest", { timestamp: 0 }] as const).map((at) => ({ ...place, at }));
  return machines.flatMap(({ broker }) =>
    (["local", "leader", "linearizable"] as const).map((consistency) =>
      Promise.all([
        site.read(broker!, 0, { consistency }).catch(String),
        broker!.records.listOffsets(firsts, { consistency }),
      ]),
    ),
  );
}

test("it calls no tiered record deleted, at its own node or at its neighbour", () => {
  using site = evicted(4);
  const [damaged, , , neighbour] = site.machines;
  damaged.kill();
  expect(damaged.store.flipStates()).toBe(true);
  site.restartAll();
  const asking = askFirst(site, [damaged, neighbour]);
  expect(site.await(Promise.all(asking))).toMatchObject(
    asking.map(() => [expect.any(Number), [{ offset: 0 }, { offset: 0 }]]),
  );
});

test("while the disk fails to read its state, it calls no tiered record deleted", () => {
  using site = evicted(1);
  const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
  using failing = beforeStateReads(site, () => Promise.reject(storageFault("read", cause, "none")));
  site.restartAll();
  const { records } = site.broker;
  const asking = [
    ...(["committed", "uncommitted"] as const).map((isolation) =>
      site.read(site.broker, 0, { isolation }).catch(String),
    ),
    ...(["earliest", { timestamp: 0 }] as const).map(
      async (at) => (await records.listOffsets([{ ...place, at }]))[0],
    ),
    records.deleteRecords("t", 0, 10),
    Promise.resolve(records.currentBounds("t")),
  ];
  expect(site.await(Promise.all(asking))).toMatchObject(
    asking.map(() => ({ code: "storage_failed" })),
  );
  // It checks the log start that comes with the answer.
  expect(site.await(site.read(site.broker, 60, { isolation: "uncommitted" }))).toBe(60);
  failing.mockRestore();
  site.readAll();
});

test("while a follower's disk is slow to give its state, a fetch there calls no tiered record deleted", () => {
  using site = evicted(3);
  using _ = beforeStateReads(site, () => new Promise(() => undefined));
  const follower = site.machines.find((one) => one !== site.leader)!;
  follower.kill();
  follower.start();
  site.until("it starts", () => follower.broker !== null);
  site.run(3_000);
  // It checks the log start that comes with the answer.
  expect(site.await(site.read(follower.broker!, 60, { isolation: "uncommitted" }))).toBe(60);
});

test("who waits for a state that turns out damaged is served by the leader", () => {
  using site = evicted(4);
  const [damaged, , , neighbour] = site.machines;
  damaged.kill();
  expect(damaged.store.flipStates()).toBe(true);
  const slowDisk = Promise.withResolvers<void>();
  using _ = beforeStateReads(site, () => slowDisk.promise);
  damaged.start();
  site.until("it starts", () => damaged.broker !== null);
  site.run(3_000);
  const asking = askFirst(site, [damaged, neighbour]);
  site.run(500);
  slowDisk.resolve();
  expect(site.await(Promise.all(asking))).toMatchObject(
    asking.map(() => [expect.any(Number), [{ offset: 0 }, { offset: 0 }]]),
  );
});

test.each(["storage_failed", "storage_damaged"] as const)(
  "an only replica whose state is lost for good tells an earliest offset that it serves, after %s",
  (first) => {
    using site = new TieredSite(1, 1, { "remote.storage.enable": "false" });
    site.fill(30);
    site.await(site.deleteBefore(site.broker, 40));
    let fault = new Fault(first, "Cannot read");
    using _state = beforeStateReads(site, () => Promise.reject(fault));
    using _copy = spyOn(OpenStateCopies.prototype, "read").mockResolvedValue(null);
    site.restartAll();
    site.await(site.read(site.broker, 50));
    site.offset("earliest");
    fault = new Fault("storage_damaged", "Cannot read");
    // Each committed read tries to load the state once more.
    const reading = site.read(site.broker, 0, { isolation: "committed" });
    expect(site.offset("earliest")).toBe(40);
    site.await(reading);
  },
);
