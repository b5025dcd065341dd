// `cluster recover` where the metadata has damage that nothing has met. A simulated machine restarts by a power cut, and so saves no
// state when it stops for its order.

import { expect, test } from "bun:test";

import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";

test.each([
  ["the best copy", [1], [3, 4, 5]],
  ["every copy", [1, 2], [3, 4, 5]],
  ["the only copy", [1], [2, 3, 4, 5]],
])(
  "a topic stays whose creation is damaged in %s",
  (_, damaged, lost) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, 5, [1]);
    const index = node(1).broker!.controller.replica.lastIndex - 1;
    site.await(write(1));
    lose([...lost]);
    for (const { store, broker } of damaged.map(node))
      expect(store.flip({ log: broker!.controller.replica.number, index })).toBe(true);
    expect(site.await(recover(1))).toMatchObject({ ok: true });
    site.run(10_000);
    expect(node(1).broker?.controller.state.names).toContain("t");
    check();
  },
  60_000,
);

test("of equal copies of a log that is cut, one whose saved state is whole goes on", () => {
  using site = new Site(1);
  const { node, write, lose, recover, check } = formed(site, 5, [2]);
  site.await(write(1));
  for (const { controller } of site.brokers) controller.cutLog();
  site.run(1_000);
  lose([3, 4, 5]);
  expect(node(1).store.flipStates()).toBe(true);
  expect(site.await(recover(1))).toMatchObject({
    controller: { best: { replica: { nodeId: 2 } } },
  });
  site.run(10_000);
  check();
}, 60_000);
