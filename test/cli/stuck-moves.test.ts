// What the commands show of a move whose target is down.

import { expect, test } from "bun:test";
import { runLine } from "./memory-terminal.ts";

const openDoor = (answer: (path: string) => object) =>
  Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: (request) => Response.json(answer(new URL(request.url).pathname)),
  });

test("cluster drain names a node that goes down while it waits, once", async () => {
  let looks = 0;
  using door = openDoor((path) =>
    path === "/v1/cluster"
      ? { nodes: [{ nodeId: 4, state: looks < 2 ? "up" : "down" }] }
      : { nodeId: 1, mode: "drain", pending: ++looks < 4 ? 1 : 0, replicas: 0, neededBy: 0 },
  );
  const { err } = await runLine(`cluster drain 1 --url ${door.url.origin}`);
  expect(err.split("\n").slice(0, 3)).toEqual([
    "Leaderships and replicas to move: 1 ...",
    "Leaderships and replicas to move: 1 ... Node 4 is down: a move may wait for it",
    "Drained node 1.",
  ]);
});

test("topics describe shows a replica that has not left yet", async () => {
  const items = [{ partition: 0, leader: 3, replicas: [4, 1, 2], inSyncReplicas: [1, 2, 3] }];
  using door = openDoor((path) =>
    path.endsWith("/partitions") ? { items, next: null } : { name: "t" },
  );
  const { out } = await runLine(`topics describe t --url ${door.url.origin}`);
  expect(out).toMatch(/0 +3 +4,1,2 \(leaving: 3\) /);
});
