// A leader's request to open a share partition may be repeated, so its first try may arrive last.

import { expect, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { Queue, valuesOf } from "./queue.ts";

test.each([0, 1])(
  "an opening that comes late takes back no acknowledgement, behind %d records at work",
  async (held) => {
    const queue = await Queue.of();
    await queue.send(["a"]);
    using run = spyOn(verbs.coordinate, "run");
    const first = await queue.lease();
    const opening = run.mock.calls.find(([, { request }]) => "endOffset" in request)!;
    await queue.send(["b", "c"]);
    await queue.settle([...first.slice(held), ...(await queue.lease())], { type: "ack" });
    const before = await queue.progress();
    expect(before).toMatchObject([{ lag: held }]);
    await queue.cluster.until(Promise.resolve(verbs.coordinate.run(...opening)));
    expect(await queue.progress()).toEqual(before);
  },
  60_000,
);

test("a state that truly lies beyond the log's end is cut back to it, and only once", async () => {
  const queue = await Queue.of({ nodes: 3 });
  using run = spyOn(verbs.coordinate, "run");
  await queue.lease();
  const [log, asked, ...rest] = run.mock.calls.findLast(([, one]) => "endOffset" in one.request)!;
  const offsets = [{ ...asked.request, startOffset: 9 }];
  const request = { ...asked.request, kind: "set", offsets };
  await queue.cluster.until(Promise.resolve(run(log, { ...asked, request }, ...rest)));
  expect(await queue.progress()).toMatchObject([{ startOffset: 9 }]);
  await queue.restartAll();
  await queue.lease({ waitMs: 10_000 });
  await queue.send(["a"]);
  const leased = await queue.lease();
  expect(valuesOf(leased)).toEqual(["a"]);
  expect(await queue.settle(leased, { type: "ack" })).toEqual(["ok"]);
  const confirmed = run.mock.calls.findLast(([, one]) => "endOffset" in one.request)!;
  expect(confirmed[1].request).toMatchObject({ isConfirmed: true });
  await queue.cluster.until(Promise.resolve(run(...confirmed)));
  expect(await queue.progress()).toEqual([{ startOffset: 1, lag: 0 }]);
}, 60_000);

test("an opening that is refused for a high watermark that was old delivers nothing again", async () => {
  const queue = await Queue.of();
  await queue.send(["a"]);
  await queue.settle(await queue.lease(), { type: "ack" });
  // The share partition is closed by then, and its term goes on.
  await queue.pass(700_000);
  await queue.send(["b"]);
  const run = verbs.coordinate.run.bind(verbs.coordinate);
  let isLate = true;
  using _ = spyOn(verbs.coordinate, "run").mockImplementation((log, asked, ...rest) => {
    if (!isLate || !("endOffset" in asked.request)) return run(log, asked, ...rest);
    isLate = false;
    return run(log, { ...asked, request: { ...asked.request, endOffset: 0 } }, ...rest);
  });
  expect([await queue.values(), isLate]).toEqual([["b"], false]);
}, 60_000);

test("a state beyond the log's end misses no record of the present term, and gets no older one again", async () => {
  const queue = await Queue.of();
  await queue.send(["a"]);
  using run = spyOn(verbs.coordinate, "run");
  await queue.settle(await queue.lease(), { type: "ack" });
  const [log, asked, ...rest] = run.mock.calls.findLast(([, one]) => "endOffset" in one.request)!;
  const request = {
    ...asked.request,
    kind: "set",
    offsets: [{ ...asked.request, startOffset: 9 }],
  };
  await queue.cluster.until(Promise.resolve(run(log, { ...asked, request }, ...rest)));
  await queue.restartAll();
  await queue.send(["b"]);
  expect(await queue.values({ waitMs: 10_000 })).toEqual(["b"]);
}, 60_000);
