// Several `cluster recover` commands among three survivors, which die, return and are cut off at any step of them. It checks what
// the head of src/cluster/recovery.ts promises.
//
// Promise: one seed, one run; the lost nodes stay off until the survivors serve, as docs/cluster.md asks.

import { spyOn } from "bun:test";

import * as recovering from "../../../src/node/recovering.ts";
import { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { formed } from "./formed.ts";
import type { Machine } from "./machine.ts";
import { Site } from "./site.ts";

const steps = 12;
const commandsMax = 3;

export function rivalRecoveries(seed: number, onTrace?: (line: string) => void): void {
  using site = new Site(seed, onTrace);
  const random = new Stream(seed, "rival recoveries");
  const { node, write, lose, recover, check } = formed(site, 6, [1, 2, 6]);
  const survivors = [1, 2, 6].map(node);
  site.await(write(1));
  site.run(1_000);
  lose([3, 4, 5]);
  using files = watchFiles(site);
  const serving = () => survivors.filter(({ broker }) => broker !== null);
  let commands = 0;
  for (let step = 0; step < steps; step += 1) {
    const machine = random.pick(survivors);
    if (commands < commandsMax && serving().length > 0 && (step === 0 || random.chance(0.3))) {
      const { nodeId } = random.pick(serving());
      site.trace(`recover at ${nodeId}`);
      commands += 1;
      void recover(nodeId);
    } else disturb(site, machine, random);
    // Most often up to one of the next writes of a notice or an order.
    const writes = files.writes() + random.between(1, 3);
    if (random.chance(0.7)) site.time.runUntil(() => files.writes() >= writes, 1_000);
    else site.run(random.pick([0, 10, 100, 4_000, 8_000]));
  }
  site.trace("all survivors return");
  site.network.heal();
  const isLed = (): boolean => {
    for (const machine of survivors) machine.start();
    const names = new Set(survivors.map(({ recovery }) => recovery));
    return names.size === 1 && survivors.every((one) => isRecovered(one));
  };
  if (!site.waitFor(isLed, 45_000)) {
    if (files.decided.size > 0) throw new Violation("liveness", "a decided recovery does not end");
    const outcome = site.await(recover(random.pick(serving()).nodeId));
    if (!site.waitFor(isLed, 30_000))
      throw new Violation("liveness", `the command given again: ${JSON.stringify(outcome)}`);
  }
  check();
}

function disturb(site: Site, machine: Machine, random: Stream): void {
  if (!machine.isOn) return machine.start();
  const fault = random.pick(["kill", "kill", "restart", "isolate", "heal"]);
  site.trace(`${fault} ${machine.nodeId}`);
  if (fault === "isolate") site.network.isolate(machine.nodeId);
  else if (fault === "heal") site.network.heal();
  else machine.kill();
  if (fault === "restart") machine.start();
}

const isRecovered = ({ broker, hasOrder }: Machine): boolean =>
  broker?.controller.reachesLeader === true && !hasOrder;

/** Fails the run where a recovery has two holders, or is obeyed before its holder has decided. */
function watchFiles(site: Site) {
  /** The holder's folder, by recovery number. */
  const decided = new Map<number, string>();
  const { writeOrder } = recovering;
  const notices = spyOn(recovering, "writeNotices");
  const orders = spyOn(recovering, "writeOrder").mockImplementation((dir, order) => {
    const holder = decided.get(order.recovery) ?? (order.stay === null ? null : dir);
    if (holder === null) site.fail(new Violation("one recovery", "obeyed before it was decided"));
    else if (order.stay !== null && holder !== dir)
      site.fail(new Violation("one recovery", "two holders share a number"));
    else decided.set(order.recovery, holder);
    site.trace(`m${dir.at(-1)} accepts ${JSON.stringify(order)}`);
    writeOrder(dir, order);
  });
  return {
    decided,
    writes: () => notices.mock.calls.length + orders.mock.calls.length,
    [Symbol.dispose](): void {
      notices.mockRestore();
      orders.mockRestore();
    },
  };
}
