// What Deno's TLS would keep without a bound (src/sockets/deno-tls.ts).

import { afterAll, beforeAll, expect, test } from "bun:test";
import { hash, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect as connectTcp, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { json } from "node:stream/consumers";
import { connect } from "node:tls";
import { onDeno } from "./secure-cluster.ts";

const MiB = 2 ** 20;
const at = { host: "127.0.0.1", port: 0, allowHalfOpen: true };
let server: Bun.Subprocess<"ignore", "pipe", "inherit">;

beforeAll(async () => {
  server = Bun.spawn([...onDeno.slice(0, -1), `${import.meta.dirname}/flooded-port.ts`]);
  at.port = Number(new TextDecoder().decode((await server.stdout.getReader().read()).value));
}, 60_000);
afterAll(() => server.kill());

async function takesFlood(socket: Socket): Promise<boolean> {
  const piece = Buffer.alloc(MiB);
  const failed = new Promise((resolve) => socket.on("error", resolve));
  let left = 48;
  const write = () => new Promise((resolve) => socket.write(piece, resolve));
  while (left > 0 && !(await Promise.race([failed, write()]))) left -= 1;
  socket.destroy();
  return left === 0;
}

test("on Deno a paused connection gathers nothing, and loses nothing", async () => {
  const bytes = randomBytes(24 * MiB);
  const socket = connect({ ...at, rejectUnauthorized: false }, () => socket.end(bytes));
  const heard = (await json(socket)) as { hash: string; most: number };
  expect(heard.hash).toBe(hash("sha256", bytes));
  expect(heard.most).toBeLessThan(3 * MiB);
}, 60_000);

test.each(["a wrong record", "close_notify"])(
  "on Deno a connection that goes on after %s is ended",
  async (fault) => {
    const tcp = connectTcp(at);
    const line = new Duplex({
      read: () => undefined,
      write: (bytes: Buffer, _, done) => void tcp.write(bytes, done),
    });
    tcp.on("data", (bytes) => line.push(bytes));
    const socket = connect({ socket: line, rejectUnauthorized: false });
    await once(socket, "data");
    tcp.removeAllListeners("data");
    if (fault === "close_notify") await once(socket.end(), "finish");
    expect(await takesFlood(tcp)).toBeFalse();
    socket.destroy();
  },
  60_000,
);
