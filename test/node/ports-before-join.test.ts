import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNode, type NodeOptions, type RunningNode } from "../../src/node/node.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const spare = async () => ({ host: "127.0.0.1", port: await sparePort(), loopback: true });
const unset = { advertisePeer: null, advertiseHttp: null, region: null, secret: null, tls: null };

async function member(dir: string, urls: readonly string[]) {
  const peer = { listen: await spare(), join: urls, ...unset };
  return { storage: { dir }, version: "0.1.0", http: await spare(), peer };
}

test("a newcomer that cannot have one of its ports or folders does not join", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-ports-"));
  using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  const founder = await member(join(dir, "1"), []);
  const first = (await startNode(founder)) as RunningNode;
  await using _first = { [Symbol.asyncDispose]: () => first.stop({ graceMs: 0 }) };
  const usual = await member(join(dir, "2"), [first.url]);
  const taken = founder.http;
  const kafkaAt = (listen: typeof taken) => ({ listen, advertise: null, isMovable: false });
  const cases: [Partial<NodeOptions>, object][] = [
    [{ http: taken }, { code: "EADDRINUSE" }],
    [{ http: { ...usual.http, host: "192.0.2.1" } }, { code: "EADDRNOTAVAIL" }],
    [{ peer: { ...usual.peer, listen: taken } }, { cause: { code: "EADDRINUSE" } }],
    [{ kafka: kafkaAt(taken) }, { members: { port: "kafka" }, cause: { code: "EADDRINUSE" } }],
    [{ kafka: kafkaAt(usual.http) }, { members: { port: "kafka" } }],
    [{ registry: { ...taken, isMovable: false } }, { code: "invalid_config" }],
    [{ jobs: { s2: taken } }, { code: "invalid_config" }],
    [{ jobs: { files: dir } }, { code: "invalid_config" }],
  ];
  for (const [wrong, fault] of cases) {
    const thrown = await startNode({ ...usual, ...wrong }).catch((thrown: unknown) => thrown);
    expect(thrown).toMatchObject(fault);
    expect(first.broker.cluster.nodes()).toHaveLength(1);
  }
  const registry = { ...taken, isMovable: true };
  const second = (await startNode({ ...usual, registry })) as RunningNode;
  await second.stop({ graceMs: 0 });
  expect(second.identity.nodeId).toBe(2);
}, 60_000);

test.each(["connect", "ksql", "s2"])(
  "ports that move leave the one of --%s free",
  async (flag) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-ports-"));
    using _folder = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
    const chosen = await spare();
    const node = (await startNode({
      ...(await member(dir, [])),
      registry: { ...chosen, isMovable: true },
      kafka: { listen: chosen, advertise: null, isMovable: true },
      jobs: { [flag]: chosen },
    })) as RunningNode;
    await node.stop({ graceMs: 0 });
    expect([...node.ownUrls.values()]).toEqual([`http://127.0.0.1:${chosen.port}`]);
  },
  60_000,
);
