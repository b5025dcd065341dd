import { expect, test } from "bun:test";
import { Levels } from "../../src/levels.ts";
import { limits } from "../../src/limits.ts";
import {
  decodeHello,
  decodeHelloAnswer,
  encodeHello,
  nonceBytes,
} from "../../src/transport/handshake.ts";
import { sessionHeader } from "../../src/transport/peer-routes.ts";
import { systemWorld } from "../../src/world.ts";
import { type LoggedMember, startNode } from "./http2-nodes.ts";

const bug = new Error("a bug");
const hello = encodeHello({
  levels: new Levels(),
  purpose: "lanes",
  clusterId: "c",
  from: 2,
  to: 1,
  bootId: "b",
  nonce: new Uint8Array(nonceBytes),
  certificate: "",
});

/** A node whose routes throw while `isBroken`. `fatal` has what would have ended its process. */
async function brokenNode() {
  const state = { isBroken: true, now: 0, fatal: [] as unknown[] };
  const defer = (work: () => void): void =>
    queueMicrotask(() => void Promise.try(work).catch((thrown) => state.fatal.push(thrown)));
  const node = await startNode(1, {
    world: { ...systemWorld, defer, monotonic: () => state.now },
    admit: () => {
      if (state.isBroken) throw bug;
      return null;
    },
  });
  return Object.assign(state, node, { [Symbol.asyncDispose]: () => node.transport.close() });
}

const post = ({ transport }: LoggedMember, route: string, headers = {}): Promise<Response> =>
  fetch(`http://127.0.0.1:${transport.address.port}/peer/v1/${route}`, {
    method: "POST",
    body: Buffer.from(hello),
    headers,
  });

test("a throw before the proof ends that request alone, and is logged once a second", async () => {
  await using node = await brokenNode();
  for (const now of [0, 1, 999, 1_000]) {
    node.now = now;
    expect((await post(node, "hello")).status).toBe(500);
  }
  expect(node.fatal).toEqual([]);
  expect(node.lines.map(({ fields }) => fields)).toEqual([
    { cause: bug, times: 1 },
    { cause: bug, times: 3 },
  ]);
  node.isBroken = false;
  expect((await post(node, "hello")).status).toBe(200);
});

test("a throw after the proof ends the process", async () => {
  await using node = await brokenNode();
  node.isBroken = false;
  const { answer } = decodeHelloAnswer(await (await post(node, "hello")).bytes())!;
  node.isBroken = true;
  await post(node, "batches/call", { [sessionHeader]: answer.session.toHex() });
  expect(node.fatal).toEqual([bug]);
});

test("refused peers fill twenty lines a minute, whatever they call themselves", async () => {
  await using node = await brokenNode();
  const greet = (from: number) =>
    fetch(`http://127.0.0.1:${node.transport.address.port}/peer/v1/hello`, {
      method: "POST",
      body: Buffer.from(encodeHello({ ...decodeHello(hello)!, from, clusterId: "other" })),
      keepalive: false,
    });
  for (let from = 1; from <= 25; from++) await greet(from);
  expect(node.lines).toHaveLength(20);
  node.now = 60_000;
  await greet(25);
  expect(node.lines[20].fields).toMatchObject({ node: 25, unlogged: 5 });
});

test("few long hellos are kept, and they push no short one out", async () => {
  await using node = await brokenNode();
  node.isBroken = false;
  await post(node, "hello");
  const certificate = "x".repeat(limits.shortHelloBytesMax);
  for (let sent = 0; sent < limits.longHellosWaitingMax + 3; sent++)
    await fetch(`http://127.0.0.1:${node.transport.address.port}/peer/v1/hello`, {
      method: "POST",
      body: Buffer.from(encodeHello({ ...decodeHello(hello)!, certificate })),
      keepalive: false,
    });
  expect(node.transport.metrics()["hellos_kept"]).toBe(limits.longHellosWaitingMax + 1);
});
