// What those who choose names, and nodes that answer nonsense, can do to the pages, the doctor and the bundle.

import { expect, setDefaultTimeout, test } from "bun:test";
import { targetOf } from "../../src/cli/node-visits.ts";
import { groupsInDetail } from "../../src/monitoring/kafka-survey.ts";
import { pageOf, readPage } from "../../src/monitoring/samples.ts";
import { runLine } from "../cli/memory-terminal.ts";

setDefaultTimeout(60_000);

test.each(["\r", "\u2028", "\n"])("a name with %j forges no sample for the doctor", (end) => {
  const group = `a${end}rivulet_disk_full 1${end}`;
  const samples = [{ name: "rivulet_group_members", labels: { group }, value: 1 }];
  expect(readPage(pageOf(samples, {}))).toEqual(samples);
});

test("groups with long names and many partitions neither blow up Kafka's page nor push others out", () => {
  const partitions = Array.from({ length: 100 }, () => ({ topic: "t" }));
  const long = Array.from({ length: 999 }, (_, at) => `${at}`.padEnd(1_000, "a"));
  const groups = [...long, "shop"].map((groupId) => ({ groupId, partitions }));
  const told = groupsInDetail(groups as never).map(({ groupId }) => groupId);
  expect(told).toContain("shop");
  expect(told.length).toBeLessThan(40);
});

const node = { nodeId: 2, state: "up", version: "1", http: null, kafka: null, peer: null } as const;

const tokenFor = (url: string, http: string) =>
  targetOf({ url, token: "key", fetch }, { nodeId: 1, nodes: [] }, { ...node, http })?.token;

test("a key that was given for https goes to no node in plain text", () => {
  expect([
    tokenFor("https://a", "https://b"),
    tokenFor("http://a", "http://b"),
    tokenFor("https://a", "http://b"),
    tokenFor("https://a", "https://b,c"),
  ]).toEqual(["key", "key", undefined, undefined]);
});

test("the doctor passes a node's warnings on, without their control characters", async () => {
  const answer = {
    nodeId: 2,
    nodes: [node],
    items: [],
    reason: null,
    warnings: ["cleanup is held\x1b[2J"],
  };
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json(answer),
  });
  const { out } = await runLine(`doctor --url ${server.url.origin}`);
  expect(out).toMatch(/^WARN +node 2 +status +cleanup is held/m);
  expect(out).not.toContain("\x1b");
});

test("the doctor advises no start of a node that is up, no key where none is refused, and hides no silence", async () => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      /metrics|alerts/.test(url)
        ? new Response("", { status: 502 })
        : Response.json({ nodeId: 2, nodes: [node, { ...node, nodeId: 3 }], reason: null }),
  });
  const { out } = await runLine(`doctor --url ${server.url.origin}`);
  expect(out).toMatch(/^FAIL +node 3 +ready .*\n +-> The cluster hears it/m);
  expect(out).toMatch(/^WARN +node 2 +metrics .*502/m);
  expect(out).not.toContain("API key");
  expect(out).toMatch(/^WARN +cluster +alerts .*502/m);
});

test.each([
  [503, "<html>No backend</html>"],
  [200, "null"],
])("a proxy's %d %s stops neither the doctor nor the bundle", async (status, body) => {
  const nodes = [{ ...node, version: "1\x1b[2J" }];
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      url.endsWith("/v1/cluster")
        ? Response.json({ nodeId: 2, nodes })
        : new Response(body, { status }),
  });
  const doctor = await runLine(`doctor --url ${server.url.origin}`);
  expect(doctor.out).toMatch(/^FAIL +node 2 +ready .*is a Rivulet node there/m);
  expect(doctor.out).not.toContain("\x1b");
  const { out } = await runLine(`bundle --url ${server.url.origin}`);
  expect(JSON.parse(out).nodes[0].ready.notTold).toContain("is a Rivulet node there");
});
