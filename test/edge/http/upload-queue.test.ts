import { expect, test } from "bun:test";
import type { HttpAnswer, HttpRequest } from "../../../edge/http/message.ts";
import { HttpServer } from "../../../edge/http/server.ts";
import { UploadQueue } from "../../../edge/http/upload-queue.ts";
import { Crowd } from "../../../src/sockets/crowd.ts";
import { onBun, onNode } from "../../../src/sockets/listen.ts";
import { until } from "../../world/real-time.ts";
import { StillWorld } from "../../world/virtual-world.ts";
import { openDoor } from "../harness.ts";
import { Line } from "../line.ts";

const MiB = 1_048_576;

/** Of 48 MiB. An upload of the default size takes all that is granted at once. */
function queueBeside(takenMiB: number) {
  const [world, held] = [new StillWorld(), new Crowd(48 * MiB)];
  const other = { address: "other", drop: () => undefined };
  held.take(other, takenMiB * MiB);
  const queue = new UploadQueue(world, held);
  const upload = (address = "a", left = 8 * MiB) => {
    const one = {
      address,
      awaitsSender: true,
      isPaused: false,
      counted: (): void => void (one.isPaused = queue.isWaiting(one)),
      send(bytes: number): void {
        queue.received(one, { bytes, left: (left -= bytes) });
        one.counted();
      },
    };
    one.send(0);
    return one;
  };
  const pass = (ms: number): void => {
    for (let at = 0; at < ms; at += 250) world.advance(250);
  };
  return { queue, upload, pass, freeMemory: () => held.leave(other) };
}

const paused = (all: readonly { isPaused: boolean }[]): string =>
  all.map(({ isPaused }) => (isPaused ? "w" : ".")).join("");

test("nobody waits while memory is plenty", () => {
  const { upload } = queueBeside(5);
  expect(paused([upload(), upload(), upload()])).toBe("...");
});

test("addresses take turns, a grant lasts until the answer, and a short upload of another address passes", () => {
  const { queue, upload } = queueBeside(10);
  const all = [upload(), upload(), upload(), upload("b"), upload("c", MiB)];
  all[0].send(8 * MiB);
  expect(paused(all)).toBe(".www.");
  queue.leave(all[0]);
  queue.leave(all[1]);
  expect(paused(all)).toBe("..w..");
});

test("a stream waits anew after each slice", () => {
  const { upload } = queueBeside(10);
  const all = Array.from({ length: 4 }, () => upload("a", Infinity));
  expect(paused(all)).toBe("...w");
  all[1].send(4 * MiB);
  expect(paused(all)).toBe(".w..");
});

test("streams stop taking turns once memory is plenty again", () => {
  const { upload, pass, freeMemory } = queueBeside(10);
  const all = Array.from({ length: 8 }, () => upload("a", Infinity));
  freeMemory();
  for (let ms = 0; ms < 60_000; ms += 250) {
    for (const one of all) if (!one.isPaused) one.send(MiB / 4);
    pass(250);
  }
  expect(paused(all)).toBe("........");
});

test("an address that sends little does not wait for the long uploads of another", () => {
  const { queue, upload } = queueBeside(10);
  upload("a", 8 * MiB);
  upload("a", 4 * MiB);
  const all = Array.from({ length: 3 }, () => upload("b", 400_000));
  expect(paused(all)).toBe("..w");
  for (const one of all) queue.leave(one);
  expect(upload("b", 400_000).isPaused).toBe(false);
});

test("a body of unknown length passes while it is short, one of an address at a time", () => {
  const { upload } = queueBeside(10);
  upload("a", 8 * MiB);
  upload("a", 4 * MiB);
  const all = [upload("b", Infinity), upload("c", Infinity), upload("c", Infinity)];
  expect(paused(all)).toBe("..w");
  all[0].send(MiB / 4);
  expect(paused(all)).toBe("w.w");
});

test.each([
  ["a sender that drips", true, 1_000],
  ["a write that is stuck", false, 5_000],
])("behind %s everybody is soon read", (_, awaitsSender, ms) => {
  const { upload, pass } = queueBeside(10);
  const all = [upload(), upload(), upload()];
  all[0].awaitsSender = awaitsSender;
  pass(ms - 250);
  all[0].send(1_000);
  expect(paused(all)).toBe(".ww");
  pass(250);
  expect(paused(all)).toBe("...");
});

test("nobody waits for more than 20 s", () => {
  const { upload, pass } = queueBeside(10);
  const all = [upload(), upload()];
  all[0].awaitsSender = false;
  for (let i = 0; i < 5; i += 1) {
    expect(paused(all)).toBe(".w");
    all[0].send(MiB);
    pass(4_000);
  }
  expect(paused(all)).toBe("..");
});

test("the only upload of an address waits for 3 s at most", () => {
  const { upload, pass } = queueBeside(10);
  const all = [upload(), upload(), upload("b")];
  all[0].awaitsSender = false;
  pass(2_750);
  expect(paused(all)).toBe(".ww");
  pass(250);
  expect(paused(all)).toBe(".w.");
});

test("large uploads of many addresses are not all read after 3 s, but a small one behind them is", () => {
  const { upload, pass } = queueBeside(10);
  const granted = [upload(), ...Array.from({ length: 12 }, (_, i) => upload(`spare ${i}`, MiB))];
  const all = ["b", "c", "d", "e"].map((address) => upload(address, 4 * MiB));
  all.push(upload("f", 900_000));
  for (const one of granted) one.awaitsSender = false;
  expect(paused(all)).toBe("wwwww");
  pass(3_000);
  expect(paused(all)).toBe("..ww.");
});

test("a full queue has no room for the address that fills it, but for others", () => {
  const { queue, upload } = queueBeside(30);
  for (let i = 0; i < 10; i += 1) upload();
  expect([upload(), upload("b")].map((one) => queue.hasNoRoomFor(one))).toEqual([true, false]);
});

const isAnswered = ({ text }: Line): boolean => text.endsWith("4000000 bytes");

async function readWhole({ body }: HttpRequest): Promise<HttpAnswer> {
  let bytes = 0;
  const next = () => body!.read().catch(() => null);
  for (let piece = await next(); piece; piece = await next()) body!.keep((bytes += piece.length));
  return { status: 200, headers: {}, body: `${bytes} bytes` };
}

test.each([
  ["Bun.listen", onBun],
  ["node:net", onNode],
])("on %s, bodies that come at once and do not fit together are all read", async (_, bind) => {
  const world = new StillWorld();
  const listen = await bind({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true });
  const bounds = { connectionsMax: 100, heldBytesMax: 48 * MiB };
  const server = new HttpServer({ listen, world, ...bounds, answer: readWhole });
  await using _stop = { [Symbol.asyncDispose]: () => server.stop(0) };
  const sent = Buffer.from(
    `POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 4000000\r\n\r\n${"x".repeat(4e6)}`,
  );
  const lines = Array.from({ length: 30 }, () => new Line(server.port));
  for (const { socket } of lines) socket.write(sent);
  await until(() => lines.every(isAnswered) || lines.some(({ closed }) => closed), "the answers");
  expect(lines.filter(isAnswered).length).toBe(30);
});

test("an upload without room is answered 503 before its end, and those that waited are written", async () => {
  const node = await openDoor();
  await using _close = { [Symbol.asyncDispose]: () => node.close() };
  await node.ask("PUT /v1/topics/t", { partitions: 1 });
  const listen = onBun({ hostname: "127.0.0.1", port: 0, allowHalfOpen: true });
  const begun: HttpRequest[] = [];
  const answer = (request: HttpRequest) => {
    begun.push(request);
    return node.door.answer(request);
  };
  const bounds = { connectionsMax: 200, heldBytesMax: 3 * MiB };
  const server = new HttpServer({ listen, world: node.world, ...bounds, answer });
  await using _stop = { [Symbol.asyncDispose]: () => server.stop(0) };
  const head = "POST /v1/topics/t/webhook HTTP/1.1\r\nHost: localhost\r\nContent-Length: 60000";
  const half = "x".repeat(30_000);
  const lines: Line[] = [];
  while (lines.length < 70 && begun.at(-1)?.body?.hasNoRoom !== true) {
    lines.push(new Line(server.port));
    lines.at(-1)!.send(`${head}\r\n\r\n${half}`);
    await until(() => begun.length === lines.length, "the request");
  }
  const refusal = await lines.pop()!.answer();
  expect(refusal).toStartWith("HTTP/1.1 503");
  expect(refusal).toMatch(/retry-after: 1\r\n.*"code":"overloaded"/is);
  for (const line of lines) line.send(half);
  for (const line of lines) expect(await line.answer()).toStartWith("HTTP/1.1 200");
  expect(node.broker.records.bounds("t", [0])).toMatchObject([{ logEndOffset: lines.length }]);
});
