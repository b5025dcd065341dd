// Rivulet-Session over four nodes that hear each other late: whoever brings it reads its own writes at any of them.

import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { startCluster, type TestCluster, type TestNode } from "../../src/testing/index.ts";

// An election of real nodes on a busy machine.
setDefaultTimeout(30_000);

const delayMs = 15;
let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startCluster({ nodes: 4 });
  await cluster.createTopic("t", { partitions: 2 });
  await cluster.send("t", { value: "first" });
  // Followers hear of a commit so much later than the writer.
  cluster.delay(delayMs);
});
afterAll(() => cluster[Symbol.asyncDispose]());

const sessionOf = (answer: Response): string => answer.headers.get("rivulet-session") ?? "none";

async function ask(node: TestNode, line: string, session: string, body?: unknown) {
  const [method, path] = line.split(" ");
  const headers: Record<string, string> = { "content-type": "application/json" };
  if (session !== "") Object.assign(headers, { "rivulet-session": session });
  const answer = await node.fetch(path, { method, headers, body: JSON.stringify(body) });
  const json = (await answer.json()) as Record<string, unknown>;
  return { status: answer.status, json, session: sessionOf(answer) };
}

let writes = 0;

/** A record written through each node in turn; its value, and the session that the answer told. With acks=1 through its
 *  leader, whose followers get it late: the answer comes long before any node shows the record. */
async function write(acks: "all" | "1" = "all") {
  const value = `v${(writes += 1)}`;
  const partition = writes % 2;
  const node =
    acks === "1" ? cluster.node(await cluster.leaderOf("t", partition)) : cluster.nodes[writes % 4];
  const path = `/v1/topics/t/partitions/${partition}/records?acks=${acks}`;
  if (acks === "1") cluster.delay(250);
  const { status, session } = await ask(node, `POST ${path}`, "", { records: [{ value }] });
  cluster.delay(delayMs);
  expect(status).toBe(200);
  return { value, session };
}

for (const consistency of ["local", "leader", "linearizable"])
  test(`a write is read at every node, ${consistency}`, async () => {
    // What a majority has acknowledged, its leader shows without a session too. A linearizable read needs none even for
    // acks=1, for its question travels behind the record: it is here to show that a session does it no harm.
    for (const acks of ["all", "1", "all", "1", "all"] as const) {
      const { value, session } = await write(acks);
      const read = cluster.nodes.map(async (node) => {
        const headers = { "rivulet-session": session, "rivulet-consistency": consistency };
        const answer = await node.fetch("/v1/topics/t/records", { headers });
        const { records } = (await answer.json()) as { records: { value: string }[] };
        return records.some((record) => record.value === value);
      });
      expect(await Promise.all(read)).toEqual([true, true, true, true]);
    }
  });

test("offsets, lines and tails have seen it too", async () => {
  for (const node of cluster.nodes) {
    const { value, session } = await write();
    const headers = { "rivulet-session": session, "rivulet-consistency": "local" };
    const offsets = await node.fetch("/v1/topics/t/offsets?at=latest", { headers });
    const { items } = (await offsets.json()) as { items: { offset: number }[] };
    // One record was there before.
    expect(items[0].offset + items[1].offset).toBe(writes + 1);
    const lines = { headers: { ...headers, accept: "application/x-ndjson" } };
    expect(await (await node.fetch("/v1/topics/t/records", lines)).text()).toContain(value);
    const tail = await node.fetch("/v1/topics/t/tail?last=1", { headers });
    const reader = tail.body!.getReader();
    let heard = "";
    while (!heard.includes(value)) heard += new TextDecoder().decode((await reader.read()).value);
    await reader.cancel();
  }
});

test("what one answer showed, the next one shows at any node, whatever was written between", async () => {
  let session = (await write()).session;
  let seen = 0;
  for (let round = 0; round < 12; round += 1) {
    if (round % 3 === 0) await write();
    const read = await ask(cluster.nodes[round % 4], "GET /v1/topics/t/records", session);
    const { length } = read.json["records"] as unknown[];
    expect(length).toBeGreaterThanOrEqual(seen);
    seen = length;
    session = read.session;
  }
});

test("a new topic, its partitions and its configs are known to every node that is shown the session", async () => {
  const [one, two, three] = cluster.nodes;
  const made = await ask(one, "POST /v1/topics", "", { name: "new" });
  expect(made.status).toBe(201);
  expect((await ask(two, "GET /v1/topics/new/records", made.session)).status).toBe(200);
  expect((await ask(three, "GET /v1/topics/new", made.session)).status).toBe(200);
  const { topicId } = made.json;
  const again = await ask(one, "POST /v1/topics", "", { name: "newer" });
  const byId = `GET /v1/topic-ids/${String(again.json["topicId"])}/records`;
  expect((await ask(two, byId, again.session)).status).toBe(200);
  const raised = await ask(two, "PATCH /v1/topics/new", made.session, { partitions: 4 });
  const path = "POST /v1/topics/new/partitions/3/records";
  const written = await ask(three, path, raised.session, { records: [{ value: "x" }] });
  expect(written.status).toBe(200);
  const changed = { "retention.ms": 5_000 };
  const altered = await ask(one, "PATCH /v1/topics/new/configs", raised.session, changed);
  const found = await ask(three, "GET /v1/topics/new", altered.session);
  expect(found.json).toMatchObject({ topicId, configs: { "retention.ms": "5000" } });
});

test("a topic that was made a moment ago is found at every node without a session", async () => {
  for (const [i, node] of cluster.nodes.entries()) {
    const name = `fresh-${i}`;
    const { json } = await ask(node, "POST /v1/topics", "", { name });
    const paths = [
      `topics/${name}`,
      `topics/${name}/records`,
      `topic-ids/${String(json["topicId"])}`,
    ];
    const found = cluster.nodes.flatMap((other) =>
      paths.map(async (path) => (await other.fetch(`/v1/${path}`)).status),
    );
    expect(new Set(await Promise.all(found))).toEqual(new Set([200]));
    const headers = { "rivulet-consistency": "linearizable", "content-type": "application/json" };
    const body = JSON.stringify({ "retention.ms": 5_000 + i });
    await node.fetch(`/v1/topics/${name}/configs`, { method: "PATCH", headers, body });
    const other = cluster.nodes[(i + 1) % 4];
    const described = await (await other.fetch(`/v1/topics/${name}`, { headers })).json();
    expect(described).toMatchObject({ configs: { "retention.ms": String(5_000 + i) } });
  }
});

test("the client carries it by itself, whichever nodes answer", async () => {
  let asked = 0;
  const client = connect("http://cluster.test", {
    headers: { "rivulet-consistency": "local" },
    fetch: (url, init) => {
      const { pathname, search } = new URL(url);
      return cluster.nodes[(asked += 1) % 4].fetch(pathname + search, init);
    },
  });
  for (let round = 0; round < 12; round += 1) {
    const topic = `sent-${round % 3}`;
    const { offset } = await client.send(topic, { value: "x" });
    const { records } = await client.read(topic);
    expect(records).toHaveLength(offset + 1);
  }
});

test("a token that is none is refused", async () => {
  const bad = await ask(cluster.nodes[0], "GET /v1/topics/t/records", "AQAB");
  expect(bad.json).toMatchObject({ status: 400, code: "invalid_request" });
});
