// The first node of a cluster: sure that it is the first, or told that it is not.

import { describe, expect, test } from "bun:test";
import { cpSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:http2";
import { Founding } from "../../src/node/founding.ts";
import { tlsOf } from "../transport/certificates.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { ClusterProcesses, json, threeNodes, until } from "./cluster-processes.ts";

function found(nodes = 1, listenMs = 2_500) {
  const world = new VirtualWorld(1);
  const founding = new Founding({ world, listenMs, dir: "./d", isAlone: () => nodes === 1 });
  return { world, founding };
}

function post(url: string, value: string): Promise<Response> {
  return fetch(`${url}/v1/topics/orders/records`, {
    method: "POST",
    headers: { "content-type": "text/plain" },
    body: value,
  });
}

describe("a new cluster", () => {
  test("is sure when nobody has called in time", async () => {
    const { world, founding } = found();
    const answer = { told: false };
    const doubt = founding.doubt().finally(() => (answer.told = true));
    await world.run(2_400);
    expect(answer.told).toBe(false);
    await world.run(200);
    expect(await doubt).toBeNull();
  });

  test("is none when a member of another one calls, also when it was sure", async () => {
    for (const waitMs of [10, 60_000]) {
      const { world, founding } = found();
      await world.run(waitMs);
      founding.called(2, "c-1");
      expect(await founding.doubt()).toMatchObject({ code: "policy_violation" });
      expect((await founding.refuted).message).toContain("start it with --join URL");
    }
  });

  test("is none when its certificate is refused at once, and takes no stranger's word later", async () => {
    for (const [waitMs, isRefuted] of [
      [10, true],
      [2_600, false],
    ] as const) {
      const { world, founding } = found();
      await world.run(waitMs);
      founding.distrusted();
      expect((await founding.doubt()) !== null).toBe(isRefuted);
    }
  });

  test("stays one when it has other members already", async () => {
    const { founding } = found(2, 0);
    founding.called(2, "c-1");
    expect(await founding.doubt()).toBeNull();
  });
});

test("a first node that lost its disk says how to come back, and comes back", async () => {
  await using cluster = await threeNodes();
  const [first, second] = cluster.members;
  expect((await post(second.url, "before")).status).toBe(200);
  await first.process.killHard();
  rmSync(first.data, { recursive: true });

  // The others may call before it is ready or after.
  const told = await cluster.restart(first).then(
    () => first.process.exited.then(() => first.process.output()),
    (fault) => String(fault),
  );
  expect(told).toContain("start it with --join URL");

  await cluster.restart(first, "--join", second.url);
  const headers = { "rivulet-consistency": "local" };
  await until("the records", async () => {
    const { records } = await json(`${first.url}/v1/topics/orders/records`, { headers });
    return records.map(({ value }) => value).join() === "before";
  });
  const { nodes } = await json(`${first.url}/v1/cluster`);
  expect(nodes.map(({ nodeId }) => nodeId)).toEqual([1, 2, 3]);
}, 60_000);

test("a first node that lost its disk and was restarted while the others were off stops when they return", async () => {
  await using cluster = await threeNodes();
  const [first, second] = cluster.members;
  for (const { process } of cluster.members) await process.killHard();
  rmSync(first.data, { recursive: true });
  await cluster.restart(first);
  expect((await post(first.url, "alone")).status).toBe(200);
  await first.process.stop();
  await cluster.restart(first);

  // It has no majority, and is never ready.
  cluster.program = { until: "/livez" };
  await cluster.restart(second);
  await until("its last words", async () =>
    first.process.output().includes("Move the folder aside"),
  );
  await first.process.exited;
}, 90_000);

test("any other member that lost its disk, and has no --join, stops too", async () => {
  await using cluster = await threeNodes();
  const second = cluster.members[1];
  await second.process.killHard();
  rmSync(second.data, { recursive: true });
  expect(await cluster.lastWords(second)).toContain("start it with --join URL");
}, 60_000);

test("a second cluster that somebody has joined warns while the first one calls", async () => {
  await using cluster = await threeNodes();
  const [first, second, third] = cluster.members;
  // The two have joined at once, so either may be node 2.
  const { nodes } = await json(`${first.url}/v1/cluster`);
  const { nodeId } = nodes.find((node) => (node as { http?: string }).http === second.url)!;
  for (const { process } of cluster.members) await process.killHard();
  for (const { data } of [first, third]) rmSync(data, { recursive: true });
  await cluster.restart(first);
  await cluster.restart(third, "--join", first.url);

  cluster.program = { until: "/livez" };
  await cluster.restart(second);
  await until("the warning", async () => {
    const told = await (await fetch(`${first.url}/readyz`)).text();
    return told.includes(`Node ${nodeId} of another cluster`);
  });
}, 90_000);

test("a first node whose folder is from before the others joined stops before it serves", async () => {
  await using cluster = new ClusterProcesses();
  const first = await cluster.add();
  // A topic is made once the cluster is sure to be new.
  await json(`${first.url}/v1/topics/t/records`, { method: "POST", body: "a" });
  await first.process.killHard();
  cpSync(first.data, cluster.folder("copy"), { recursive: true });
  await cluster.restart(first);
  await cluster.add();
  await first.process.killHard();
  rmSync(first.data, { recursive: true });
  cpSync(cluster.folder("copy"), first.data, { recursive: true });

  const told = await cluster.restart(first).then(
    () => "it serves",
    (fault) => String(fault),
  );
  expect(told).toContain("this folder knows of no other node");
}, 60_000);

test("a first node whose folder knows only a member that is down stops when a later one calls", async () => {
  await using cluster = new ClusterProcesses();
  const first = await cluster.add();
  const second = await cluster.add();
  await first.process.stop();
  cpSync(first.data, cluster.folder("copy"), { recursive: true });
  await cluster.restart(first);
  await cluster.add();
  await first.process.killHard();
  await second.process.killHard();
  rmSync(first.data, { recursive: true });
  cpSync(cluster.folder("copy"), first.data, { recursive: true });

  const told = await cluster.restart(first).then(() => "it serves", String);
  expect(told).toContain("this folder does not know it");
}, 90_000);

test("a first node with given certificates outlives a stranger's failed handshake", async () => {
  await using cluster = new ClusterProcesses();
  const flags = (["cert", "key", "ca"] as const).flatMap((name) => {
    writeFileSync(cluster.folder(name), tlsOf("ours")[name], { mode: 0o600 });
    return [`--peer-tls-${name}`, cluster.folder(name)];
  });
  const { url, peer } = await cluster.add(...flags);
  await new Promise(
    (resolve) => void connect(`https://${peer}`, { ca: tlsOf("theirs").ca }).on("error", resolve),
  );
  expect((await post(url, "first")).status).toBe(200);
}, 30_000);
