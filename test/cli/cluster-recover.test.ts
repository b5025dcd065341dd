// `cluster recover` against a scripted door.

import { expect, spyOn, test } from "bun:test";
import { systemWorld } from "../../src/world.ts";
import { runLine } from "./memory-terminal.ts";

test.each([
  ["the same nodes are left", [1, 2], 1],
  ["a survivor has stopped meanwhile", [1], 0],
])("after the id was typed, and %s", async (_, later, recoveries) => {
  const plans = [[1, 2], later];
  let posts = 0;
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method, url }) {
      if (url.endsWith("/readyz")) return Response.json({ ready: true });
      if (method === "POST") posts += 1;
      const controller = { node: 1, nextOffset: 0, lastTimestamp: null };
      return Response.json({ clusterId: "c", nodes: plans.shift(), controller, partitions: [] });
    },
  });
  const line = `cluster recover --accept-loss --url ${door.url.origin}`;
  const { code, err } = await runLine(line, { typed: true, input: "c\n" });
  expect(/restart node 1.*delete nothing/s.test(err)).toBe(recoveries === 1);
  expect({ posts, code }).toEqual({ posts: recoveries, code: 1 - recoveries });
});

const changed = { code: "precondition_failed", detail: "Cannot recover: other nodes are left" };
const unknownField = { code: "invalid_request", detail: "unknown", errors: [{}] };
const otherCluster = { code: "invalid_request", detail: "Cannot recover c: this is d" };
const [checked, unchecked] = [{ clusterId: "c", nodes: [1, 2] }, { clusterId: "c" }];

test.each([
  ["is taken", null, [1, 2], [checked], 0, "go on"],
  ["is refused", changed, [1], [checked], 1, "other nodes are left (precondition_failed)"],
  ["is for another cluster", otherCluster, [1, 2], [checked], 1, "this is d"],
  ["is unknown to 0.2.0", unknownField, [1, 2], [checked, unchecked], 0, "too old to check"],
  ["is unknown to 0.2.0, and has changed", unknownField, [1], [checked], 1, "Nothing was changed"],
])(
  "the list of survivors that was shown is sent, and %s",
  async (_, problem, later, sent, code, said) => {
    const plans = [[1, 2], later];
    const bodies: unknown[] = [];
    using door = Bun.serve({
      hostname: "127.0.0.1",
      port: 0,
      async fetch(request) {
        if (request.url.endsWith("/readyz")) return Response.json({ ready: true });
        if (request.method === "GET")
          return Response.json({
            clusterId: "c",
            nodes: plans.shift(),
            controller: null,
            partitions: [],
          });
        bodies.push(await request.json());
        if (problem === null || bodies.length > 1) return Response.json({});
        return Response.json(problem, { status: problem === changed ? 412 : 400 });
      },
    });
    const ran = await runLine(
      `cluster recover --accept-loss --cluster-id c --url ${door.url.origin}`,
    );
    expect({ bodies, code: ran.code }).toEqual({ bodies: sent, code });
    expect(ran.err).toContain(said);
  },
);

test("a node that does not get ready says why, and that the recovery was accepted", async () => {
  let now = 0;
  using _ = spyOn(systemWorld, "monotonic").mockImplementation(() => now);
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      if (!url.endsWith("/readyz"))
        return Response.json({ clusterId: "c", nodes: [1], controller: null, partitions: [] });
      now += 61_000;
      return Response.json({ ready: false, reason: "storage is full" }, { status: 503 });
    },
  });
  const { err } = await runLine(
    `cluster recover --accept-loss --cluster-id c --url ${door.url.origin}`,
  );
  expect(err).toContain("was accepted, but the node is not ready yet: storage is full");
});

test("a node whose disk is full is not waited for", async () => {
  let looks = 0;
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ url }) {
      if (!url.endsWith("/readyz"))
        return Response.json({ clusterId: "c", nodes: [1], controller: null, partitions: [] });
      looks += 1;
      return Response.json({ ready: looks > 1, storageFull: true }, { status: 503 });
    },
  });
  const { code, err } = await runLine(
    `cluster recover --accept-loss --cluster-id c --url ${door.url.origin}`,
  );
  expect({ code, looks }).toEqual({ code: 1, looks: 1 });
  expect(err).toContain("was accepted and goes on, but this node's disk is full");
});

test("intact partitions are named apart from those that may have lost writes", async () => {
  const copy = { node: 1, nextOffset: 7, lastTimestamp: 1 };
  const partitions = [true, false].map((intact, partition) => ({
    topic: "t",
    partition,
    intact,
    ...copy,
  }));
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ clusterId: "c", nodes: [1], controller: copy, partitions }),
  });
  const { err } = await runLine(`cluster recover --url ${door.url.origin}`);
  expect(err.match(/^t-\d/gm)).toEqual(["t-1"]);
  expect(err).toMatch(/^Intact.*: t-0$/m);
  expect(err).toMatch(/intact or not.*one copy.*offsets jump/);
});

test("the user's partitions are named before the node's own", async () => {
  const copy = { node: 1, nextOffset: 7, lastTimestamp: 1 };
  const partitions = ["__consumer_offsets", "t"].flatMap((topic) =>
    [true, false].map((intact, partition) => ({ topic, partition, intact, ...copy })),
  );
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ clusterId: "c", nodes: [1], controller: copy, partitions }),
  });
  const { err } = await runLine(`cluster recover --url ${door.url.origin}`);
  expect(err.match(/^\w+-\d/gm)).toEqual(["t-1", "__consumer_offsets-1"]);
  expect(err).toMatch(/^Intact.*: t-0, __consumer_offsets-0$/m);
});

test("of many internal partitions those are listed that have records or no copy", async () => {
  const partitions = ["__consumer_offsets", "t"].flatMap((topic) =>
    Array.from({ length: 50 }, (_, partition) => ({
      topic,
      partition,
      node: partition === 40 ? null : 1,
      nextOffset: partition === 30 ? 7 : 0,
      lastTimestamp: null,
    })),
  );
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ clusterId: "c", nodes: [1], controller: null, partitions }),
  });
  const { err } = await runLine(`cluster recover --url ${door.url.origin}`);
  expect(err.match(/^t-\d/gm)).toHaveLength(50);
  expect(err.match(/^__\S+/gm)).toEqual(["__consumer_offsets-30", "__consumer_offsets-40"]);
  expect(err).toContain("48 internal partitions");
});

test.each([
  [true, { node: null, nextOffset: 0, lastTimestamp: null }],
  [true, { node: 1, nextOffset: 100_000_000, lastTimestamp: null }],
  [false, { node: 1, nextOffset: 7, lastTimestamp: 1 }],
])("it warns that offsets may be given out twice: %p for %j", async (warns, copy) => {
  const partitions = [{ topic: "t", partition: 0, ...copy }];
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ clusterId: "c", nodes: [1], controller: null, partitions }),
  });
  const { err } = await runLine(`cluster recover --url ${door.url.origin}`);
  expect(err.includes("given out a second time")).toBe(warns);
});

test("damaged offsets are named before, and those that stay lost afterwards", async () => {
  const copy = { topic: "t", partition: 0, node: 1, nextOffset: 20, lastTimestamp: 1 };
  const damaged = [
    { offset: 1, endOffset: 5 },
    { offset: 9, endOffset: 10 },
  ];
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method, url }) {
      if (url.endsWith("/readyz")) return Response.json({ ready: true });
      const lostOffsets = method === "GET" ? damaged : [{ offset: 3, endOffset: 5 }];
      const partitions = [{ ...copy, lostOffsets }];
      return Response.json({ clusterId: "c", nodes: [1], controller: null, partitions });
    },
  });
  const line = `cluster recover --accept-loss --cluster-id c --url ${door.url.origin}`;
  const { err } = await runLine(line);
  expect(err).toMatch(/are damaged.*\n {2}t-0: 1 to 4, 9\n[^]*stay lost.*\n {2}t-0: 3 to 4\n/);
  expect((await runLine(`${line} --json`)).out).toContain('[{"offset":3,"endOffset":5}]');
});

test.each([
  ["goes on until the copies are read", [1, 2], 3, 0],
  ["ends when a survivor has stopped meanwhile", [1], 1, 1],
])("the command %s", async (_, later, postsWanted, code) => {
  let posts = 0;
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch({ method, url }) {
      if (url.endsWith("/readyz")) return Response.json({ ready: true });
      if (method === "POST" && ++posts < 3)
        return Response.json({ code: "policy_violation", unreadBytes: 9e9 }, { status: 409 });
      const nodes = posts === 0 ? [1, 2] : later;
      return Response.json({ clusterId: "c", nodes, controller: null, partitions: [] });
    },
  });
  const ran = await runLine(
    `cluster recover --accept-loss --cluster-id c --url ${door.url.origin}`,
  );
  expect(ran.err).toContain("Searching the copies for damage");
  expect({ posts, code: ran.code }).toEqual({ posts: postsWanted, code });
});
