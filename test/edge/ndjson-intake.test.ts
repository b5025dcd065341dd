import { expect, test } from "bun:test";
import { gzipSync, zstdCompressSync } from "node:zlib";
import { IncomingBody } from "../../edge/http/incoming-body.ts";
import { Deadlines } from "../../edge/server/deadlines.ts";
import { LineIntake } from "../../edge/server/ndjson-intake.ts";
import { parseJsonLine, LineRecords } from "../../edge/server/ndjson-records.ts";
import type { RouteContext } from "../../edge/server/route-context.ts";
import type { Services } from "../../edge/server/services.ts";
import { limits } from "../../src/limits.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("few bytes that become many are decoded a step at a time", async () => {
  const world = new StillWorld();
  const asked = Promise.withResolvers<string>();
  let count = 0;
  const steps = {
    next(address: string) {
      if (++count === 1) return Promise.resolve();
      asked.resolve(address);
      return new Promise<void>(() => undefined);
    },
  };
  const sent = [gzipSync(Buffer.alloc(5_000_000, "x"))];
  let kept = 0;
  const body = {
    whole: () => null,
    read: () => Promise.resolve(sent.shift() ?? null),
    keep: (bytes: number) => void (kept = Math.max(kept, bytes)),
    onGone: () => undefined,
    cancel: () => undefined,
  };
  const services = { world, steps, deadlines: new Deadlines(world) } as unknown as Services;
  void new LineIntake(services, { address: "a", body }, "gzip");
  expect(await asked.promise).toBe("a");
  // Whatever else is decoded now is done by the end of the next turns.
  for (let turn = 0; turn < 50; turn++) await new Promise((resolve) => setImmediate(resolve));
  expect(kept).toBeGreaterThan(0);
  expect(kept).toBeLessThan(400_000);
});

test.each([
  ["", 1_000_000],
  ["        ", 1_000_000],
  ["        ", 170],
  ["a whole line\n", 101],
])("zstd frames of %j, in chunks of %i bytes, take steps by their number", async (text, size) => {
  const world = new StillWorld();
  const frame = zstdCompressSync(text);
  const sent = Buffer.alloc(2_000 * frame.length, frame);
  let [at, count] = [0, 0];
  const steps = { next: () => Promise.resolve(void count++) };
  const body = {
    whole: () => null,
    read: () => Promise.resolve(at < sent.length ? sent.subarray(at, (at += size)) : null),
    keep: () => undefined,
    onGone: () => undefined,
    cancel: () => undefined,
  };
  const services = { world, steps, deadlines: new Deadlines(world) } as unknown as Services;
  const intake = new LineIntake(services, { address: "a", body }, "zstd");
  let decoded = "";
  for (let lines = await intake.next(); lines !== null; lines = await intake.next())
    decoded += new TextDecoder().decode(lines as Uint8Array);
  expect(decoded).toBe(text.repeat(2_000));
  expect(count).toBeWithin(15, 25);
});

/** Lines of a body that brings these chunks and then nothing. The first batch waits for its turn, or if it needs none, for a step. */
async function linesOf(...texts: string[]) {
  const world = new StillWorld();
  const sent = texts.map((text) => new TextEncoder().encode(text));
  const caller = { kept: 0, leave: (): void => undefined };
  const body = {
    read: () => (sent.length > 0 ? Promise.resolve(sent.shift()) : new Promise(() => undefined)),
    keep: (bytes: number) => void (caller.kept = bytes),
    onGone: (listener: () => void) => void (caller.leave = listener),
    cancel: () => undefined,
  };
  const turn = Promise.withResolvers<null>();
  const steps = { next: () => (texts[0] === fewLines ? turn.promise : Promise.resolve()) };
  const services = {
    world,
    steps,
    turns: { take: () => turn.promise },
    deadlines: new Deadlines(world),
  };
  const call = {
    services,
    context: { request: { address: "a", body } },
  } as unknown as RouteContext;
  const intake = new LineIntake(call.services, call.context.request, null);
  const lines = new LineRecords(intake, call, { recordBytesMax: () => 1e6, parse: parseJsonLine });
  const batch = lines.next(1e6);
  await nextTurn(systemWorld);
  return { caller, lines, batch, giveTurn: () => turn.resolve(null) };
}

const fewLines = '{"value":"v"}\n'.repeat(2_000);
const manyLines = '{"value":"v"}\n'.repeat(8_000);

test("lines that wait for their turn count as held, and no longer once they are records", async () => {
  const { caller, batch, giveTurn } = await linesOf(manyLines);
  expect(caller.kept).toBe(manyLines.length);
  giveTurn();
  expect((await batch).records).toHaveLength(8_000);
  expect(caller.kept).toBe(0);
});

test("lines of a caller that is gone are let go, wherever they wait", async () => {
  const { caller, lines, batch, giveTurn } = await linesOf(manyLines, manyLines, manyLines);
  caller.leave();
  giveTurn();
  expect((await batch).records).toHaveLength(0);
  expect(await lines.next(1e6)).toMatchObject({
    records: [],
    follows: { code: "invalid_request" },
  });
});

test("so are the records of a batch that waits for its next step, which count until then", async () => {
  const { caller, batch, giveTurn } = await linesOf(fewLines);
  expect(caller.kept).toBeGreaterThan(100_000);
  caller.leave();
  giveTurn();
  expect(await batch).toMatchObject({ records: [], lines: [] });
});

test("the last chunk of a caller that is gone is not kept, though its writer may be", async () => {
  const world = new StillWorld();
  const services = { world, deadlines: new Deadlines(world) } as unknown as Services;
  const chunks: WeakRef<ArrayBuffer>[] = [];
  const intakes = Array.from({ length: 20 }, () => {
    const body = new IncomingBody(1e6, { wanted: () => undefined, counted: () => undefined });
    // As behind a head: a view, which cannot be freed.
    const read = new Uint8Array(100_000);
    chunks.push(new WeakRef(read.buffer));
    body.fill(read.subarray(100));
    return { body, intake: new LineIntake(services, { address: "a", body }, null) };
  });
  await nextTurn(systemWorld);
  for (const { body } of intakes) body.close();
  await nextTurn(systemWorld);
  Bun.gc(true);
  expect(chunks.filter((one) => one.deref() !== undefined).length).toBeLessThan(intakes.length / 2);
  for (const { intake } of intakes) expect(await intake.next()).toMatchObject({ ok: false });
});

test("the end of a line that was too long is no line for who asks again", async () => {
  const world = new StillWorld();
  const steps = { next: () => Promise.resolve() };
  const services = { world, steps, deadlines: new Deadlines(world) } as unknown as Services;
  const body = new IncomingBody(1e8, { wanted: () => undefined, counted: () => undefined });
  const intake = new LineIntake(services, { address: "a", body }, null);
  for (const chunk of [Buffer.alloc(limits.requestBodyBytesMax + 1), Buffer.from("its end\n")]) {
    body.fill(chunk);
    await nextTurn(systemWorld);
    expect(await intake.next()).toMatchObject({ code: "body_too_large" });
  }
});
