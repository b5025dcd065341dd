// A second `cluster recover`, given while the node that the first one chose is away. Whole nodes in virtual time.

import { expect, spyOn, test } from "bun:test";
import { readdirSync } from "node:fs";
import { join } from "node:path";

import { Controller } from "../../src/cluster/controller.ts";
import { ControllerRoute } from "../../src/cluster/controller-route.ts";
import type { RecoveryOrder } from "../../src/cluster/recovery-order.ts";
import { Fault, refuse } from "../../src/errors.ts";
import { SurvivingNode } from "../../src/node/survivor.ts";
import { formed } from "./controller/formed.ts";
import { rivalRecoveries } from "./controller/rival-recoveries.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

test.each(["unheard of", "under way"])(
  "a survivor that stops for its order keeps its metadata when the first recovery's leader returns: replacement %s",
  (replacement) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, 5, [1, 2, 3]);
    expect(site.await(write(1))).toHaveProperty("offset");
    lose([3, 4, 5]);
    const first = site.await(recover(1));
    const chosenId = first?.ok === true ? first.controller!.best!.replica.nodeId : 0;
    const otherId = chosenId === 1 ? 2 : 1;
    const [chosen, other] = [node(chosenId), node(otherId)];
    lose([chosenId]);
    demand(site, "the other has restarted", () => other.recovery > 0 && other.broker !== null);

    if (replacement === "under way") {
      const transport = site.network.at(otherId)!;
      const send = transport.send.bind(transport);
      const mute = spyOn(transport, "send").mockImplementation((to, lane, packet) => {
        if (!Buffer.from(packet.head).includes("controller-submit")) return send(to, lane, packet);
        packet.release?.();
        return true;
      });
      chosen.start();
      demand(site, "it asks for a successor", () => other.broker!.controller.isBeingReplaced);
      lose([chosenId]);
      mute.mockRestore();
    }

    // As requests that wait for a leader hold a stop.
    other.stopMs = 15_000;
    expect(site.await(recover(otherId))).toMatchObject({ survivors: [otherId] });
    chosen.start();
    site.run(35_000);

    expect(other.failure).toBeNull();
    expect(other.broker?.controller.state.names).toContain("t");
    check();
  },
  60_000,
);

/** Nodes 1, 2 and 6 of six survive; node 1 is chosen by a recovery and dies. A second one, given at node `asked`, chooses node
 *  6's metadata. The orders that `isLost` names never arrive. */
function recoveredTwice(
  site: Site,
  asked: number,
  isLost: (order: RecoveryOrder) => boolean,
  replicas = [1, 6, 3],
) {
  const cluster = formed(site, 6, replicas);
  const { node, write, lose, recover } = cluster;
  site.await(write(1));
  // Node 2's metadata falls behind.
  site.network.isolate(2);
  site.await(node(1).broker!.controller.submit({ kind: "pauseRebalance", paused: false }));
  site.run(100);
  for (const nodeId of [3, 4, 5]) node(nodeId).kill();
  site.run(6_000);
  site.network.heal();
  site.run(3_000);
  site.await(recover(1));
  lose([1]);
  demand(site, "they have restarted", () => [2, 6].every((one) => node(one).broker !== null));
  site.run(3_000);
  const accept = Reflect.get(SurvivingNode.prototype, "accept");
  using _ = spyOn(SurvivingNode.prototype, "accept").mockImplementation(function (
    this: SurvivingNode,
    order,
  ) {
    if (isLost(order)) throw new Fault("request_timed_out", "It never came");
    accept.call(this, order);
  });
  const first = node(6).recovery;
  site.await(recover(asked));
  return { ...cluster, first };
}

const isOthers = ({ stay }: RecoveryOrder): boolean => stay === null;

test.each([2, 6])(
  "a recovery at node %d whose holder never got its order stops nobody, and takes nothing that was written since",
  (asked) => {
    using site = new Site(1);
    const { node, write, lose, check, first } = recoveredTwice(
      site,
      asked,
      ({ stay }) => stay !== null,
    );
    lose([2]);
    node(1).start();
    site.run(45_000);
    expect(site.await(write(1))).toHaveProperty("offset");
    check();
    expect(node(2).recovery).toBe(first);
  },
  60_000,
);

test("a survivor that has followed the first recovery's leader since its notice joins the second anew", () => {
  using site = new Site(1);
  const { node, lose, check, first } = recoveredTwice(site, 6, isOthers);
  lose([6]);
  node(1).start();
  demand(site, "it follows", () => (site.run(1_000), node(2).broker!.controller.reachesLeader));
  site.run(5_000);
  check();
  expect(node(2).recovery).toBeGreaterThan(first);
  expect(readdirSync(join(site.dir, "2"))).toContain("set-aside");
}, 60_000);

test("a partition whose only copy it has set aside then goes on by a third command, which shows the loss", () => {
  using site = new Site(1);
  const { node, ledger, lose, recover, check } = recoveredTwice(site, 6, isOthers, [2, 3, 4]);
  lose([6]);
  node(1).start();
  demand(site, "it follows", () => (site.run(1_000), node(2).broker!.controller.reachesLeader));
  site.run(5_000);
  for (const machine of site.machines) machine.start();
  site.run(30_000);
  expect(site.await(recover(6))).toMatchObject({ partitions: [{ best: { nextOffset: 0 } }] });
  ledger.giveUp(ledger.receipts[0]);
  check();
}, 60_000);

test("a survivor that hears of the second recovery while its start waits for the first one's leader keeps its copies", () => {
  using site = new Site(1);
  const { node, lose, check } = recoveredTwice(site, 6, isOthers, [2, 3, 4]);
  lose([6, 2]);
  {
    using asked = spyOn(ControllerRoute.prototype, "submitElsewhere");
    asked.mockResolvedValue(refuse("request_timed_out", "It never came"));
    node(1).start();
    site.run(5_000);
    node(2).start();
    demand(site, "it asks for a successor", () => asked.mock.calls.length > 0);
    lose([1]);
  }
  expect(node(2).broker).toBeNull();
  node(6).start();
  site.run(10_000);
  expect(node(2).broker?.controller.reachesLeader).toBe(true);
  check();
}, 60_000);

test("a second recovery gives no survivor the incarnation that the first has given it", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 6, [1, 2, 3]);
  site.await(write(1));
  lose([3, 4, 5]);
  site.await(recover(1));
  lose([1]);
  site.network.cut(1, 2);
  node(1).start();
  // It dies again when node 6 has begun anew, and has nothing yet.
  site.time.runUntil(() => node(6).broker?.controller.replica.lastIndex === 0, 30_000);
  const given = node(6).broker!.controller.replica.identity.incarnation;
  lose([1]);
  expect(site.await(recover(2))).toMatchObject({ survivors: [2, 6] });
  site.run(15_000);
  expect(node(6).broker?.controller.replica.identity.incarnation).toBeGreaterThan(given);
  expect(node(6).hasOrder).toBe(false);
  check();
}, 60_000);

test.each([
  [2, 1, 0],
  [1, 2, 2_000],
])(
  "of commands on survivors that do not reach each other, node %d's wins over node %d's of %d ms before",
  (winner, loser, ms) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, 4, [1, 2, 3]);
    site.await(write(1));
    site.network.cut(1, 2);
    lose([3, 4]);
    void recover(loser);
    site.run(ms);
    site.await(recover(winner));
    site.run(3_000);
    expect(node(winner).recovery).toBeGreaterThan(node(loser).recovery);
    check();
  },
  60_000,
);

test("a command between two leaders of the controller gives up no node: the others are its majority", () => {
  using site = new Site(1);
  const { node, write, recover, check } = formed(site, 3, [1]);
  site.await(write(1));
  // As when it restarts for the recovery of a partition.
  node(1).kill();
  site.time.runUntil(
    () => [2, 3].every((one) => !node(one).broker!.controller.reachesLeader),
    5_000,
  );
  expect(site.await(recover(2))).toMatchObject({ detail: expect.stringContaining("has a leader") });
  check();
}, 60_000);

// In 12 a node that is left behind asks to join while the holder still replaces replicas. In 140 the last command leaves out
// the nodes that have the record. In 148 a node is left behind while its start waits for the leader of the recovery before.
test.each([1, 2, 3, 12, 140, 148])(
  "commands, crashes and returns in any order end with one recovery: seed %d",
  (seed) => rivalRecoveries(seed),
  60_000,
);

test("a node joins only when the recovery has ended, which would replace the replicas that it was given", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 3, [1, 2, 3]);
  site.await(write(1));
  lose([2, 3]);
  const submit = Reflect.get(Controller.prototype, "submit");
  using held = spyOn(Controller.prototype, "submit").mockImplementation(function (
    this: Controller,
    command,
  ) {
    const goes = command.kind !== "replaceControllerReplica";
    return goes ? submit.call(this, command) : Promise.resolve(refuse("node_unreachable", "Later"));
  });
  site.await(recover(1));
  site.run(3_000);
  const added = site.add();
  site.run(3_000);
  expect([node(1).hasOrder, node(1).broker!.controller.state.nodes.size]).toEqual([true, 3]);
  held.mockRestore();
  demand(site, "it joins", () => added.broker !== null);
  check();
}, 60_000);
