// Who waits for something else, or has left, keeps no turn and no place in line; and what a compat consumer weighs.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import type { HttpBody } from "../../edge/http/message.ts";
import { Consumer } from "../../edge/server/compat/kafka-rest/consumer.ts";
import { createDoor } from "../../edge/server/door.ts";
import { TurnsByTarget } from "../../edge/server/turns-by-target.ts";
import { Turns } from "../../edge/server/turns.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { startCluster } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";
import { proxyAt } from "../compat/rest.ts";
import { settle } from "../world/real-time.ts";

const cluster = await startCluster({ nodes: 1 });
afterAll(() => cluster[Symbol.asyncDispose]());
const [node] = cluster.nodes;
const { broker } = node.running!;

test("a request to the registry keeps no heavy turn while the registry works", async () => {
  const [asked, done] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const schemas = await broker.schemas();
  const until = schemas.formats.until.bind(schemas.formats);
  using _ = spyOn(schemas.formats, "until").mockImplementation((...all) => {
    const formats = until(...all);
    const call = formats.call.bind(formats);
    const slow: typeof call = (...job) => (asked.resolve(), done.promise.then(() => call(...job)));
    return Object.assign(formats, { call: slow });
  });
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { now } = TurnsByTarget.prototype;
  let [taken, ended] = [0, 0];
  using __ = spyOn(TurnsByTarget.prototype, "now").mockImplementation(function (
    this: TurnsByTarget,
    ...all
  ) {
    const turn = now.apply(this, all)!;
    taken += 1;
    return { ...turn, end: () => ((ended += 1), turn.end()) };
  });
  const symbols = Array.from({ length: 1_000 }, (___, i) => `s${i}`);
  const answer = fetch(`${node.url}/compat/registry/subjects/s/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schema: JSON.stringify({ type: "enum", name: "e", symbols }) }),
  });
  await asked.promise;
  const meanwhile = [taken, ended];
  done.resolve();
  expect((await answer).status).toBe(200);
  expect(meanwhile).toEqual([1, 1]);
}, 30_000);

test("a large body leaves the line when its caller is gone", async () => {
  const door = createDoor({ broker, slabs: broker.internals.slabs, world: systemWorld });
  using _ = spyOn(Turns.prototype, "now").mockReturnValue(null);
  const listeners: (() => void)[] = [];
  const body = {
    whole: () => Buffer.alloc(1 << 20, " "),
    onGone: (listener: () => void) => void listeners.push(listener),
  } as unknown as HttpBody;
  const answer = door.answer({
    method: "POST",
    target: "/v1/groups/g/poll",
    headers: { host: "localhost", "content-type": "application/json" },
    body,
    ip: "a",
    address: "a",
    signal: new AbortController().signal,
  });
  await settle();
  expect(Bun.peek.status(answer)).toBe("pending");
  for (const gone of listeners) gone();
  await settle();
  expect(Bun.peek(answer)).toMatchObject({ status: 503 });
  door.close();
});

test("a wide compat consumer counts by its partitions, and its instance is found and read once", async () => {
  await cluster.createTopic("wide", { partitions: 80 });
  const own = await proxyAt(() => [node.url]).instance("g");
  await own.ask("POST /subscription", { topics: ["wide"] });
  using takes = spyOn(Crowd.prototype, "take");
  using finds = spyOn(Consumer.prototype, "find");
  using standings = spyOn(Consumer.prototype, "standingOf");
  await own.records("timeout=0");
  // Its route looks once more, for the format.
  expect([finds.mock.calls.length, standings.mock.calls.length]).toEqual([2, 1]);
  takes.mockClear();
  await own.records("timeout=1");
  expect(takes.mock.calls.map(([, places]) => places)).toContain(6);
}, 30_000);
