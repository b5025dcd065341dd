// Run by resting-workers.test.ts: prints how many Workers are started while two of the node's work and rest in turn.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ClusterState, type Change } from "../../src/cluster/cluster-state.ts";
import { ReadModel } from "../../src/cluster/read-model.ts";
import { LargeBatches } from "../../src/partition/large-batches.ts";
import type { BatchRules } from "../../src/records/batch-validator.ts";
import { nextTurn, systemWorld, type World } from "../../src/world.ts";

let started = 0;
globalThis.Worker = new Proxy(Worker, {
  construct(target, args) {
    started += 1;
    return Reflect.construct(target, args) as object;
  },
});

const folder = mkdtempSync(join(tmpdir(), "rivulet-resting-"));
/** Timers that are due within a minute. */
const due = new Set<() => void>();
const world: World = {
  ...systemWorld,
  setTimer(ms, fn) {
    if (ms <= 60_000) due.add(fn);
    return { cancel: () => void due.delete(fn) };
  },
};
const path = join(folder, "state.db");
const model = new ReadModel({ world, path, state: () => new ClusterState() });
const large = new LargeBatches(world);
const rules = { maxMessageBytes: Infinity, decodedBytesMax: Infinity } as BatchRules;

for (let turn = 0; turn < 2; turn++) {
  for (const fn of due) if (due.delete(fn)) fn();
  await model.idle();
  await nextTurn(world);
  model.changed({ kind: "nodeChanged" } as Change);
  await Promise.all([model.idle(), large.check({ bytes: new Uint8Array(2 ** 23) }, rules)]);
}
console.log(JSON.stringify({ started }));
large.close();
await model.close();
rmSync(folder, { recursive: true });
