// What a node or a leader did not tell is not passed over in silence.

import { expect, test } from "bun:test";
import { runLine } from "./memory-terminal.ts";

/** Runs the command at a door that has these answers, by path. */
async function runAt(line: string, answers: Readonly<Record<string, object>>) {
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch: ({ url }) => Response.json(answers[new URL(url).pathname] ?? {}),
  });
  return await runLine(`${line} --url ${door.url.origin}`);
}

test.each([
  ["", 0],
  ["", 3],
  [" --json", 0],
])("groups describe%s fails where a lag of %d is only a part", async (flag, lag) => {
  const partitions = [
    { topic: "t", partition: 0, offset: 5, highWatermark: 5 + lag, lag, lagMs: lag },
    { topic: "t", partition: 1, offset: 5, highWatermark: 0, lag: 0, lagMs: null },
  ];
  const group = { name: "g", members: [], partitions, lag, lagMs: lag || null, rebalance: null };
  const { code, out, err } = await runAt(`groups describe g${flag}`, { "/v1/groups/g": group });
  expect(out).not.toBe("");
  expect(err).toBe("The lag may be larger: 1 partition cannot be read, such as t-1");
  expect(code).toBe(1);
});

test("topics describe --json says whose offsets no leader has told", async () => {
  const items = [[1], []].map((inSyncReplicas, partition) => {
    return { partition, replicas: [1], inSyncReplicas };
  });
  const { err } = await runAt("topics describe t --json", {
    "/v1/topics/t": { name: "t" },
    "/v1/topics/t/partitions": { items, next: null },
  });
  expect(err).toBe("No leader has told the offsets and the size of partition 1");
});

test("cluster rebalance names a node that its plan leaves out", async () => {
  const nodes = [{ nodeId: 1, bytes: 0, capacityBytes: 1, load: 0 }];
  const { err } = await runAt("cluster rebalance", {
    "/v1/cluster": { nodes: [{ nodeId: 1 }, { nodeId: 2 }] },
    "/v1/cluster/rebalance": { nodes, moves: [] },
  });
  expect(err).toBe("Node 2 did not answer: its disk and load are left out of the plan");
});
