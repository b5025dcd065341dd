// What `rivulet status --watch` makes of the answers of a cluster: in made-up time, then against a node.

import { describe, expect, test } from "bun:test";
import type {
  ClusterAnswer,
  GroupRow,
  MemberRow,
  PartitionsAnswer,
} from "../../src/cli/cluster-answers.ts";
import type { Invocation } from "../../src/cli/commands.ts";
import { ClosedPipe } from "../../src/cli/failure.ts";
import { WatchModel, type WatchEvent } from "../../src/cli/watch-model.ts";
import { eventLines, tableOf } from "../../src/cli/watch-view.ts";
import { watch } from "../../src/cli/watch.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { runLine } from "./memory-terminal.ts";

/** A cluster of three in which `leader` leads everything. */
class MadeUp {
  readonly model = new WatchModel();
  readonly events: WatchEvent[] = [];
  readonly alive = new Set([1, 2, 3]);
  regions: readonly string[] = [];
  /** The node that hears no other, and that no other hears. */
  cutOff = 0;
  leader = 1;
  term = 4;
  at = 0;

  /** Every node that lives answers, each 100 ms, for so long. */
  pass(ms: number): void {
    for (const end = this.at + ms; this.at < end;) {
      this.at += 100;
      for (const nodeId of this.alive) this.answer(nodeId);
      this.look();
    }
  }

  look(): void {
    this.model.look(this.at);
    this.events.push(...this.model.takeEvents());
  }

  answer(nodeId: number): void {
    const { cluster, partitions } = this.told(nodeId);
    this.model.saw({ cluster, partitions, at: this.at });
  }

  told(nodeId: number): { cluster: ClusterAnswer; partitions: PartitionsAnswer } {
    const group: GroupRow = { leader: this.leader, term: this.term, members: [] };
    const nodes = [1, 2, 3].map((id) => ({
      nodeId: id,
      version: "1",
      levels: [2, 2] as const,
      region: this.regions[id - 1] ?? null,
      peer: null,
      replicas: 1,
      leads: 0,
      state:
        this.alive.has(id) && (id === this.cutOff) === (nodeId === this.cutOff)
          ? ("up" as const)
          : ("down" as const),
      http: `http://n${id}:7480`,
    }));
    const waits = { held: false, next: null, missing: [], risesAt: null };
    const level = { level: 2, version: "1", ...waits };
    const item = { ...group, topic: "orders", partition: 0, assigned: [1, 2, 3] };
    return {
      cluster: { clusterId: "c-1", nodeId, nodes, level, controller: group, partitions: 1 },
      partitions: { items: [item], total: 1 },
    };
  }

  screen(rows = 40, columns = 200): string {
    const clocks = { at: this.at, wallMs: new Date(2026, 0, 31, 12, 0, 0).getTime() + this.at };
    return tableOf(this.model, clocks, { rows, columns }).join("\n");
  }
}

const member = (nodeId: number, more: Partial<MemberRow> = {}): MemberRow => ({
  nodeId,
  voter: true,
  inSync: true,
  lagEntries: 0,
  lagMs: 0,
  ...more,
});

describe("a watcher", () => {
  test("says nothing of a cluster that is well", () => {
    const cluster = new MadeUp();
    cluster.pass(5_000);
    expect(cluster.events).toEqual([]);
    expect(cluster.screen()).toContain("1 partition and the controller: everything is led");
    expect(cluster.screen()).toContain("last gap: none since this began");
  });

  test("takes a deleted topic for gone when its leader does, and not for leaderless", () => {
    const cluster = new MadeUp();
    const lack = (nodeId: number) => {
      const partitions = { items: [], total: 0 };
      cluster.model.saw({ ...cluster.told(nodeId), partitions, at: cluster.at });
    };
    cluster.pass(500);
    lack(2);
    expect([...cluster.model.groups.keys()]).toEqual(["controller", "orders-0"]);
    for (; cluster.at < 1_400; cluster.look()) {
      cluster.at += 100;
      for (const nodeId of cluster.alive) lack(nodeId);
    }
    expect(cluster.events).toEqual([]);
  });

  test("tells each step of a move once, whatever a follower still believes", () => {
    const cluster = new MadeUp();
    const say = (nodeId: number, members: readonly MemberRow[]) => {
      const { partitions, cluster: told } = cluster.told(nodeId);
      const items = partitions.items.map((one) => ({ ...one, members }));
      cluster.model.saw({ cluster: told, partitions: { ...partitions, items }, at: 0 });
    };
    const before = [member(2), member(1)];
    for (const members of [
      before,
      [...before, member(3, { voter: false })],
      [member(1), member(3)],
    ])
      for (const nodeId of [1, 2, 1]) say(nodeId, nodeId === 1 ? members : before);
    const lines = eventLines(cluster.model.takeEvents(), { at: 0, wallMs: 0 });
    expect(lines.map((line) => line.split("  ")[1])).toEqual([
      "orders-0 is on nodes 1, 2, 3 (learner); it was on nodes 1, 2",
      "orders-0 is on nodes 1, 3; it was on nodes 1, 2, 3 (learner)",
    ]);
  });

  test("sees a leader die, how long nobody led, and who leads now", () => {
    const cluster = new MadeUp();
    cluster.pass(1_000);
    cluster.alive.delete(1);
    cluster.pass(700);
    expect(cluster.screen()).toContain("NO LEADER: controller for 0.70 s, orders-0 for 0.70 s");
    expect(cluster.screen()).toMatch(/^1 +DOWN for 0\.70 s +0 /m);
    const { partitions, cluster: told } = cluster.told(2);
    const items = partitions.items.map((one) => ({ ...one, members: [member(1), member(2)] }));
    cluster.model.sawLags({ ...partitions, items }, told);
    expect(cluster.screen()).toMatch(/^orders-0 .* 1 \(down\), 2$/m);
    [cluster.leader, cluster.term] = [2, 5];
    cluster.pass(1_000);
    expect(cluster.events).toEqual([
      { kind: "nodeDown", at: 1_500, nodeId: 1 },
      { kind: "leaderLost", at: 1_500, group: "controller", from: 1 },
      { kind: "leaderLost", at: 1_500, group: "orders-0", from: 1 },
      {
        kind: "leader",
        group: "controller",
        term: 5,
        at: 1_800,
        ms: 800,
        ownMs: 0,
        from: 1,
        to: 2,
      },
      { kind: "leader", group: "orders-0", term: 5, at: 1_800, ms: 800, ownMs: 0, from: 1, to: 2 },
    ]);
    expect(cluster.screen()).toContain(
      "last gap: 0.80 s at 12:00:01.800, when node 1 no longer led (2 groups, controller longest)",
    );
    expect(cluster.screen()).toMatch(/^orders-0 +2 +5 +1 \(down\), 2 +0\.80 s at 12:00:01\.800$/m);
  });

  test("sees a node come back, and how long it was away", () => {
    const cluster = new MadeUp();
    cluster.pass(1_000);
    cluster.alive.delete(3);
    cluster.pass(2_000);
    cluster.alive.add(3);
    cluster.pass(500);
    expect(cluster.events).toEqual([
      { kind: "nodeDown", at: 1_500, nodeId: 3 },
      { kind: "nodeUp", at: 3_100, nodeId: 3, ms: 2_100 },
    ]);
  });

  test("does not claim to know since when a node is down that was so before the watch", () => {
    const cluster = new MadeUp();
    cluster.regions = ["a", "b", "c"];
    cluster.alive.delete(1);
    cluster.pass(1_000);
    expect(cluster.screen()).toMatch(/^1 +DOWN for at least 0\.90 s/m);
    expect(cluster.screen()).toMatch(/^a +DOWN or out of reach for at least 0\.90 s/m);
    expect(cluster.screen()).toContain("NO LEADER: controller for at least 0.90 s");
    cluster.alive.add(1);
    cluster.pass(100);
    expect(eventLines(cluster.events, { at: 0, wallMs: 0 }).join("\n")).toMatch(/1 is up again$/m);
  });

  test("believes a leader only by its own word, and only in the newest term", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    // Node 3 believes what was; node 2 leads already.
    [cluster.leader, cluster.term] = [2, 5];
    cluster.at += 100;
    cluster.answer(3);
    expect(cluster.model.groups.get("orders-0")).toMatchObject({ leader: 1, term: 4 });
    cluster.answer(2);
    [cluster.leader, cluster.term] = [1, 4];
    cluster.answer(1);
    expect(cluster.model.groups.get("orders-0")).toMatchObject({ leader: 2, term: 5 });
  });

  test("calls a change without silence a short gap", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    [cluster.leader, cluster.term] = [2, 5];
    cluster.pass(300);
    expect(cluster.screen()).toContain("last gap: under 0.20 s");
  });

  test("that stood still itself blames nobody", () => {
    const cluster = new MadeUp();
    cluster.pass(1_000);
    cluster.at += 3_000;
    cluster.look();
    cluster.pass(1_000);
    expect(cluster.events).toEqual([]);
  });

  test("says how much of a gap may be its own", () => {
    const cluster = new MadeUp();
    cluster.pass(1_000);
    cluster.at += 2_000;
    [cluster.leader, cluster.term] = [2, 5];
    cluster.pass(500);
    expect(cluster.events.map(({ kind }) => kind)).toEqual(["leader", "leader"]);
    expect(cluster.screen()).toContain("last gap: 2.10 s (2.00 s less, perhaps) at");
  });

  test("does not take the others' word for a leader that has just fallen silent", () => {
    const cluster = new MadeUp();
    cluster.pass(1_000);
    // A stopped process: the others believe in it for a second more.
    for (let i = 0; i < 10; i++) {
      cluster.at += 100;
      for (const nodeId of [2, 3]) cluster.answer(nodeId);
      cluster.look();
    }
    [cluster.leader, cluster.term] = [2, 5];
    cluster.alive.delete(1);
    cluster.pass(200);
    const [gap] = cluster.events.filter(({ kind }) => kind === "leader");
    expect(gap).toMatchObject({ ms: 1_100, from: 1, to: 2 });
  });

  test("that can ask one node only learns from the leaders' reports what that node lacks", () => {
    const made = new MadeUp();
    const { cluster, partitions } = made.told(1);
    const ledBy = (leader: number | null, term: number) => ({
      ...partitions,
      items: partitions.items.map((one) => ({ ...one, leader, term })),
    });
    const leaderAfter = (report: PartitionsAnswer) => {
      for (const end = made.at + 1_000; made.at < end; made.look())
        made.model.saw({ cluster, partitions: ledBy(null, 0), at: (made.at += 100) });
      made.model.sawLags(report, cluster);
      const { leader, lostAt } = [...made.model.groups.values()].at(-1)!;
      return lostAt === null ? leader : null;
    };
    const reports = [ledBy(null, 0), ledBy(2, 4), ledBy(3, 5), ledBy(2, 4)];
    expect(reports.map(leaderAfter)).toEqual([null, 2, 3, 3]);
  });

  test("follows a log that begins anew with a lower term, as a topic does that is made again", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    [cluster.leader, cluster.term] = [2, 1];
    cluster.pass(1_000);
    expect(cluster.screen()).toMatch(/NO LEADER: .*orders-0/);
    const { partitions, cluster: told } = cluster.told(3);
    cluster.model.sawLags(partitions, told);
    cluster.pass(1_000);
    expect(cluster.screen()).toMatch(/^orders-0 +2 +1 /m);
  });

  test("follows a controller that was recovered with a lower term, on its leader's word alone", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    [cluster.leader, cluster.term] = [2, 1];
    cluster.pass(1_000);
    const screenAfter = (members: readonly MemberRow[]) => {
      const { partitions, cluster: told } = cluster.told(3);
      cluster.model.sawLags(partitions, { ...told, controller: { ...told.controller, members } });
      cluster.pass(1_000);
      return cluster.screen();
    };
    expect(screenAfter([])).toContain("NO LEADER: controller");
    expect(screenAfter([member(2)])).toMatch(/^controller +2 +1 /m);
  });

  test("shows the user's partitions before the node's own", () => {
    const made = new MadeUp();
    const { cluster, partitions } = made.told(1);
    const items = ["__jobs", "orders"].map((topic) => ({ ...partitions.items[0], topic }));
    made.model.saw({ cluster, partitions: { items, total: 2 }, at: 0 });
    expect(made.screen().match(/^\w+-0/gm)).toEqual(["orders-0", "__jobs-0"]);
  });

  test("tells a node that only it cannot reach from one that is down", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    const doors = [2, 3];
    for (let i = 0; i < 50; i++) {
      cluster.at += 100;
      for (const nodeId of doors) cluster.answer(nodeId);
      cluster.look();
    }
    expect(cluster.events.filter(({ kind }) => kind !== "leaderLost")).toEqual([]);
    expect(cluster.screen()).toMatch(/^1 +no answer here for/m);
    expect(cluster.screen()).toContain("everything is led");
  });

  test("shows who is behind, and first what is not well", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    const { cluster: told } = cluster.told(1);
    const behind = member(3, { inSync: false, lagEntries: 20, lagMs: 12_000 });
    const items = ["a", "b"].map((topic) => ({
      topic,
      partition: 0,
      assigned: [1],
      leader: 1,
      term: 1,
      members: topic === "b" ? [member(1), behind] : [member(1)],
    }));
    cluster.model.saw({ cluster: told, partitions: { items, total: 2 }, at: cluster.at });
    cluster.model.sawLags({ items, total: 2 }, told);
    const screen = cluster.screen();
    expect(screen).toMatch(/^3 +up +0 +1 +20 entries, 12 s/m);
    expect(screen).not.toContain("orders-0");
    expect(screen.indexOf("b-0")).toBeLessThan(screen.indexOf("a-0"));
    expect(cluster.screen(12).split("\n").at(-1)).toContain("controller");
  });

  test("stays within the terminal", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    const lines = cluster.screen(6, 20).split("\n");
    expect(lines).toHaveLength(6);
    for (const line of lines) expect(line.length).toBeLessThanOrEqual(20);
  });

  test("says a removed and a new node once", () => {
    const cluster = new MadeUp();
    cluster.pass(500);
    const { cluster: told, partitions } = cluster.told(1);
    const nodes = [...told.nodes.slice(0, 2), { ...told.nodes[2], nodeId: 4 }];
    for (let i = 0; i < 2; i++) {
      cluster.model.saw({ cluster: { ...told, nodes }, partitions, at: cluster.at });
      // It has not heard of either yet.
      cluster.answer(2);
    }
    cluster.look();
    const clocks = { at: cluster.at, wallMs: 0 };
    expect(eventLines(cluster.events, clocks).map((line) => line.slice(14))).toEqual([
      "node 4 has joined",
      "node 3 was removed",
    ]);
  });
});

test("many partitions of a topic get one line, and a slow leader is not called missing", () => {
  const many = [0, 1, 2, 3].map((partition) => ({ group: `a-1-${partition}`, from: 1, at: 0 }));
  const led = { kind: "leader", term: 4, ms: 600, ownMs: 0 } as const;
  const lines = eventLines(
    [
      ...many.map((one, i) => ({ ...one, kind: "leaderLost" as const, from: 1 + (i % 2) })),
      { kind: "leaderLost", at: 0, group: "b-0", from: 1 },
      ...many.map((one, i) => ({ ...one, ...led, to: 3, ms: 600 + 100 * i })),
      { ...led, at: 0, group: "b-0", from: 1, to: 1 },
      ...many.map((one) => ({ ...one, ...led, to: 1 })),
    ],
    { at: 0, wallMs: 0 },
  );
  expect(lines.map((line) => line.slice(14))).toEqual([
    "4 partitions of a-1 have no leader that answers (nodes 1, 2 led them)",
    "b-0 has no leader that answers (node 1 led it)",
    "4 partitions of a-1 are led by node 3; nobody led them for 0.90 s at most",
    "b-0 is led by node 1 as before, in term 4; no answer for 0.60 s",
    "4 partitions of a-1 are led by node 1 as before; no answer for 0.60 s at most",
  ]);
});

const pause = () => new Promise<void>((resolve) => setTimeout(resolve, 5));

describe("rivulet status --watch", () => {
  test("draws a table over itself on a terminal", async () => {
    await using broker = await startBroker();
    await broker.createTopic("orders");
    let drawn = "";
    const { code } = await runLine(`status --watch --url ${broker.url}`, {
      screen: { columns: 100, rows: 30 },
      onOut: (out) => void (drawn = out),
      onPause: pause,
      closed: () => drawn.includes("everything is led"),
    });
    expect(code).toBe(0);
    expect(drawn).toContain("orders-0");
    expect(drawn).toContain("\x1b[J");
  });

  test("prints plain lines elsewhere, and goes on when the node is gone", async () => {
    await using broker = await startBroker();
    let printed = "";
    const { code } = await runLine(`status --watch --url ${broker.url}`, {
      onOut(out) {
        printed = out;
        if (out.includes("everything is led")) void broker[Symbol.asyncDispose]();
      },
      onPause: pause,
      closed: () => printed.includes("is down"),
    });
    expect(code).toBe(0);
    expect(printed).toMatch(/^1 +up +1 /m);
    expect(printed).toMatch(/\n\d\d:\d\d:\d\d\.\d{3} {2}node 1 is down\n/);
    expect(printed).not.toContain("\x1b");
  });

  test("knows from its first table who leads the partitions that the asked node lacks", async () => {
    await using cluster = await startCluster();
    const { url } = cluster.node(1);
    await runLine(`topics create solo --partitions 3 --replication-factor 1 --url ${url}`);
    const first = { screen: { columns: 100, rows: 30 }, writesMax: 1, onPause: pause };
    const { out } = await runLine(`status --watch --url ${url}`, first);
    expect(out).toContain("3 partitions and the controller: everything is led");
  }, 30_000);

  test("follows a node to its new address", async () => {
    const made = new MadeUp();
    const asks = [0, 0, 0];
    // Node 2 moves from the second door to the third, once it has been asked.
    const doors: readonly Bun.Server<undefined>[] = [1, 2, 2].map((nodeId, at) =>
      Bun.serve({
        hostname: "127.0.0.1",
        port: 0,
        fetch({ url }) {
          asks[at] += 1;
          const { cluster, partitions } = made.told(nodeId);
          const urls = [0, asks[1] < 10 ? 1 : 2].map((door) => doors[door].url.origin);
          const nodes = urls.map((http, i) => ({ ...cluster.nodes[i], http }));
          return Response.json(url.includes("partitions") ? partitions : { ...cluster, nodes });
        },
      }),
    );
    try {
      await runLine(`status --watch --url ${doors[0].url.origin}`, {
        screen: { columns: 100, rows: 30 },
        onPause: pause,
        closed: () => asks[2] > 0 || asks[1] > 200,
      });
      expect(asks[2]).toBeGreaterThan(0);
    } finally {
      await Promise.all(doors.map((door) => door.stop(true)));
    }
  });

  test("sends no key that was given for https to a node's plain address", async () => {
    const { cluster, partitions } = new MadeUp().told(1);
    const doors = ["http://n1", "http://n2", "https://n3"];
    const nodes = doors.map((http, i) => ({ ...cluster.nodes[i], http }));
    const withKey = new Set<string>();
    const fetch = async (url: string, { headers }: RequestInit) => {
      if (new Headers(headers).has("authorization")) withKey.add(new URL(url).origin);
      return Response.json(url.includes("partitions") ? partitions : { ...cluster, nodes });
    };
    const out = async () => {
      if (withKey.has("https://n3")) throw new ClosedPipe();
    };
    const terminal = { out, pause, screen: () => ({ columns: 100, rows: 30 }) };
    const call = { options: { url: "https://proxy", token: "key", fetch }, terminal };
    expect(await watch(call as unknown as Invocation).catch(String)).toBe("ClosedPipe");
    expect([...withKey]).toEqual(["https://proxy", "https://n3"]);
  });

  test("prints events with --json, on a terminal too", async () => {
    const { cluster, partitions } = new MadeUp().told(1);
    let asks = 0;
    const fetch = async (url: string) => {
      if (++asks > 4) throw new Error("down");
      return Response.json(url.includes("partitions") ? partitions : cluster);
    };
    let first = "";
    const out = async (text: string) => {
      first = text;
      throw new ClosedPipe();
    };
    const terminal = { out, pause, screen: () => ({ columns: 100, rows: 30 }) };
    const call = { options: { url: "http://n1", json: true, fetch }, terminal };
    await watch(call as unknown as Invocation).catch(String);
    expect(first).toStartWith('{"time":');
  }, 30_000);

  test("fails when nobody is there", async () => {
    const { code, err } = await runLine("status --watch --url http://127.0.0.1:1");
    expect(err).toContain("No answer from http://127.0.0.1:1");
    expect(code).toBe(1);
  });
});

test("the table tells which consumer groups are furthest behind", () => {
  const cluster = new MadeUp();
  cluster.pass(200);
  const group = { state: "Stable", members: 2 };
  cluster.model.consumers = [
    { ...group, name: "audit", lag: 0, lagMs: 0 },
    { ...group, name: "billing", lag: 12, lagMs: 3_100 },
  ];
  const lines = tableOf(cluster.model, { at: cluster.at, wallMs: 0 }, { rows: 40, columns: 100 });
  expect(lines.filter((line) => /^(billing|audit)/.test(line))).toEqual([
    "billing         Stable  2        12 records, the first for 3.10 s",
    "audit           Stable  2        none",
  ]);
});

describe("regions", () => {
  test("one that is cut off is told from one that is down", () => {
    const cluster = new MadeUp();
    cluster.regions = ["eu/a", "us", "ap"];
    cluster.pass(1_000);
    cluster.cutOff = 2;
    cluster.pass(2_100);
    expect(cluster.screen()).toMatch(/^eu +up +1 of 1 +2\nus +CUT OFF for 2.00 s +1 of 1 +0$/m);
    cluster.cutOff = 0;
    cluster.alive.delete(3);
    cluster.pass(1_000);
    expect(cluster.events).toMatchObject([
      { region: "us", state: "cut off" },
      { region: "us", state: "up" },
      { kind: "nodeDown", nodeId: 3 },
      { region: "ap", state: "down" },
    ]);
  });

  test("a node that has joined is told once, though a cut-off node does not know it", () => {
    const cluster = new MadeUp();
    cluster.regions = ["eu", "us", "ap"];
    cluster.cutOff = 2;
    const old = cluster.told(2);
    for (const at of [0, 1]) {
      cluster.model.saw({
        ...old,
        cluster: { ...old.cluster, nodes: old.cluster.nodes.slice(0, 2) },
        at,
      });
      cluster.answer(1);
    }
    expect(cluster.model.takeEvents()).toMatchObject([{ kind: "nodeJoined", nodeId: 3 }]);
  });

  test("cluster status says on each side of a cut what can be known there", async () => {
    await using cluster = await startCluster({ regions: ["eu", "us", "ap"], roundTripMs: 20 });
    cluster.cutOff("ap");
    const sides = [
      [1, /ap +UNREACHABLE +0 of 1 .*\neu +up +1 of 1 +0 +here\nus +up +1 of 1 +0 +\d+ ms/],
      [3, /ap +CUT OFF .*\neu +UNREACHABLE.*\nus +UNREACHABLE.*\nThis node hears no other region/],
    ] as const;
    for (const [id, wanted] of sides)
      while (!wanted.test((await runLine(`cluster status --url ${cluster.node(id).url}`)).out))
        await Bun.sleep(100);
  }, 30_000);
});

test("the table tells why a drained node leads nothing", () => {
  const cluster = new MadeUp();
  cluster.pass(200);
  const node = cluster.model.nodes.get(2)!;
  node.row = { ...node.row, maintenance: "restart" };
  expect(cluster.screen().match(/^\d +up, drained/gm)).toEqual(["2     up, drained"]);
});
