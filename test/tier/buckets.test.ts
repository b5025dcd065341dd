// A sweep may take hours, and a twin may show itself meanwhile.

import { expect, test } from "bun:test";
import { Buckets } from "../../src/tier/buckets.ts";
import { objectName } from "../../src/tier/object-format.ts";
import { sleep } from "../../src/world.ts";
import { Stream } from "../world/random.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { SimulatedBucket } from "./simulated-bucket.ts";

function oneObject() {
  const world = new VirtualWorld();
  const bucket = new SimulatedBucket({ sleep: (ms) => sleep(world, ms) }, new Stream(1));
  const name = objectName({ firstOffset: 0, term: 1, writer: "0".repeat(16), serial: 1 });
  bucket.objects.set(`c/t/0/${name}.log`, new Uint8Array(1));
  const faults: string[] = [];
  const start = () =>
    new Buckets({
      world,
      journal: { sync: () => Promise.resolve() },
      stores: new Map([["", bucket]]),
      clusterId: () => "c",
      nodeId: 1,
      recovery: 0,
      leadsController: () => false,
      reachable: () => true,
      intervalMs: 1_000,
      onFault: ({ message }) => void faults.push(message),
    });
  return { world, bucket, faults, start };
}

test("a sweep that is under way deletes nothing once a copy of the node is noticed", async () => {
  const { world, bucket, faults, start } = oneObject();
  const first = start();
  await world.run(10_500);
  const isDead = Promise.withResolvers<boolean>();
  const swept = first.sweep("t", () => isDead.promise);
  start();
  await world.run(10_000);
  expect(faults.at(-1)).toContain("neither deletes objects");
  isDead.resolve(true);
  expect([await world.until(swept), bucket.objects.size]).toEqual([false, 1]);
});

test("a failure says why, also where Deno has that in the cause", async () => {
  const { world, bucket, start } = oneObject();
  const thrown = new TypeError("fetch failed", { cause: new Error("Connection refused") });
  const buckets = start();
  await world.run(10_500);
  bucket.list = () => Promise.reject(thrown);
  expect(await world.until(buckets.sweep("t", async () => true).catch(String))).toContain(
    "Connection refused",
  );
});
