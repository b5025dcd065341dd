// Requests that race for one topic through three nodes: nobody hears of a conflict that is none.

import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { startCluster, type TestCluster } from "../../src/testing/index.ts";

// An election of real nodes on a busy machine.
setDefaultTimeout(30_000);

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster();
});
afterAll(() => cluster[Symbol.asyncDispose]());

/** The same request to every node at once: status and JSON, by status. */
async function everywhere(method: string, path: string, body: unknown) {
  const answers = cluster.nodes.map(async (node) => {
    const headers = { "content-type": "application/json" };
    const answer = await node.fetch(path, { method, headers, body: JSON.stringify(body) });
    return { status: answer.status, json: (await answer.json()) as Record<string, unknown> };
  });
  return (await Promise.all(answers)).toSorted((a, b) => a.status - b.status);
}

const rounds = [1, 2, 3, 4, 5];

test("the first writes of a topic through all nodes are all taken", async () => {
  for (const round of rounds) {
    const path = `/v1/topics/written-${round}/records`;
    const answers = await everywhere("POST", path, { records: [{ value: "x" }] });
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
    expect(await cluster.read(`written-${round}`)).toHaveLength(3);
  }
});

test("PUT of a topic through all nodes creates it once and is content everywhere", async () => {
  for (const round of rounds) {
    const answers = await everywhere("PUT", `/v1/topics/ensured-${round}`, { partitions: 2 });
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 201]);
    expect(new Set(answers.map(({ json }) => json["topicId"])).size).toBe(1);
  }
});

test("POST of a topic through all nodes is refused to all but one, who can go on with the topic", async () => {
  for (const round of rounds) {
    const name = `posted-${round}`;
    const answers = cluster.nodes.map(async (node) => {
      const made = await node.fetch("/v1/topics", {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ name }),
      });
      return [made.status, (await node.fetch(`/v1/topics/${name}`)).status];
    });
    const found = (await Promise.all(answers)).toSorted(([a], [b]) => a - b);
    expect(found).toEqual([
      [201, 200],
      [409, 200],
      [409, 200],
    ]);
  }
});

test("of raises of the number of partitions none is lost to a smaller one", async () => {
  await cluster.createTopic("raised", { partitions: 1 });
  const totals = [3, 5, 4];
  const answers = cluster.nodes.map(async (node, i) => {
    const answer = await node.fetch("/v1/topics/raised", {
      method: "PATCH",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ partitions: totals[i] }),
    });
    const { partitions = 0 } = (await answer.json()) as { partitions?: number };
    return answer.status === 400 || partitions >= totals[i];
  });
  expect(await Promise.all(answers)).toEqual([true, true, true]);
  for (const node of cluster.nodes) {
    const headers = { "rivulet-consistency": "linearizable" };
    const answer = await node.fetch("/v1/topics/raised", { headers });
    expect(await answer.json()).toMatchObject({ partitions: 5 });
  }
});

test("writes while the topic is deleted create it anew", async () => {
  for (const round of rounds) {
    const path = `/v1/topics/deleted-${round}`;
    await everywhere("PUT", path, {});
    const deleted = cluster.nodes[0].fetch(path, { method: "DELETE" });
    const answers = await everywhere("POST", `${path}/records`, { records: [{ value: "x" }] });
    expect((await deleted).status).toBe(200);
    expect(answers.map(({ status }) => status)).toEqual([200, 200, 200]);
  }
});
