// Strangers who ask and then leave, never read, or only wait: what they hold is bounded and comes back, and others are served.
//
// The bounds are made small here. `bun test/abuse/abuse.ts` meets the real ones, and measures memory.

import { afterEach, expect, test } from "bun:test";
import { serve, type Served } from "../../edge/serve.ts";
import type { Door } from "../../edge/server/door.ts";
import { limits } from "../../src/limits.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../world/real-time.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";
import { Line } from "./line.ts";

const { waitersMax } = limits;
let node: DoorUnderTest;
let served: Served;
/** Of the requests that came over sockets: a caller that does not read cannot see its own end. */
let signals: AbortSignal[];
const lines: Line[] = [];

afterEach(async () => {
  Object.assign(limits, { waitersMax });
  for (const { socket } of lines.splice(0)) socket.destroy();
  await served.stop({ graceMs: 0 });
  await node.close();
});

/** With a topic of so many records of 1 MB. */
async function open(records: number, heldBytesMax: number = limits.heldBytesMax): Promise<void> {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
  for (let i = 0; i < records; i++) await write("x".repeat(1_000_000));
  signals = [];
  const door: Door = {
    ...node.door,
    answer(request) {
      signals.push(request.signal);
      return node.door.answer(request);
    },
  };
  served = await serve({
    door,
    world: systemWorld,
    host: "127.0.0.1",
    port: 0,
    heldBytesMax: () => heldBytesMax,
  });
}

const write = (value: string) => node.ask("POST /v1/topics/t/records", { records: [{ value }] });
const all = "records?maxBytes=16777216";

function ask(path: string): Line {
  const line = new Line(served.port);
  lines.push(line);
  line.send(`GET /v1/topics/t/${path} HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  return line;
}

test.each(["gzip", "zstd"])(
  "an answer in %s that is left early gives its encoder back",
  async (coding) => {
    await open(3);
    const headers = { "accept-encoding": coding };
    const isEncoded: boolean[] = [];
    // More than there are encoders: without one, an answer goes out as it is.
    for (let i = 0; i < 40; i++) {
      const answer = await node.send(`GET /v1/topics/t/${all}`, { headers });
      isEncoded.push(answer.headers.has("content-encoding"));
      await answer.body!.cancel();
    }
    expect(isEncoded).not.toContain(false);
  },
);

test("of those who never read a large answer most are cut off, and one who reads gets all", async () => {
  await open(12, 10_000);
  for (let i = 0; i < 6; i++) ask(all).socket.pause();
  await until(() => signals.filter(({ aborted }) => aborted).length >= 4, "4 to be cut off");
  const page = await (await fetch(`${served.url}/v1/topics/t/${all}`)).json();
  expect(page).toMatchObject({ partitions: [{ nextOffset: 12 }] });
});

test.each([
  ["at the same place", () => "tail"],
  ["each with a filter of its own", (i: number) => `tail?key=k${i}`],
])("idle tails %s make room for a long poll, and leave nothing behind", async (_, pathOf) => {
  Object.assign(limits, { waitersMax: 10 });
  await open(0);
  const tails = Array.from({ length: 30 }, (_one, i) => ask(pathOf(i)));
  const ended = () => tails.filter(({ closed }) => closed).length;
  await until(() => ended() === 20, "20 tails to make room");
  const poll = ask("records?waitMs=30000");
  await until(() => ended() === 21, "one more to make room");
  await write("news");
  expect(await poll.answer()).toContain('"value":"news"');
  for (const { socket } of tails) socket.destroy();
  await until(
    async () => (await node.ask("GET /metrics")).text.includes("rivulet_http_waiting 0\n"),
    "nobody to wait",
  );
});
