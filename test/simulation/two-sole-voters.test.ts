// A cluster of two whose metadata's vote has passed to the other node since a copy was made: each decides alone by its own folder.

import { describe, expect, test } from "bun:test";

import { formed } from "./controller/formed.ts";
import { heal } from "./controller/operator.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

type Cluster = ReturnType<typeof formed>;

function duringRecovery(site: Site, { node, lose, recover }: Cluster) {
  const [current, restored] = [node(1), node(2)];
  lose([1]);
  expect(site.await(recover(2))).toMatchObject({ ok: true });
  demand(site, "it restarts by its order", () => restored.recovery > 0);
  expect(restored.hasOrder).toBe(true);
  restored.backUp();
  return { current, restored, copy: restored.copies.at(-1)! };
}

function beforeDrain(site: Site, { node }: Cluster) {
  const [current, restored] = [node(2), node(1)];
  restored.backUp();
  const mark = (maintenance: "drain" | "none") =>
    site.await(restored.broker!.controller.submit({ kind: "markNode", nodeId: 1, maintenance }));
  mark("drain");
  demand(site, "the vote passes", () => current.broker!.controller.leads);
  mark("none");
  return { current, restored, copy: restored.copies.at(-1)! };
}

describe.each([
  ["during a recovery", duringRecovery],
  ["before a drain", beforeDrain],
])("a copy that was made %s", (_, makeCopy) => {
  /** Both are down. The ledger excuses no record. */
  function putBack(site: Site) {
    const cluster = formed(site, 2, [1, 2]);
    const { current, restored, copy } = makeCopy(site, cluster);
    const { ledger } = cluster;
    const scene = { site, ledger, clients: cluster.clients };
    cluster.check();
    expect(current.broker!.controller.leads).toBe(true);
    expect(site.await(cluster.write(current.nodeId))).toHaveProperty("offset");
    current.kill();
    ledger.lose([restored], () => restored.replaceFolder(copy));
    const followAdvice = (): void => {
      heal(scene, { mayRecover: true });
      expect(ledger.receipts.filter((receipt) => ledger.isExcused(receipt))).toEqual([]);
    };
    return { current, restored, followAdvice };
  }

  test("is refused when it starts just before the current folder", () => {
    using site = new Site(1);
    const { current, restored, followAdvice } = putBack(site);
    restored.start();
    site.run(500);
    current.start();
    site.run(7_000);
    expect(current.failure).toBeNull();
    expect(restored.failure?.message).toContain("older copy");
    followAdvice();
  }, 60_000);

  test.each(["down", "cut off"])(
    "serves while the other is %s: the advice keeps that one's records",
    (other) => {
      using site = new Site(1);
      const { current, restored, followAdvice } = putBack(site);
      site.network.isolate(restored.nodeId);
      restored.start();
      if (other === "cut off") current.start();
      site.run(8_000);
      expect(restored.broker).not.toBeNull();
      site.network.heal();
      current.start();
      site.run(5_000);
      const refusal = current.failure ?? restored.failure;
      followAdvice();
      expect(refusal?.message).toContain("either this node or node");
    },
    60_000,
  );
});
