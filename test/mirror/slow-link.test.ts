// A mirror's page may take long, but must keep coming.

import { expect, spyOn, test } from "bun:test";
import { pack } from "msgpackr";
import { Remote } from "../../src/mirror/remote.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

/** Asks a source that sends so many bytes every ten seconds. */
async function fetchPage(pieceBytes: number): Promise<unknown> {
  let now = 0;
  const timers = new Map<() => void, number>();
  const setTimer = (ms: number, fire: () => void) => {
    timers.set(fire, now + ms);
    return { cancel: () => timers.delete(fire) };
  };
  const answer = pack({ pages: [], padding: "x".repeat(1_000_000) });
  function* pieces(signal: AbortSignal): Generator<Uint8Array> {
    for (let at = 0; at < answer.length; at += pieceBytes) {
      now += 10_000;
      for (const [fire, due] of timers) if (due <= now) fire();
      signal.throwIfAborted();
      yield answer.subarray(at, at + pieceBytes);
    }
  }
  using _ = spyOn(globalThis, "fetch").mockImplementation(((_url: string, init: RequestInit) =>
    Promise.resolve({ ok: true, body: pieces(init.signal!) })) as never);
  const source = { from: { urls: ["http://far"], token: null, ca: null }, clusterId: null };
  const remote = new Remote({ world: { setTimer } } as never, source, new AbortController().signal);
  return await remote.ask("fetch", { positions: [], waitMs: 0 }).catch(String);
}

test("a page arrives though it takes minutes", async () => {
  expect(await fetchPage(50_000)).toMatchObject({ pages: [] });
});

test("a trickle is given up", async () => {
  expect(await fetchPage(100)).toContain("it is silent");
});

test("a failure is told with its cause, where Deno keeps the reason", async () => {
  const failure = new TypeError("fetch failed", { cause: new Error("invalid peer certificate") });
  const parts = { world: new VirtualWorld(), connect: () => () => Promise.reject(failure) };
  const source = { from: { urls: ["https://far"], token: null, ca: null }, clusterId: null };
  const remote = new Remote(parts as never, source, new AbortController().signal);
  expect(await remote.ask("describe", { topics: "" }).catch(String)).toContain("certificate");
});
