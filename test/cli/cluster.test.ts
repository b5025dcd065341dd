// rivulet cluster, against a door that answers what a test wants; and amounts as people read them.

import { afterEach, describe, expect, test } from "bun:test";
import { addingCommand } from "../../src/cli/cluster-answers.ts";
import { byteText, timeText } from "../../src/cli/format.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "./memory-terminal.ts";

interface Asked {
  readonly line: string;
  readonly body: unknown;
}

/** So often a removal is answered that it is not over yet. */
let drains = 0;
let door: ReturnType<typeof Bun.serve> | null = null;
afterEach(() => door?.stop(true));

/** A door that tells of these nodes; what else it is asked is kept. */
function openDoor(told: {
  nodes?: object[];
  items?: object[];
  leader?: number | null;
  /** Which of the changes, counted from 1, times out. */
  failing?: number;
  level?: object;
  warnings?: string[];
  storageFull?: true;
  /** Left out: the node fails to tell of its maintenance. */
  obstacles?: object[];
  replicas?: number;
}) {
  const asked: Asked[] = [];
  const members = [
    { nodeId: 1, voter: true, inSync: true, lagEntries: 0, lagMs: 0 },
    { nodeId: 2, voter: true, inSync: false, lagEntries: 20, lagMs: 31_000 },
    { nodeId: 3, voter: false, inSync: false, lagEntries: 5, lagMs: 10 },
  ];
  const { leader = 1, items = [], nodes = [node(1), node(2)] } = told;
  door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    async fetch(request) {
      const { pathname, search, searchParams } = new URL(request.url);
      if (pathname === "/v1/cluster")
        return Response.json({
          clusterId: "c-1",
          nodeId: 1,
          nodes,
          level: { ...atRest, ...told.level },
          partitions: items.length,
          controller: {
            leader,
            term: 4,
            joint: false,
            members,
          },
        });
      if (pathname === "/v1/cluster/partitions") return Response.json(pageOf(items, searchParams));
      if (pathname === "/v1/cluster/invitations") return Response.json({ invitation: "line" });
      if (pathname === "/v1/alerts") return Response.json({ items: [] });
      if (pathname === "/readyz")
        return Response.json(
          { warnings: told.warnings, storageFull: told.storageFull },
          { status: 503 },
        );
      if (pathname.endsWith("/maintenance"))
        return Response.json(
          {
            nodeId: Number(pathname.split("/").at(-2)),
            obstacles: told.obstacles,
            replicas: told.replicas,
          },
          { status: told.obstacles ? 200 : 503 },
        );
      const text = await request.text();
      asked.push({
        line: `${request.method} ${pathname}${search}`,
        body: text === "" ? null : JSON.parse(text),
      });
      if (pathname === "/v1/cluster/level") return Response.json({ ...atRest, level: 3 });
      if (asked.length === told.failing)
        return Response.json({ code: "request_timed_out", detail: "Silent" }, { status: 504 });
      return Response.json({ state: drains-- > 0 ? "draining" : "removed" });
    },
  });
  return { asked, url: `http://127.0.0.1:${door.port}` };
}

function pageOf(all: readonly object[], query: URLSearchParams) {
  const first = Number(query.get("after"));
  const end = first + Number(query.get("limit"));
  return {
    items: all.slice(first, end),
    total: all.length,
    next: end < all.length ? `${end}` : null,
  };
}

const waits = { held: false, next: null, missing: [], risesAt: null };
const atRest = { level: 2, version: "1.0", ...waits };

const node = (nodeId: number, more: object = {}) => ({
  nodeId,
  version: "1.0",
  levels: [2, 3],
  state: "up",
  region: null,
  replicas: 7,
  leads: nodeId,
  http: `http://127.0.0.1:${7479 + nodeId}`,
  peer: `127.0.0.1:${7489 + nodeId}`,
  ...more,
});

describe("cluster status", () => {
  test("shows nodes, the controller and what is not well", async () => {
    const members = [{ nodeId: 2, voter: true, inSync: true, lagEntries: 0, lagMs: 0 }];
    const items = [
      { topic: "a", partition: 0, leader: 2, term: 7, assigned: [2], members },
      { topic: "a", partition: 1, leader: null, term: 7, assigned: [1], members: [] },
    ];
    const { url } = openDoor({ nodes: [node(1), node(2, { state: "down", http: null })], items });
    const { code, out } = await runLine(`cluster status --url ${url}`);
    expect(out).toMatch(/^1 +up +1 +7 +http:\/\/127\.0\.0\.1:7480 +127\.0\.0\.1:7490 +1\.0 +-$/m);
    expect(out).toMatch(/^2 +down +2 +7 +- /m);
    expect(out).toContain(
      "controller  led by node 1 in term 4; members 1, 2 (20 entries behind for 31 s), 3 (learner)",
    );
    expect(out).toContain("partitions  2; 1 without a leader");
    expect(out).toContain("  a-1: NO LEADER");
    expect(out).not.toContain("a-0");
    expect(code).toBe(1);
  });

  test("finds a partition without a leader behind the first page", async () => {
    const row = { topic: "a", leader: 1, term: 7, assigned: [1], members: [] };
    const led = Array.from({ length: 1_000 }, (_, partition) => ({ ...row, partition }));
    const { url } = openDoor({ items: [...led, { ...row, partition: 1_000, leader: null }] });
    const { code, out } = await runLine(`cluster status --url ${url}`);
    expect(out).toEndWith("1001; 1 without a leader\n  a-1000: NO LEADER\n");
    expect(code).toBe(1);
  });

  test("does not say all is well while a dead node has every record of an idle partition", async () => {
    const members = [1, 2].map((nodeId) => ({ nodeId, voter: true, inSync: true }));
    const row = { topic: "a", leader: 1, term: 7, members };
    const items = [[1], [1, 2]].map((assigned, partition) => ({ ...row, partition, assigned }));
    const { url } = openDoor({ nodes: [node(1), node(2, { state: "down" })], items });
    const { out } = await runLine(`cluster status --url ${url}`);
    expect(out).toEndWith("partitions  2; 1 with a replica on a node that is down\n");
  });

  test("warns of the node's full disk, though all partitions are led", async () => {
    const { url } = openDoor({ storageFull: true });
    expect((await runLine(`cluster status --url ${url}`)).out).toContain(
      "WARNING: This node's disk is full",
    );
  });

  test("shows the node's warnings, also while it is not ready", async () => {
    const { url } = openDoor({ warnings: ["The metadata does not survive the loss of us"] });
    const { out, code } = await runLine(`cluster status --url ${url}`);
    expect(out).toContain("\nWARNING: The metadata does not survive the loss of us\n");
    expect(code).toBe(0);
  });

  test("names the user's partitions before the node's own", async () => {
    const row = { leader: null, term: 7, assigned: [2], members: [] };
    const items = ["__consumer_offsets", "orders"].flatMap((topic) =>
      Array.from({ length: 19 }, (_, partition) => ({ ...row, topic, partition })),
    );
    const { out } = await runLine(`cluster status --url ${openDoor({ items }).url}`);
    expect(out).toContain("leader\n  orders-0: NO LEADER");
    expect(out).toEndWith("  orders-18: NO LEADER\n  __consumer_offsets-0: NO LEADER\n");
  });

  test("shows a replica that does not vote yet, and no reader", async () => {
    const members = [1, 2].map((nodeId) => ({ nodeId, voter: nodeId === 1, inSync: nodeId === 1 }));
    const row = { topic: "a", leader: 1, term: 7, members };
    const items = [[1], [1, 2]].map((assigned, partition) => ({ ...row, partition, assigned }));
    const { out } = await runLine(`cluster status --url ${openDoor({ items }).url}`);
    expect(out).toContain("2; 1 with a replica that is still to be copied\n  a-1: led by node 1");
  });

  test("counts a partition below its factor, and one whose new replica is no member yet", async () => {
    const members = [{ nodeId: 1, voter: true, inSync: true }];
    const row = { topic: "a", leader: 1, term: 7, members, replicationFactor: 2 };
    const items = [[1], [1, 2]].map((assigned, partition) => ({ ...row, partition, assigned }));
    const { out } = await runLine(`cluster status --url ${openDoor({ items }).url}`);
    expect(out).toContain("2; 2 with a replica that is still to be copied\n");
    expect(out).toContain("a-0: led by node 1 in term 7; members 1; 2 replicas are wanted\n");
  });

  test("of a node that is alone is well", async () => {
    await using broker = await startBroker();
    const { code, out } = await runLine(`cluster status --url ${broker.url}`);
    expect(out).toContain("partitions  0, all led");
    expect(code).toBe(0);
    const { out: json } = await runLine(`cluster status --url ${broker.url} --json`);
    expect(JSON.parse(json)).toMatchObject({ nodes: [{ nodeId: 1 }], partitionList: [] });
  });
});

describe("cluster add", () => {
  test("prints the command of the next node on this machine", async () => {
    const { url } = openDoor({});
    const { out, err, code } = await runLine(`cluster add --url ${url}`);
    expect(out).toBe(
      "rivulet start --data ./rivulet-data-3 --http 127.0.0.1:7482 --peer 127.0.0.1:7492 --join http://127.0.0.1:7480\n",
    );
    expect(err).toContain("Give it the --config");
    expect(code).toBe(0);
  });

  test.each(["add", "invite"])(
    "%s names the options that a node does not inherit",
    async (verb) => {
      const { err } = await runLine(`cluster ${verb} --url ${openDoor({}).url}`);
      for (const flag of ["--kafka", "--auth", "--secrets", "--plugins"])
        expect(err).toContain(flag);
    },
  );

  test.each([
    ["0.0.0.0:1", true],
    ["127.0.0.1:1", false],
  ])("beside Kafka at %s the doctor warns of a node on loopback: %p", async (kafka, warns) => {
    const nodes = [kafka, "127.0.0.1:2"].map((kafka, at) =>
      node(at + 1, { kafka, http: null, peer: null }),
    );
    const { out } = await runLine(`doctor --url ${openDoor({ nodes }).url}`);
    expect(out).toContain("2, none down");
    expect(/WARN .* on loopback at node 2\n/.test(out)).toBe(warns);
  });

  test.each([
    ["127.0.0.1 127.0.0.2 localhost", "WARN", "1"],
    ["a.invalid a.invalid b.invalid", "WARN", "2"],
    ["a.invalid a.invalid b.invalid c.invalid", "WARN", "3"],
    ["a.invalid b.invalid c.invalid", "ok", "3"],
  ])("the doctor counts the machines of peers at %s: %s", async (hosts, verdict, count) => {
    const nodes = hosts
      .split(" ")
      .map((host, at) => node(at + 1, { kafka: null, http: null, peer: `${host}:${at + 1}` }));
    const { out } = await runLine(`doctor --url ${openDoor({ nodes }).url}`);
    expect(out).toMatch(new RegExp(`^${verdict} +cluster +machines +${count},`, "m"));
  });

  test("joins through a node that is up, in a folder that no member has", async () => {
    const { url } = openDoor({ nodes: [node(1, { state: "down" }), node(3), node(4)] });
    expect((await runLine(`cluster add --url ${url}`)).out).toBe(
      "rivulet start --data ./rivulet-data-5 --http 127.0.0.1:7484 --peer 127.0.0.1:7494 --join http://127.0.0.1:7482\n",
    );
  });

  test("names a region, and the status warns of a node that came without one", async () => {
    const nodes = [node(1, { region: "eu/a" }), node(2, { region: "us" }), node(3)];
    const { url } = openDoor({ nodes });
    expect((await runLine(`cluster add --url ${url}`)).out).toEndWith(" --region eu/a\n");
    expect((await runLine(`cluster status --url ${url}`)).out).toContain("Node 3 has no region");
    nodes[1] = node(2, { region: "eu/b" });
    expect((await runLine(`cluster status --url ${url}`)).out).not.toContain("no region");
  });

  test("is advised on HTTPS too, which need not be that of --secure", () => {
    expect(addingCommand("https://n1")).toMatch(/cluster invite.*without --secure.*cluster add/);
  });

  test("gives --join one URL, though --url has several", async () => {
    const { url } = openDoor({ nodes: [node(1, { http: null })] });
    const { out } = await runLine(`cluster add --url ${url},http://127.0.0.1:1`);
    expect(out).toEndWith(` --join ${url}\n`);
  });

  test("leaves places for a node on another machine", async () => {
    const nodes = [node(1, { http: "http://n1.example:7480", peer: "n1.example:7490" })];
    const { url } = openDoor({ nodes });
    const { out } = await runLine(`cluster add --url ${url}`);
    expect(out).toContain(
      "--peer HOST:7490 --cluster-secret-file FILE --join http://n1.example:7480",
    );
  });

  test("says what a node that is alone needs first", async () => {
    const { url } = openDoor({ nodes: [node(1, { peer: null })] });
    const { err, code } = await runLine(`cluster add --url ${url}`);
    expect(err).toContain("rivulet start --peer 127.0.0.1:7490");
    expect(code).toBe(1);
  });
});

describe("cluster remove", () => {
  test("removes a node that is down; one that is up only with --yes", async () => {
    const { url, asked } = openDoor({ nodes: [node(1), node(2, { state: "down" })] });
    const refused = await runLine(`cluster remove 1 --url ${url}`);
    expect(refused.err).toContain("rivulet cluster remove 1 --yes");
    expect(refused.code).toBe(1);
    expect(asked).toEqual([]);
    expect((await runLine(`cluster remove 2 --url ${url}`)).code).toBe(0);
    drains = 1;
    const slow = await runLine(`cluster remove 1 --yes --url ${url}`);
    expect(slow.err).toContain(
      "The replicas of node 1 are being moved ... Node 2 is down: a move may wait for it\nRemoved node 1.",
    );
    expect((await runLine(`cluster remove 1 --force --url ${url}`)).code).toBe(0);
    expect(asked.map(({ line }) => line)).toEqual([
      "DELETE /v1/cluster/nodes/2",
      "DELETE /v1/cluster/nodes/1",
      "DELETE /v1/cluster/nodes/1",
      "DELETE /v1/cluster/nodes/1?force=true",
    ]);
  });

  test.each([
    [1, 1],
    [2, 0],
  ])("waits through a timeout only once it has begun: at request %d", async (failing, wanted) => {
    const { url } = openDoor({ failing });
    drains = failing - 1;
    const { err, code } = await runLine(`cluster remove 2 --yes --url ${url}`);
    expect(err).toContain("Silent");
    expect(code).toBe(wanted);
  });

  test("counts the replicas that are left", async () => {
    const { url } = openDoor({ obstacles: [], replicas: 7 });
    drains = 1;
    expect((await runLine(`cluster remove 2 --yes --url ${url}`)).err).toContain(", 7 left ...");
  });

  test("names another node that is down, for which a move may wait", async () => {
    const down = { state: "down" };
    const nodes = [node(1), node(2, down), node(3, down), node(4, { ...down, absent: true })];
    const { url } = openDoor({ nodes });
    drains = 1;
    const { err } = await runLine(`cluster remove 2 --url ${url}`);
    expect(err).toContain("being moved ... Node 3 is down: a move may wait for it\n");
  });

  test("says, like the status, that a deletion waits for the node", async () => {
    const nodes = [node(1), node(2, { state: "down", unconfirmedDeletions: 3 })];
    const { url } = openDoor({ nodes });
    const told =
      /Node 2 has not confirmed the deletion of 3 topics.*\n.*cluster remove 2 --force\n/;
    expect((await runLine(`cluster status --url ${url}`)).out).toMatch(told);
    drains = 1;
    const { err } = await runLine(`cluster remove 2 --url ${url}`);
    expect(err).toMatch(told);
    expect(err).not.toContain("being moved");
  });

  test.each([
    ["up", "stays", /cannot leave node 2.*\n {2}a \(partition 0\): why\n/],
    ["down", "needed", /a \(partition 0\): why\n.*\n.*remove 2 --force.*cluster recover\n/],
    ["up", "needed", /^The replicas of node 2 are being moved ...\nRemoved/],
  ])("of a node that is %s tells what an obstacle '%s' means", async (state, kind, text) => {
    const obstacles = [{ topic: "a", partitions: [0], kind, detail: "why" }];
    const { url } = openDoor({ nodes: [node(1), node(2, { state })], obstacles });
    drains = 1;
    expect((await runLine(`cluster remove 2 --yes --url ${url}`)).err).toMatch(text);
  });

  test("of the only node is refused by the node", async () => {
    await using broker = await startBroker();
    const { err, code } = await runLine(`cluster remove 1 --yes --url ${broker.url}`);
    expect(err).toContain("policy_violation");
    expect(code).toBe(1);
  });
});

/** What cluster upgrade says of such a level. */
async function told(level: object): Promise<string> {
  const { url } = openDoor({ level });
  const { out } = await runLine(`cluster upgrade --url ${url}`);
  await door?.stop(true);
  return out;
}

describe("cluster upgrade", () => {
  test("says what the next level waits for", async () => {
    expect(await told({})).toContain("level 2, the newest that any node can do");
    expect(await told({ next: 3, missing: [1, 4] })).toContain("level 3 waits for node 1 and 4");
    expect(await told({ next: 3, held: true })).toContain("held until");
    expect(await told({ next: 3, risesAt: Date.now() + 7_300_000 })).toContain(
      "rises in 2 h 1 min",
    );
  });

  test("tells of a hold also before every node can do the next level", async () => {
    expect(await told({ held: true })).toContain("can do; the next is held until");
    expect(await told({ next: 3, missing: [1], held: true })).toContain(
      "node 1, and is held until",
    );
  });

  test("--plan goes region by region, and to the controller's leader last", async () => {
    const [a, b] = [{ region: "a" }, { region: "b" }];
    const nodes = [node(1, b), node(2, a), node(3, b), node(4)];
    const { url } = openDoor({ nodes, leader: 1 });
    const { out } = await runLine(`cluster upgrade --plan --json --url ${url}`);
    expect(JSON.parse(out)).toEqual({ order: [4, 2, 3, 1] });
  });

  test("--plan marks a node that is down", async () => {
    const { url } = openDoor({ nodes: [node(1), node(2, { state: "down" })] });
    const { out } = await runLine(`cluster upgrade --plan --url ${url}`);
    expect(out).toMatch(/node 2, DOWN, now.*\n.*node 1, now/);
  });

  test("--finish and --hold ask the node; what makes no sense together is refused", async () => {
    const { asked, url } = openDoor({});
    const { out } = await runLine(`cluster upgrade --finish --without 7 --url ${url}`);
    expect(out).toContain("The cluster works in level 3");
    await runLine(`cluster upgrade --hold --url ${url}`);
    expect(asked).toEqual([
      { line: "POST /v1/cluster/level", body: { action: "finish", without: [7] } },
      { line: "POST /v1/cluster/level", body: { action: "hold" } },
    ]);
    for (const line of ["--finish --hold", "--without 3", "--finish --without x"])
      expect((await runLine(`cluster upgrade ${line} --url ${url}`)).code).toBe(2);
  });

  test("a node whose program is too old is named by cluster status", async () => {
    const nodes = [node(1), node(2, { levels: [2, 2], version: "0.9" })];
    const { url } = openDoor({ nodes, level: { level: 3 } });
    const { out } = await runLine(`cluster status --url ${url}`);
    expect(out).toContain("node 2 runs Rivulet 0.9, which is too old: 1.0 or newer is wanted");
  });
});

describe("cluster transfer", () => {
  test("names a partition or the controller", async () => {
    const { url, asked } = openDoor({});
    await runLine(`cluster transfer 2 --topic orders --partition 3 --url ${url}`);
    await runLine(`cluster transfer 3 --controller --url ${url}`);
    expect(asked).toEqual([
      { line: "POST /v1/cluster/transfer", body: { topic: "orders", partition: 3, to: 2 } },
      { line: "POST /v1/cluster/transfer", body: { controller: true, to: 3 } },
    ]);
  });

  for (const line of [
    "2",
    "2 --topic a",
    "2 --controller --topic a",
    "two --controller",
    "0 --controller",
  ])
    test(`${line} is a wrong command line`, async () => {
      expect((await runLine(`cluster transfer ${line}`)).code).toBe(2);
    });
});

test("amounts are told in units of people", () => {
  expect([0, 999, 1_000, 1_549, 99_949, 123_456_789, 5e12].map(byteText)).toEqual([
    "0 B",
    "999 B",
    "1.0 kB",
    "1.5 kB",
    "99.9 kB",
    "123 MB",
    "5.0 TB",
  ]);
  expect([5, 9_994, 10_000, 119_000, 185_000, 7_500_000].map(timeText)).toEqual([
    "0.01 s",
    "9.99 s",
    "10 s",
    "119 s",
    "3 min 5 s",
    "2 h 5 min",
  ]);
});

test("cluster drain, undrain and rebalance at a node that is alone", async () => {
  await using broker = await startBroker();
  const run = (line: string) => runLine(`cluster ${line} --url ${broker.url}`);
  await runLine(`topics create orders --partitions 2 --url ${broker.url}`);
  const { code, err } = await run("drain 1");
  expect(code).toBe(1);
  expect(err).toContain("no majority without node 1");
  expect(err).toContain("  orders (partition 0, 1): no machine in service is without a replica");
  expect(err).toContain("  the metadata: 0 of 1 replicas would be left, which is no majority");
  expect((await run("status")).out).toContain("Node 1 is drained");
  expect((await run("undrain 1")).code).toBe(0);
  expect((await run("status")).out).not.toContain("drained");
  expect((await run("drain 2")).err).toContain("no member");
  expect((await run("drain eu")).err).toContain('the region "eu"');
  expect((await run("rebalance --pause")).out).toContain("Paused");
  expect((await run("rebalance --resume --plan")).out).toEndWith("No move is planned.\n");
});

test("cluster status and undrain say that a removal goes on", async () => {
  const { url } = openDoor({ nodes: [node(1), node(2, { removing: true })], obstacles: [] });
  expect((await runLine(`cluster status --url ${url}`)).out).toContain("Node 2 is being removed");
  const { code, err } = await runLine(`cluster undrain 2 --url ${url}`);
  expect(err).toContain("Node 2 is being removed");
  expect(err).not.toContain("in service");
  expect(code).toBe(1);
  expect((await runLine(`cluster undrain 1 --url ${url}`)).code).toBe(0);
});
