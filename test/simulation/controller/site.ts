// The machines of one seed, with their time and their network. Whoever calls run(), waitFor() or await() moves the time.

import { createHash } from "node:crypto";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import type { LocalBroker } from "../../../src/broker/local-broker.ts";
import type { NodeOptions } from "../../../src/node/node.ts";
import { Stream } from "../../world/random.ts";
import { ProcessWorld, VirtualTime } from "../../world/virtual-time.ts";
import { Machine } from "./machine.ts";
import { Network } from "./network.ts";

/** Where a sync costs nothing. */
const scratch = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();

export class Site implements Disposable {
  readonly seed: number;
  readonly time = new VirtualTime();
  readonly network: Network;
  readonly dir = mkdtempSync(join(scratch, "rivulet-site-"));
  /** Without those that were removed. */
  machines: readonly Machine[] = [];
  readonly onTrace: ((line: string) => void) | undefined;
  /** Changes what nodes are started with. */
  configure = (options: NodeOptions): NodeOptions => options;
  /** Of the machines that are added from now on. */
  hasRegions = false;
  readonly #hash = createHash("sha256");
  #ports = 0;

  constructor(seed: number, onTrace?: (line: string) => void) {
    this.seed = seed;
    this.onTrace = onTrace;
    const world = new ProcessWorld(this.time, new Stream(seed, "network"));
    this.network = new Network(world, { delay: { minMs: 0.1, maxMs: 3 } });
  }

  /** Of the nodes that serve. */
  get brokers(): readonly LocalBroker[] {
    return this.machines.flatMap(({ broker }) => broker ?? []);
  }

  /** Of the trace so far. */
  get hash(): string {
    return this.#hash.copy().digest("hex");
  }

  /** Starts a new machine, which joins the others. */
  add(): Machine {
    const machine = new Machine(this, (this.#ports += 1));
    machine.pointAtOthers();
    this.machines = [...this.machines, machine];
    machine.start();
    return machine;
  }

  trace(what: string): void {
    const line = `${this.time.now.toFixed(1)} ${what}`;
    this.#hash.update(line);
    this.onTrace?.(line);
  }

  /** Ends the run from within a promise. */
  fail(error: unknown): void {
    this.time.after(0, () => {
      throw error;
    });
  }

  run(ms: number): void {
    this.time.run(ms);
  }

  /** Whether it came true in time. */
  waitFor(condition: () => boolean, msMax: number): boolean {
    for (let ms = 0; ms < msMax && !condition(); ms += 50) this.run(50);
    return condition();
  }

  /** Null: no answer came, as from a node that died. */
  await<T>(work: Promise<T>): T | null {
    let answer: T | null = null;
    work.then(
      (value) => (answer = value),
      (error: unknown) => this.fail(error),
    );
    this.time.runUntil(() => answer !== null, 30_000);
    return answer;
  }

  [Symbol.dispose](): void {
    for (const machine of this.machines) machine.kill();
    rmSync(this.dir, { recursive: true });
  }
}

/** A start loads modules on demand, which takes real time the first time: so one cluster is formed with real pauses. */
async function loadModules(): Promise<void> {
  // Only a start for a recovery asks for it.
  await import("../../../src/broker/saved-state.ts");
  using site = new Site(0);
  while (site.machines.length < 2) {
    const machine = site.add();
    for (; machine.broker === null; site.run(10)) {
      if (machine.failure !== null) throw machine.failure;
      await new Promise((resolve) => setImmediate(resolve));
    }
  }
}

await loadModules();
