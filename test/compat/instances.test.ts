// Consumer instances in a cluster: through any node, beyond a node's death, and within their bounds.

import { afterAll, expect, test } from "bun:test";
import { instanceLimits, Instances } from "../../edge/server/compat/kafka-rest/instances.ts";
import { createDoor } from "../edge/web-door.ts";
import { instancesTopic } from "../../src/cluster/topic-names.ts";
import { startCluster, type TestNode } from "../../src/testing/index.ts";
import { systemWorld, withWallClock, type World } from "../../src/world.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { proxyAt } from "./rest.ts";

const cluster = await startCluster({
  settings: {
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.heartbeat.interval.ms": "500",
  },
});
afterAll(() => cluster[Symbol.asyncDispose]());
const running = () => cluster.nodes.filter((node) => node.isRunning);
const { instance, produce } = proxyAt(() => running().map(({ url }) => url));

/** A second door of the node, without sockets. */
function doorBeside(node: TestNode, world: World) {
  const { broker } = node.running!;
  const instances = new Instances(world, broker);
  const options = { instances: () => Promise.resolve(instances) };
  return createDoor({ broker, slabs: broker.internals.slabs, world, options });
}

async function subscribed(group: string, topic: string, config: object = {}) {
  const made = await instance(group, config);
  await made.ask("POST /subscription", { topics: [topic] });
  return made;
}

test("two members share a topic, each request at another node, and no record comes twice", async () => {
  await cluster.createTopic("shared", { partitions: 4 });
  const members = [await subscribed("g", "shared"), await subscribed("g", "shared")];
  const seen: unknown[][] = [[], []];
  let written = 0;
  while (seen.some((own) => own.length < 4) || seen.flat().length < written) {
    if (seen.some((own) => own.length < 4)) await produce("shared", written++, written++);
    for (const [at, member] of members.entries())
      seen[at].push(...(await member.values("timeout=0")));
  }
  expect(seen.flat().toSorted((a, b) => Number(a) - Number(b))).toEqual([...Array(written).keys()]);
  for (const member of members) await member.ask("DELETE ");
  const group = await fetch(`${running()[0].url}/v1/groups/g`);
  expect(await group.json()).toMatchObject({ members: [], lag: 0 });
}, 60_000);

test("requests to one instance at the same time get different records", async () => {
  await produce("raced", 0, 1, 2, 3, 4, 5);
  const own = await subscribed("raced", "raced");
  const pages = await Promise.all(
    Array.from({ length: 6 }, () => own.values("max_bytes=1&timeout=20000")),
  );
  expect(
    pages
      .flat()
      .map(Number)
      .toSorted((a, b) => a - b),
  ).toEqual([0, 1, 2, 3, 4, 5]);
}, 60_000);

test("an answer that broke off is given again; so is one whose node died, and nothing before it", async () => {
  await produce("kept", 1);
  const own = await subscribed("kept", "kept");
  expect(await own.values()).toEqual([1]);
  await produce("kept", 2);
  const leader = await cluster.leaderOf(instancesTopic, 0);
  const node = cluster.nodes.find(({ id }) => id === leader)!;
  const target = `/compat/rest-proxy${own.path}/records?timeout=10000`;
  const door = doorBeside(node, systemWorld);
  const unread = () => door.fetch(new Request(`${node.url}${target}`));
  await (await unread()).body!.cancel();
  expect(await own.values()).toEqual([2]);
  await produce("kept", 3);
  await unread();
  await cluster.kill(node.id);
  let told;
  do told = await own.ask("GET /records?timeout=10000");
  while (told.status >= 500);
  expect(told.body).toMatchObject([{ value: 3 }]);
  door.close();
  await cluster.restart(node.id);
}, 60_000);

test("an instance that is not used expires, and a later write takes it away", async () => {
  let aheadMs = 0;
  const world = withWallClock(systemWorld, () => Date.now() + aheadMs);
  const own = await instance("idle", { name: "one" });
  async function statusOf(path: string, method: string): Promise<number> {
    const door = doorBeside(running()[0], world);
    const { status } = await door.fetch(
      new Request(`http://localhost/compat/rest-proxy${path}`, { method }),
    );
    door.close();
    return status;
  }
  for (const [idleMs, status] of [
    [250_000, 200],
    [250_000, 200],
    [340_000, 404],
  ]) {
    aheadMs += idleMs;
    expect(await statusOf(`${own.path}/subscription`, "GET")).toBe(status);
  }
  expect(await statusOf("/consumers/later", "POST")).toBe(200);
  // By the nodes' own clock it would still be there.
  expect((await own.ask("GET /subscription")).status).toBe(404);
}, 60_000);

test("an instance is its maker's alone, and a principal has a bounded number", async () => {
  await using node = await startSecureNode();
  const [ann, bob] = await Promise.all(
    ["ann", "bob"].map(async (user) => {
      await node.allow(user, "read", "group", "g");
      return proxyAt(() => [node.url], await node.keyOf(user));
    }),
  );
  const own = await ann.instance("g", { name: "one" });
  expect((await bob.ask(`DELETE ${own.path}`)).status).toBe(404);
  const statuses = [];
  while (statuses.length < instanceLimits.ofPrincipal.countMax) {
    const some = Array.from({ length: 100 }, () => ann.ask("POST /consumers/g"));
    statuses.push(...(await Promise.all(some)).map(({ status }) => status));
  }
  expect(statuses.filter((status) => status !== 200)).toEqual([409]);
  expect((await bob.ask("POST /consumers/g", { name: "one" })).status).toBe(200);
}, 60_000);

test("below level 3 it says why there are no instances", async () => {
  await using node = await startSecureNode({ program: { levels: [2, 2] } });
  const { status, body } = await proxyAt(() => [node.url], node.admin).ask("POST /consumers/g");
  expect([status, body["message"]]).toEqual([409, expect.stringContaining("level 2")]);
});
