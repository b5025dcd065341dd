// rivulet cluster upgrade --each, against a door that plays a cluster. With real nodes: test/levels/upgrade.ts.

import { expect, test } from "bun:test";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NodeRow } from "../../src/cli/cluster-answers.ts";
import { commandFor } from "../../src/cli/node-command.ts";
import { runArgs } from "./memory-terminal.ts";

const node = (nodeId: number, more: Partial<NodeRow> = {}): NodeRow => ({
  nodeId,
  version: "1",
  levels: [2, 3],
  state: "up",
  replicas: 1,
  leads: 1,
  http: null,
  peer: `host-${nodeId}:7490`,
  region: null,
  maintenance: "none",
  ...more,
});

const group = (lagMs: number, voter = true) => ({
  leader: 1,
  members: [{ nodeId: 2, lagMs, voter }],
});

interface Play {
  /** Each is told what has happened so far: modes that were set, and commands that ran. */
  readonly nodes?: (story: string) => readonly NodeRow[];
  /** Of node 2, in a partition of the second page. */
  readonly lagMs?: (story: string) => number;
  /** Of node 2, in all partitions. */
  readonly isLearner?: (story: string) => boolean;
  /** The node without which a partition stops. */
  readonly needed?: number;
  readonly obstacles?: readonly object[];
  /** Leaderships still to move, look by look. */
  readonly pending?: number[];
  readonly command?: string;
  /** Holds the one key that the door takes. */
  readonly keyFile?: string;
}

/** Node 1 leads the controller. */
async function upgrade(play: Play, ...flags: readonly string[]) {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-each-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const file = join(folder, "story");
  writeFileSync(file, "");
  const story = () => readFileSync(file, "utf8").trim().replaceAll("\n", ", ");
  using door = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    routes: {
      "/v1/cluster": ({ headers }) => {
        const key = play.keyFile && readFileSync(play.keyFile, "utf8").trim();
        if (key && headers.get("authorization") !== `Bearer ${key}`)
          return new Response(null, { status: 401 });
        const nodes = play.nodes?.(story()) ?? [node(1), node(2), node(3)];
        return Response.json({ nodes, controller: group(0), level: { level: 2, next: null } });
      },
      "/v1/cluster/partitions": ({ url }) => {
        const isFirst = !url.includes("after=");
        const lagMs = isFirst ? 0 : (play.lagMs?.(story()) ?? 0);
        const items = [
          {
            topic: "t",
            partition: isFirst ? 0 : 1,
            assigned: [2],
            ...group(lagMs, !play.isLearner?.(story())),
          },
        ];
        return Response.json({ items, next: isFirst ? "t/0" : null });
      },
      "/v1/cluster/nodes/:id/maintenance": async (request) => {
        const { id } = request.params;
        if (request.method === "PUT")
          appendFileSync(file, `${((await request.json()) as { mode: string }).mode} ${id}\n`);
        return Response.json({
          mode: play.nodes?.(story()).find(({ nodeId }) => nodeId === Number(id))?.maintenance,
          pending: play.pending?.shift() ?? 0,
          neededBy: Number(id) === play.needed ? 4 : 0,
          obstacles: play.obstacles,
        });
      },
    },
  });
  const command = `${play.command ?? "echo ran {host}"} >>${file}`;
  const args = ["cluster", "upgrade", "--url", door.url.href, "--each", command, ...flags];
  return { ...(await runArgs(args, { onPause: () => Bun.sleep(1) })), story: story() };
}

const turnOf = (id: number): string => `restart ${id}, ran host-${id}, none ${id}`;

test("each node hands over, is restarted and put back, the controller's leader last", async () => {
  expect(await upgrade({})).toMatchObject({ code: 0, story: [2, 3, 1].map(turnOf).join(", ") });
});

test.concurrent.each([
  [
    "is down",
    { nodes: (story) => [node(1), node(2, story.includes("ran") ? { state: "down" } : {})] },
  ],
  ["is behind in t-1", { lagMs: (story) => (story.includes("ran") ? 5_000 : 0) }],
] as [string, Play][])("it stops at a node that %s after its restart", async (why, play) => {
  const { code, err, story } = await upgrade(play, "--wait", "2");
  expect({ code, story }).toEqual({ code: 1, story: "restart 2, ran host-2" });
  expect(err).toContain(`Node 2 did not come back: after 2 s, node 2 ${why}`);
  expect(err).toContain("rivulet cluster undrain 2");
});

test.concurrent("it does not begin while a node is down, unless that is left out", async () => {
  const nodes = [node(1), node(2), node(3, { state: "down" })];
  expect(await upgrade({ nodes: () => nodes }, "--wait", "1")).toMatchObject({
    code: 1,
    story: "",
  });
  expect((await upgrade({ nodes: () => nodes }, "--without", "3")).story).toBe(
    [2, 1].map(turnOf).join(", "),
  );
});

test("it restarts no node if one that is to be left out is no member", async () => {
  const { code, err, story } = await upgrade({}, "--without", "33");
  expect({ code, story }).toEqual({ code: 1, story: "" });
  expect(err).toContain("Cannot leave node 33 out: the members are 1, 2, 3");
});

test("it ends with the nodes that run the same version as before", async () => {
  const { err } = await upgrade({
    nodes: (story: string) => [node(1), node(2, { version: story.includes("ran") ? "2" : "1" })],
  });
  expect(err).toContain("Nodes with the same version as before: 1. ");
});

test("it stops at a command that has restarted nothing", async () => {
  const { code, err, story } = await upgrade({
    nodes: (told) => [
      node(1, { bootId: 1 }),
      node(2, { bootId: told.includes("ran") ? 22 : 2 }),
      node(3, { bootId: 3 }),
    ],
  });
  expect({ code, story }).toEqual({ code: 1, story: `${turnOf(2)}, restart 3, ran host-3` });
  expect(err).toContain("The command for node 3 ended well, but did not restart it");
});

test("it goes on with the local.key that a restart has written", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-key-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const keyFile = join(folder, "local.key");
  const stem = `rv_local_${"0".repeat(63)}`;
  writeFileSync(keyFile, `${stem}0`);
  const command = `echo ${stem}{node} >${keyFile}; echo ran {host}`;
  const ran = await upgrade({ keyFile, command }, "--token-file", keyFile, "--wait", "3");
  expect(ran).toMatchObject({ code: 0, story: [2, 3, 1].map(turnOf).join(", ") });
});

test("it stops at a command that fails", async () => {
  const { code, err, story } = await upgrade({ command: "test {node} = 2" });
  expect({ code, story }).toEqual({ code: 1, story: "restart 2, none 2, restart 3" });
  expect(err).toContain("The command for node 3 ended with 1\nDone: 2. Not touched: 1.");
});

test("it does not begin when a restart would stop a partition, unless that is allowed", async () => {
  expect(await upgrade({ needed: 1 })).toMatchObject({ code: 1, story: "" });
  expect((await upgrade({ needed: 1 }, "--allow-outage")).code).toBe(0);
});

test("that refusal names the partitions", async () => {
  const obstacles = [
    { topic: "orders", partitions: [0, 2], kind: "needed", detail: "it has the only replica" },
    { topic: "visits", partitions: [1], kind: "stays", detail: "no other machine" },
  ];
  expect((await upgrade({ needed: 1, obstacles })).err).toContain(
    "restarts: 4.\n  orders (partition 0, 2): it has the only replica\nMend",
  );
});

test("a node that a person has drained stays drained", async () => {
  const nodes = [node(1, { maintenance: "drain" })];
  expect((await upgrade({ nodes: () => nodes })).story).toBe("drain 1, ran host-1, drain 1");
});

test("so do those that are drained during the roll, before their turn or in it", async () => {
  const { story } = await upgrade({
    nodes: (told) =>
      [1, 2].map((id) => node(id, told.includes("ran") ? { maintenance: "drain" } : {})),
  });
  expect(story).toBe("restart 2, ran host-2, drain 2, drain 1, ran host-1, drain 1");
});

test("the mode is set once, however long the handover takes", async () => {
  expect((await upgrade({ nodes: () => [node(1)], pending: [3, 2, 1] })).story).toBe(turnOf(1));
});

test("a command that names no node is refused", async () => {
  expect(await upgrade({ command: "echo ran" })).toMatchObject({ code: 2, story: "" });
});

test("one node's odd value stops all before the first is touched", async () => {
  const nodes = [node(1, { region: "$(reboot)" }), node(2, { region: "eu" })];
  expect(await upgrade({ nodes: () => nodes, command: "echo {region}" })).toMatchObject({
    code: 1,
    story: "",
  });
});

test("only plain words are filled in", () => {
  const six = node(7, { peer: "[fd00::7]:7490", region: "eu/a" });
  expect(commandFor("x {node} {host} {region} ${node}", six)).toBe("x 7 fd00::7 eu/a ${node}");
  const odd = ["a;b", "a b", "`a`", "$a", "a'", 'a"', "a\n", "-oProxyCommand", "*", "~", "", null];
  for (const region of odd) expect(() => commandFor("{region}", node(1, { region }))).toThrow();
  expect(() => commandFor("{host}", node(1, { peer: "-oa:1" }))).toThrow();
});

test.concurrent(
  "no node is stopped while another, unnoticed in an idle cluster, takes no entries",
  async () => {
    let looks = 0;
    // The change of mode is the first entry that it lacks, and a look is half a second.
    const lagMs = (story: string) => (story === "" ? 0 : 500 * (looks += 1));
    const { code, story } = await upgrade({ lagMs }, "--wait", "1");
    expect({ code, story }).toEqual({ code: 1, story: "restart 2" });
  },
);

test.concurrent("a replica that has caught up counts only once it votes", async () => {
  const { err, story } = await upgrade(
    { isLearner: (told) => told.includes("ran") },
    "--wait",
    "1",
  );
  expect(story).toBe("restart 2, ran host-2");
  expect(err).toContain("node 2 does not vote in t-0");
});
