// A second `cluster recover`, given while the node that the first one chose is away. Whole nodes in virtual time.

import { expect, spyOn, test } from "bun:test";

import { formed } from "./controller/formed.ts";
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
