// The news of a process that has died since must not make its successor look like the one that was replaced.

import { expect, spyOn, test } from "bun:test";

import * as replacedMachine from "../../src/node/replaced-machine.ts";
import { formed } from "./controller/formed.ts";
import type { Machine } from "./controller/machine.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

function restartAt(machine: Machine, address: number): void {
  machine.kill();
  machine.address = address;
  machine.start();
}

test.each(["its command", "its look at the metadata"])(
  "a node goes on when a member is late with the address of its former process: %s",
  (what) => {
    using site = new Site(1);
    const { node, check } = formed(site, 3, [1, 2, 3]);
    const { controller } = node(1).broker!;
    const late = Promise.withResolvers<void>();
    let isHeld = false;
    const hold = () => ((isHeld = true), late.promise);
    const submit = controller.submit.bind(controller);
    const barrier = controller.replica.readBarrier.bind(controller.replica);
    if (what === "its command")
      spyOn(controller, "submit").mockImplementationOnce((one) => hold().then(() => submit(one)));
    else
      spyOn(controller.replica, "readBarrier").mockImplementationOnce((ms) =>
        hold().then(() => barrier(ms)),
      );
    restartAt(node(3), 20);
    demand(site, "node 1 has the news", () => isHeld);
    restartAt(node(3), 21);
    const port = () => controller.state.nodes.get(3)!.peer!.port;
    demand(site, "the successor is registered", () => port() === 21);
    site.run(5_000);
    late.resolve();
    site.run(5_000);
    // Without a leader it asks the others. Nodes have no keys here: a signed answer would stop it for good.
    using verdicts = spyOn(replacedMachine, "signReplacement");
    site.network.cut(1, 3);
    site.run(15_000);
    expect(verdicts).not.toHaveBeenCalled();
    expect(port()).toBe(21);
    check();
  },
  60_000,
);

test("a new machine joins though its address was committed by a try whose answer was lost", () => {
  using site = new Site(1);
  const { node, lose, check } = formed(site, 3, [1, 2, 3]);
  const { controller } = node(1).broker!;
  const submit = controller.submit.bind(controller);
  spyOn(controller, "submit").mockImplementation(async (command) => {
    if (command.kind === "registerNode") await submit(command);
    return await submit(command);
  });
  lose([3]);
  node(3).replaceFolder(null);
  node(3).replaces = 3;
  node(3).pointAtOthers([node(1)]);
  restartAt(node(3), 20);
  demand(site, "it serves, or stops", () => node(3).broker !== null || !node(3).isOn);
  expect(node(3).failure).toBeNull();
  check();
}, 60_000);
