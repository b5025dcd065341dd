// Crowds of small requests that take long, on a clock that only their work moves: alone, and at both doors.

import { afterAll, expect, spyOn, test } from "bun:test";
import { createDoor } from "../edge/web-door.ts";
import { PartitionServer } from "../../src/broker/partition-server.ts";
import type { CallHandler } from "../../src/transport/calls.ts";
import { createSlabPool, privateSlice } from "../../src/bytes/slab-pool.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { Addresses } from "../../src/kafka/addresses.ts";
import { Budget } from "../../src/kafka/budget.ts";
import { Dispatcher, readHead, type Client } from "../../src/kafka/dispatcher.ts";
import { Services } from "../../src/kafka/services.ts";
import { anonymous } from "../../src/authorize.ts";
import type { Monitor } from "../../src/monitoring/monitor.ts";
import { startNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { TimeSlices } from "../../src/time-slices.ts";
import { refuse } from "../../src/errors.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { apiNamed, requestBytes, type Asked } from "../kafka/wire-client.ts";

const node = await startNode({
  storage: { memory: createMemoryStore() },
  http: { host: "127.0.0.1", port: 0, loopback: true },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The store is in memory");
const { broker } = node;
afterAll(() => node.stop({ graceMs: 0 }));

let now = 0;
const world = { ...systemWorld, monotonic: () => now };
const { signal } = new AbortController();

/** Thirty in one turn, each in a callback of its own as from a socket. */
const crowd = <T>(ask: (at: number) => Promise<T>) =>
  Promise.all(Array.from({ length: 30 }, (_, at) => nextTurn(world).then(() => ask(at))));

/** When each question to a coordinator takes 20 ms. */
async function longestTurnMs(ask: (at: number) => Promise<unknown>): Promise<number> {
  using asked = spyOn(broker.groups, "ask").mockImplementation(() => {
    now += 20;
    return Promise.resolve(refuse("invalid_request", "It took long")) as never;
  });
  const all = crowd(ask);
  let longest = 0;
  for (let before = now; Bun.peek.status(all) === "pending"; before = now) {
    await nextTurn(world);
    longest = Math.max(longest, now - before);
  }
  await all;
  expect(asked).toHaveBeenCalledTimes(30);
  return longest;
}

function kafkaPort() {
  const security = new Security({ world, auth: { mode: "off" } });
  const addresses = new Addresses(broker, { advertise: null });
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  const dispatcher = new Dispatcher(services, (work) => world.defer(work));
  const session = { admit: () => undefined, admitAnswer: () => undefined, caller: anonymous };
  return (asked: Asked) => {
    const bytes = requestBytes(asked).subarray(4);
    const client = { session, address: "a", signal, budget: new Budget(world), keep: () => 0 };
    return dispatcher.answer(readHead(bytes), privateSlice(bytes), client as unknown as Client);
  };
}

function httpDoor(options = {}) {
  const door = createDoor({ broker, slabs: createSlabPool(), world, options });
  return {
    send: (path: string, init: RequestInit = {}) =>
      door.fetch(new Request(`http://localhost${path}`, init)),
    [Symbol.dispose]: () => door.close(),
  };
}

test("addresses take turns, and of those who have left only some wait", async () => {
  const slices = new TimeSlices(world);
  for (let round = 0; round < 2; round += 1) {
    expect(slices.take({ address: "a", signal })).toBeNull();
    now += 20;
    const begun: string[] = [];
    const gone = Array.from({ length: 300 }, () => ({ address: "a", signal: AbortSignal.abort() }));
    await Promise.all(
      [...gone, { address: "b", signal }].map(async (one) => {
        if (await slices.take(one)) begun.push(one.address);
      }),
    );
    expect([begun.indexOf("b"), begun.length]).toEqual([1, 257]);
  }
});

test("a crowd that has left does not take the place of a half-closed caller elsewhere", async () => {
  const slices = new TimeSlices(world);
  const gone = async (address: string) =>
    await slices.take({ address, signal: AbortSignal.abort() });
  await gone("a");
  now += 20;
  const ofCrowd = Array.from({ length: 600 }, () => gone("a"));
  expect(await gone("b")).toBe(true);
  const ofMany = Array.from({ length: 2_000 }, (_, at) => gone(String(at)));
  expect((await Promise.all([...ofCrowd, ...ofMany])).filter(Boolean).length).toBeLessThan(520);
});

test("questions that another node forwards do not share a turn, and keep their order", async () => {
  const handlers = new Map<string, CallHandler>();
  const order: number[] = [];
  const ask = ({ at }: { readonly at: number }) => {
    order.push(at);
    return broker.groups.ask({ kind: "describeGroup", groupId: "g" }, { where: "here" });
  };
  const partition = { isConfirmedLeader: true, replica: { ready: true }, records: { ask } };
  const server = new PartitionServer({ serve: handlers.set.bind(handlers) } as never);
  server.open({
    world,
    controller: { until: () => Promise.resolve(true) },
    logs: { host: () => partition },
  } as never);
  const forward = (at: number) => {
    const head = { logId: "l", request: { at }, changesNothing: true };
    return handlers.get("coordinate")!({ from: 2, head, body: new Uint8Array(0), signal });
  };
  expect(await longestTurnMs(forward)).toBe(20);
  expect(order).toEqual([...order.keys()]);
});

test.each([1, 33])("Kafka's joins with %d protocols do not share a turn", async (length) => {
  const ask = kafkaPort();
  const protocols = Array.from({ length }, () => ({ name: "p", metadata: new Uint8Array(0) }));
  const join = { name: "JoinGroup", version: 5, body: { groupId: "g", protocols } };
  expect(await longestTurnMs(() => ask(join))).toBe(20);
});

test.each(["ElectLeaders", "DescribeLogDirs", "ListGroups"])(
  "two %s are worked on at a time",
  async (name) => {
    const ask = kafkaPort();
    let [underWay, most] = [0, 0];
    using _ = spyOn(apiNamed(name), "handle").mockImplementation(async (_request, { budget }) => {
      now += 20;
      most = Math.max(most, ++underWay);
      await budget.map(Array.from({ length: 20_000 }), String);
      underWay -= 1;
      return null;
    });
    await crowd(() => ask({ name, version: 2, body: {} }));
    expect(most).toBe(2);
  },
);

test("HTTP's questions about a group do not share a turn", async () => {
  using door = httpDoor();
  expect(await longestTurnMs(() => door.send("/v1/groups/g/offsets"))).toBe(20);
});

test("nor do requests whose bodies come at once, long after their heads", async () => {
  using door = httpDoor();
  const bodies = Array.from({ length: 30 }, () => new TransformStream<Uint8Array>());
  const answers = bodies.map(({ readable: body }) =>
    door.send("/v1/groups/g/configs", { method: "PATCH", body }),
  );
  const finish = async (at: number) => {
    const writer = bodies[at].writable.getWriter();
    await writer.write(Buffer.from('{"share.auto.offset.reset":"earliest"}'));
    await writer.close();
    expect(await (await answers[at]).text()).toContain("It took long");
  };
  expect(await longestTurnMs(finish)).toBe(20);
});

test("one page of Kafka's metrics is made at a time", async () => {
  let [underWay, most] = [0, 0];
  const kafkaPage: Monitor["kafkaPage"] = async () => {
    most = Math.max(most, ++underWay);
    await nextTurn(world);
    underWay -= 1;
    return { texts: [].values(), items: 0 };
  };
  using door = httpDoor({ monitor: () => Promise.resolve({ kafkaPage }) });
  const answers = await crowd(() => door.send("/metrics/kafka"));
  expect([most, answers.every(({ ok }) => ok)]).toEqual([1, true]);
});
