// `cluster recover` while a partition is being moved. Whole nodes in virtual time.

import { expect, test } from "bun:test";

import { formed, topicId } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";

test.each([
  { best: "retained", first: [1, 3, 4], next: [5, 3, 4] },
  { best: "assigned", first: [1, 2, 3], next: [1, 4, 5] },
  { best: "one of two retained", first: [1, 2, 3], next: [3, 4, 5] },
])(
  "a move that is cancelled after a recovery takes back no replica but the chosen one: $best",
  ({ first, next }) => {
    using site = new Site(1);
    const { node, write, lose, recover, check } = formed(site, 5, [...first]);
    const retained = () => node(1).broker!.controller.state.topic("t")!.moves.get(0)!.retained;
    site.await(write(1));
    node(5).kill();
    // Not by move(), which refuses a silent node.
    const changes = [{ partition: 0, nodes: next, expected: first }];
    site.await(node(1).broker!.controller.submit({ kind: "assignReplicas", topicId, changes }));
    site.run(3_000);
    expect(retained()).not.toEqual([]);
    lose([3, 4]);
    expect(site.await(recover(1))).toMatchObject({
      partitions: [{ best: { replica: { nodeId: 1 } } }],
    });
    site.run(10_000);
    expect(retained()).toEqual(
      next.some((one) => one === 1) ? [] : [{ nodeId: 1, incarnation: 1 }],
    );
    expect(site.await(write(1))).toHaveProperty("offset");
    for (const lost of [3, 4, 5]) node(lost).start();
    const back = [{ partition: 0, nodes: first, expected: next }];
    const cancel = { kind: "assignReplicas", topicId, changes: back } as const;
    expect(site.await(node(1).broker!.controller.submit(cancel))).toMatchObject({ ok: true });
    check();
  },
  60_000,
);
