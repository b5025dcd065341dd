// Several `cluster recover` commands among three survivors, which die, return and are cut off at any step of them. It checks what
// the head of src/cluster/recovery.ts promises.
//
// Promise: one seed, one run; the lost nodes stay off until the survivors serve, as docs/cluster.md asks. The one record may
// be missing only where a command has left out all nodes that had it, and no later one has taken one of them in.

import { spyOn } from "bun:test";

import { offsetsPassedOver } from "../../../src/cluster/sole-survivor.ts";
import * as recovering from "../../../src/node/recovering.ts";
import { Stream } from "../../world/random.ts";
import { Violation } from "../cluster/violation.ts";
import { formed, topicId } from "./formed.ts";
import type { Machine } from "./machine.ts";
import { Site } from "./site.ts";

const steps = 12;
const commandsMax = 3;

export function rivalRecoveries(seed: number, onTrace?: (line: string) => void): void {
  using site = new Site(seed, onTrace);
  const random = new Stream(seed, "rival recoveries");
  const { node, ledger, write, lose, recover, check } = formed(site, 6, [1, 2, 6]);
  const survivors = [1, 2, 6].map(node);
  site.await(write(1));
  site.run(1_000);
  lose([3, 4, 5]);
  /** By the node that was asked: who had the record at its latest command. */
  const keepers = new Map<number, readonly number[]>();
  const command = (nodeId: number) => {
    keepers.set(
      nodeId,
      survivors.filter(hasRecord).map((one) => one.nodeId),
    );
    return recover(nodeId);
  };
  using files = watchFiles(site, keepers);
  const serving = () => survivors.filter(({ broker }) => broker !== null);
  let commands = 0;
  for (let step = 0; step < steps; step += 1) {
    const machine = random.pick(survivors);
    if (commands < commandsMax && serving().length > 0 && (step === 0 || random.chance(0.3))) {
      const { nodeId } = random.pick(serving());
      site.trace(`recover at ${nodeId}`);
      commands += 1;
      void command(nodeId);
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
    const outcome = site.await(command(random.pick(serving()).nodeId));
    if (!site.waitFor(isLed, 30_000))
      throw new Violation("liveness", `the command given again: ${JSON.stringify(outcome)}`);
  }
  if (files.isGivenUp()) ledger.giveUp(ledger.receipts[0]);
  check();
}

/** Nothing else takes offsets but the jumps of recoveries. */
function hasRecord(machine: Machine): boolean {
  const copies = machine.replicas().filter(({ logId }) => logId === `${topicId}/0`);
  return copies.some(({ nextOffset }) => nextOffset % offsetsPassedOver > 0);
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
function watchFiles(site: Site, keepers: ReadonlyMap<number, readonly number[]>) {
  /** The holder's folder, by recovery number. */
  const decided = new Map<number, string>();
  /** Whether it left out all nodes that had the record, by the number of a recovery at whose command some had it. */
  const leftOut = new Map<number, boolean>();
  const { writeOrder } = recovering;
  const notices = spyOn(recovering, "writeNotices");
  const orders = spyOn(recovering, "writeOrder").mockImplementation((dir, order) => {
    const holder = decided.get(order.recovery) ?? (order.stay === null ? null : dir);
    // The number ends with the id of the node that was asked.
    const had = keepers.get(order.recovery % 1_000) ?? [];
    if (!decided.has(order.recovery) && had.length > 0)
      leftOut.set(
        order.recovery,
        had.every((nodeId) => order.survivors?.includes(nodeId) === false),
      );
    if (holder === null) site.fail(new Violation("one recovery", "obeyed before it was decided"));
    else if (order.stay !== null && holder !== dir)
      site.fail(new Violation("one recovery", "two holders share a number"));
    else decided.set(order.recovery, holder);
    site.trace(`m${dir.at(-1)} accepts ${JSON.stringify(order)}`);
    writeOrder(dir, order);
  });
  return {
    decided,
    isGivenUp: () => leftOut.get(Math.max(...leftOut.keys())) === true,
    writes: () => notices.mock.calls.length + orders.mock.calls.length,
    [Symbol.dispose](): void {
      notices.mockRestore();
      orders.mockRestore();
    },
  };
}
