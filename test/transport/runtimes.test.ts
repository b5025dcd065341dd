// Bun with Bun, Bun with Deno, Deno with Deno: the same lanes, in processes that can really be killed.

import { afterEach, describe, expect, test } from "bun:test";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { until } from "../world/real-time.ts";
import { ChildNode, type Runtime } from "./child-node.ts";
import { tlsOf } from "./certificates.ts";
import { startNode } from "./http2-nodes.ts";

const nodes: ChildNode[] = [];
afterEach(async () => {
  for (const node of nodes.splice(0)) await node.end();
});

async function pair(a: Runtime, b: Runtime, options: object = {}): Promise<[ChildNode, ChildNode]> {
  const own = [
    new ChildNode(a, { nodeId: 1, ...options }),
    new ChildNode(b, { nodeId: 2, ...options }),
  ];
  nodes.push(...own);
  for (const node of own) await node.ready();
  for (const node of own) node.setPeers(own.map(({ peer }) => peer));
  for (const node of own)
    await until(() => node.events.length > 0, `node ${node.nodeId} to be connected`);
  return [own[0], own[1]];
}

const pairs: readonly (readonly [Runtime, Runtime])[] = [
  ["bun", "bun"],
  ["bun", "deno"],
  ["deno", "bun"],
  ["deno", "deno"],
];

describe.each(pairs)("a node on %s beside one on %s", (a, b) => {
  test("moves hundreds of MB through one stream, in order", async () => {
    const [one, two] = await pair(a, b);
    // 1 MB packets are cut into fragments; the other lanes' small ones pass beside them.
    const bulk = { count: 200, size: 1_000_000 };
    const small = { count: 2_000, size: 200 };
    await Promise.all([one.send(2, "bulk", bulk), one.send(2, "append", small)]);
    const got = await two.received(bulk.count + small.count);
    expect(got).toMatchObject({ packets: 2_200, bytes: 200_400_000, wrong: 0 });
    expect(one.events).toEqual(["up 2"]);
  }, 60_000);

  test("hears of the other's kill -9 in both directions, and of its return", async () => {
    const [one, two] = await pair(a, b);
    two.kill();
    const killedAt = performance.now();
    await until(() => one.events.includes("down 2"), "node 2 to be down");
    // Its watchdog would take seconds: the end of the sockets is what was heard.
    expect(performance.now() - killedAt).toBeLessThan(2_000);
    expect(one.events.slice(1).sort()).toEqual(
      ["append", "bulk", "call", "control"].map((lane) => `broken 2 ${lane}`).concat("down 2"),
    );
    const again = new ChildNode(b, { nodeId: 2 });
    nodes.push(again);
    await again.ready();
    one.setPeers([again.peer]);
    again.setPeers([one.peer]);
    await until(() => one.events.at(-1) === "up 2", "node 2 to be up");
    await one.send(2, "control", { count: 1, size: 10 });
    expect(await again.received(1)).toMatchObject({ packets: 1, wrong: 0 });
  }, 60_000);

  test("speaks TLS with certificates of the cluster", async () => {
    const [one, two] = await pair(a, b, { tls: tlsOf("cluster") });
    await one.send(2, "append", { count: 100, size: 100_000 });
    expect(await two.received(100)).toMatchObject({ packets: 100, wrong: 0 });
    await two.send(1, "bulk", { count: 20, size: 1_000_000 });
    expect(await one.received(20)).toMatchObject({ packets: 20, wrong: 0 });
  }, 60_000);

  test("falls back to HTTP/1.1, over TLS too", async () => {
    const [one, two] = await pair(a, b, { protocol: "http1", tls: tlsOf("cluster") });
    await one.send(2, "bulk", { count: 50, size: 1_000_000 });
    expect(await two.received(50)).toMatchObject({ packets: 50, wrong: 0 });
    await two.send(1, "control", { count: 100, size: 200 });
    expect(await one.received(100)).toMatchObject({ packets: 100, wrong: 0 });
  }, 60_000);
});

/** Of HTTP/2; the payload is hexadecimal. */
function frameOf({ type = 0, flags = 0, stream = 0 }, payload = ""): Buffer {
  const head = Buffer.of(0, 0, payload.length / 2, type, flags, 0, 0, 0, stream);
  return Buffer.concat([head, Buffer.from(payload, "hex")]);
}

describe.each(["bun", "deno"] as const)("a node on %s", (runtime) => {
  test("outlives a stranger who breaks the protocol beside open streams", async () => {
    const node = await new ChildNode(runtime, { nodeId: 1 }).ready();
    nodes.push(node);
    const hello = `8386040e${Buffer.from("/peer/v1/hello").toString("hex")}010178`;
    const frames = [
      Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"),
      frameOf({ type: 4 }),
      frameOf({ type: 6, flags: 1 }, "00".repeat(8)),
      ...Array.from({ length: 25 }, (_, at) =>
        frameOf({ type: 1, flags: 4, stream: 2 * at + 1 }, hello),
      ),
      frameOf({ type: 6 }, "00".repeat(8)),
      frameOf({ type: 7 }, "7fffffff00000000"),
    ];
    for (let round = 0; round < 3; round += 1) {
      const socket = connect(node.peer.port, node.peer.host).on("error", () => undefined);
      socket.end(Buffer.concat(frames)).resume();
      await new Promise((resolve) => socket.on("close", resolve));
    }
    expect(await node.stats()).toMatchObject({ packets: 0 });
  }, 60_000);

  test.each([
    ["a head", frameOf({ type: 1, flags: 4, stream: 2 }, "88")],
    ["a push", frameOf({ type: 5, flags: 4, stream: 1 }, "00000002828684410161")],
  ])(
    "outlives a stranger at a peer's address who opens a stream by %s",
    async (_, opening) => {
      const node = await new ChildNode(runtime, { nodeId: 1 }).ready();
      nodes.push(node);
      const frames = [frameOf({ type: 4 }), opening, frameOf({ type: 7 }, "7fffffff00000002")];
      let calls = 0;
      const stranger = createServer((socket) => {
        calls += 1;
        socket.on("error", () => undefined);
        // The hello's stream must be open, and its body is the first that is not compressed.
        socket.on("data", (read) => read.includes("lanes") && socket.end(Buffer.concat(frames)));
      }).unref();
      await once(stranger.listen(0, "127.0.0.1"), "listening");
      const { port } = stranger.address() as AddressInfo;
      node.setPeers([{ nodeId: 2, host: "127.0.0.1", port }]);
      await until(() => calls > 3, "the node to call again");
      expect(await node.stats()).toMatchObject({ packets: 0 });
      stranger.close();
    },
    60_000,
  );

  test("ends a stranger's frames that it is not told of, long before its time is over", async () => {
    const node = await new ChildNode(runtime, { nodeId: 1 }).ready();
    nodes.push(node);
    const socket = connect(node.peer.port, node.peer.host).on("error", () => undefined);
    const update = frameOf({ type: 8 }, "00000001");
    const frames = [frameOf({ type: 4 }), ...Array.from({ length: 600 }, () => update)];
    socket
      .resume()
      .write(Buffer.concat([Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"), ...frames]));
    await until(() => socket.destroyed, "the connection to end", 8_000);
  }, 60_000);

  // On Deno a connection that was destroyed from within its GOAWAY event took the process with it, now and then.
  test("outlives the ends of its peer's processes, one after the other", async () => {
    const node = await new ChildNode(runtime, { nodeId: 1 }).ready();
    nodes.push(node);
    for (let round = 1; round <= 10; round += 1) {
      const { transport, told } = await startNode(2);
      transport.setPeers([node.peer]);
      node.setPeers([{ nodeId: 2, ...transport.address }]);
      const told2 = () => node.events.filter((event) => event === "up 2").length;
      await until(() => told.events.includes("up 1") && told2() === round, "both to be up");
      await transport.close();
      await until(() => node.events.at(-1) === "down 2", "node 2 to be down");
    }
  }, 60_000);
});
