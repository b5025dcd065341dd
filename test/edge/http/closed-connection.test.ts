// A connection that was cut off may stand in a budget's queue for long, and nobody counts it any more.

import { expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { Connection, waits, type ConnectionParts } from "../../../edge/http/connection.ts";
import type { HttpRequest } from "../../../edge/http/message.ts";
import { SlowedSenders } from "../../../edge/http/slowed-senders.ts";
import { UploadQueue } from "../../../edge/http/upload-queue.ts";
import { Rounds } from "../../../src/rounds.ts";
import { Crowd } from "../../../src/sockets/crowd.ts";
import type { Wire } from "../../../src/sockets/listen.ts";
import { costsMax } from "../../../src/sockets/turn-costs.ts";
import { UserAddresses } from "../../../src/sockets/user-addresses.ts";
import { TurnBudget } from "../../../src/turn-budget.ts";
import { nextTurn, systemWorld, type World } from "../../../src/world.ts";

const ignore = (): void => undefined;

/** Their clock stands still. */
function slowedSenders(): SlowedSenders {
  const world = {
    monotonic: () => 0,
    setTimer: ignore,
    isOffender: (address: string) => address === "offender",
  };
  return new SlowedSenders(world as unknown as World, new Crowd(Infinity));
}

const partsWith = (own: object): ConnectionParts =>
  ({
    crowd: new Crowd(Infinity),
    held: new Crowd(Infinity),
    now: () => 0,
    slowed: slowedSenders(),
    uploads: new UploadQueue(systemWorld, new Crowd(Infinity)),
    userAddresses: new UserAddresses(),
    ...own,
  }) as unknown as ConnectionParts;

test("a closed connection keeps neither its request nor the reader of its body", async () => {
  const requests: WeakRef<HttpRequest>[] = [];
  const budget = new TurnBudget(ignore, Infinity);
  const parts = partsWith({
    answer(request: HttpRequest) {
      requests.push(new WeakRef(request));
      request.body!.onGone(() => request.body!.cancel());
      return new Promise(ignore);
    },
    budget,
    dearBudget: budget,
  });
  const wire = { remoteAddress: "a", terminate: ignore } as unknown as Wire;
  const connections = Array.from({ length: 20 }, () => new Connection(parts, wire));
  for (const one of connections) {
    one.data(Buffer.from("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9\r\n\r\n"));
    one.drop();
  }
  await nextTurn(systemWorld);
  Bun.gc(true);
  expect(requests).toHaveLength(connections.length);
  // The collector may overlook a few.
  expect(requests.filter((one) => one.deref()).length).toBeLessThan(connections.length / 2);
});

test("a closed connection leaves the queues of the budgets", () => {
  const budget = new TurnBudget(ignore, 1);
  budget.spend(1);
  const parts = partsWith({
    budget,
    dearBudget: budget,
  });
  const wire = { remoteAddress: "a", pause: ignore, terminate: ignore } as unknown as Wire;
  using queued = spyOn(Rounds.prototype, "add");
  const connection = new Connection(parts, wire);
  connection.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  connection.end();
  expect(queued).toHaveBeenCalledTimes(3);
  connection.drop();
  expect((queued.mock.contexts[0] as Rounds<unknown>).isEmpty).toBe(true);
});

test("the sockets of an offender, and of one whose large body was cut off, are read by the clock", () => {
  const budget = new TurnBudget(ignore, Infinity);
  const parts = partsWith({
    answer: () => new Promise(ignore),
    budget,
    dearBudget: budget,
  });
  const paused: string[] = [];
  const cutOff = { remoteAddress: "cut off", pause: ignore, terminate: ignore } as unknown as Wire;
  const upload = new Connection(parts, cutOff);
  const head = "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9000000\r\n\r\n";
  upload.data(Buffer.from(head.padEnd(2_000_000)));
  upload.drop();
  for (const remoteAddress of ["offender", "other", "cut off"]) {
    parts.slowed.budgetOf(remoteAddress, "first")?.spend(Infinity);
    const wire = { remoteAddress, pause: () => void paused.push(remoteAddress) } as unknown as Wire;
    new Connection(parts, wire).data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  }
  expect(paused).toEqual(["offender", "cut off"]);
});

test("offenders' uploads hold up no new connection, and offenders nobody else", () => {
  const slowed = slowedSenders();
  slowed.refused("cut off", 2_000_000);
  slowed.budgetOf("offender", "large")!.spend(Infinity);
  expect(slowed.budgetOf("offender", "first")!.isSpent).toBe(false);
  slowed.budgetOf("offender", "first")!.spend(Infinity);
  expect(slowed.budgetOf("cut off", "first")!.isSpent).toBe(false);
});

test("the addresses of one IPv6 network have one share, and each is known by its own", () => {
  const budget = new TurnBudget(ignore, Infinity);
  const asked: string[] = [];
  const parts = partsWith({
    answer: ({ ip }: HttpRequest) => (asked.push(ip), new Promise(ignore)),
    crowd: new Crowd(3),
    budget,
    dearBudget: budget,
  });
  const callers = ["2001:db8:0:1::1", "2001:db8::1", "2001:db8::2", "2001:db8::3"];
  const dropped: string[] = [];
  for (const remoteAddress of callers) {
    const wire = { remoteAddress, terminate: () => void dropped.push(remoteAddress) };
    new Connection(parts, wire as unknown as Wire).data(
      Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"),
    );
  }
  expect([asked, dropped]).toEqual([callers, ["2001:db8::1"]]);
});

test("an upload that has begun does not wait behind those who connect", () => {
  const [budget, dearBudget] = [new TurnBudget(ignore, Infinity), new TurnBudget(ignore, 100)];
  const parts = partsWith({
    answer: () => new Promise(ignore),
    budget,
    dearBudget,
    uploadBudget: new TurnBudget(ignore, Infinity),
  });
  const paused: string[] = [];
  const connect = (remoteAddress: string): Connection => {
    const wire = { remoteAddress, pause: () => void paused.push(remoteAddress) };
    return new Connection(parts, wire as unknown as Wire);
  };
  const upload = connect("upload");
  upload.data(Buffer.from("POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 900000\r\n\r\n"));
  dearBudget.spend(100);
  connect("newcomer");
  upload.data(Buffer.alloc(100_000));
  expect(paused).toEqual(["newcomer"]);
});

const budgets = (costMax: number) => {
  const budget = new TurnBudget(ignore, costMax);
  return { budget, dearBudget: budget, uploadBudget: budget };
};

test("a new connection does not wait behind the crowds of other addresses", () => {
  const asked: string[] = [];
  const parts = partsWith({
    answer: ({ address }: HttpRequest) => (asked.push(address), new Promise(ignore)),
    ...budgets(1),
    dearBudget: new TurnBudget(ignore, 1, new TurnBudget(ignore, 28)),
  });
  parts.dearBudget.spend(1);
  parts.dearBudget.later("crowd", ignore);
  for (const remoteAddress of ["crowd", "a", "b", "beyond the spare"]) {
    const wire = { remoteAddress, pause: ignore } as unknown as Wire;
    new Connection(parts, wire).data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  }
  expect(asked).toEqual(["a", "b"]);
});

test("who has logged in does not wait behind strangers, nor does the next connection from there", () => {
  const asked: string[] = [];
  const parts = partsWith({
    answer({ address }: HttpRequest) {
      asked.push(address);
      return new Promise(ignore);
    },
    ...budgets(100),
    ofUsers: budgets(Infinity),
    ofLikelyUsers: budgets(Infinity),
  });
  const [user, stranger] = ["user", "stranger"].map(
    (remoteAddress) => new Connection(parts, { remoteAddress } as Wire),
  );
  user.loggedIn();
  parts.budget.spend(100);
  const next = new Connection(parts, { remoteAddress: "user" } as Wire);
  for (const one of [stranger, user, next])
    one.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  expect(asked).toEqual(["user", "user"]);
});

/** A connection whose budget for uploads is renewed by hand. */
function flooded(own: object = {}) {
  const renewals: (() => void)[] = [];
  const seen = { written: "", isPaused: false };
  const parts = partsWith({
    answer: ({ method }: HttpRequest) =>
      method === "PUT" ? new Promise(ignore) : { status: 503, headers: {}, body: null },
    date: { text: "" },
    isStopping: () => false,
    ...budgets(Infinity),
    uploadBudget: new TurnBudget((renew) => renewals.push(renew), 48),
    ...own,
  });
  const wire = {
    remoteAddress: "a",
    write: (text: string) => ((seen.written += text), text.length),
    pause: () => (seen.isPaused = true),
    resume: () => (seen.isPaused = false),
    shutdown: ignore,
    end: ignore,
  };
  return { connection: new Connection(parts, wire as unknown as Wire), seen, renewals };
}

test.each([
  ["a refusal", "POST / HTTP/1.1\r\nHost: h\r\nContent-Length: 9000000\r\n\r\n"],
  ["a malformed chunk", "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n"],
])("what is discarded after %s is read in turns", (_, head) => {
  const { connection, seen, renewals } = flooded();
  for (const text of [head, "z\r\n", "z".repeat(500_000)]) connection.data(Buffer.from(text));
  expect(seen.isPaused).toBe(true);
  renewals[0]();
  expect(seen.isPaused).toBe(false);
});

test.each(["\n", "\r\n", "\r"])("a few %j before a request are ignored, a flood is not", (end) => {
  const { connection, seen } = flooded();
  connection.data(Buffer.from(end.repeat(100)));
  expect(seen.written).toBe("");
  connection.data(Buffer.from(end.repeat(10_000)));
  expect(seen.written).toStartWith("HTTP/1.1 400");
});

test.each([
  ["has sent all has time to read the last answer", "Connection: close", waits.unreadMs],
  ["still sends is cut off soon", "Content-Length: 9000000", waits.lingerMs],
  ["may send a body behind a refused head can read the refusal", "Expect: x", waits.lingerMs],
])("a caller that %s", (_, header, dueAt) => {
  const { connection } = flooded();
  connection.data(Buffer.from(`POST / HTTP/1.1\r\nHost: h\r\n${header}\r\n\r\n`));
  expect(connection.dueAt).toBe(dueAt);
});

test("empty lines put off no connection's end, before a request or behind one", () => {
  let now = 0;
  const { connection } = flooded({ now: () => now });
  const dueAts = ["\r\n", "GET / HTTP/1.1\r\nHost: h\r\n\r\n", "\r\n", "\n"].map((text) => {
    now += 1_000;
    connection.data(Buffer.from(text));
    return connection.dueAt - waits.idleMs;
  });
  expect(dueAts).toEqual([0, 2_000, 2_000, 2_000]);
});

test.each(["offender", "crowding"])("a new connection waits behind no upload: %s", (address) => {
  const slowed = slowedSenders();
  slowed.refused(address, 16e6);
  slowed.budgetOf(address, "large")!.spend(Infinity);
  const wire = { remoteAddress: address, pause: ignore } as unknown as Wire;
  using pause = spyOn(wire, "pause");
  expect(new Connection(partsWith({ slowed }), wire).answers).toBe(0);
  expect(pause).not.toHaveBeenCalled();
});

test("of many tails whose sockets drain at once, a few go on in each turn", () => {
  const turns: (() => void)[] = [];
  const budget = new TurnBudget(ignore, Infinity);
  let resumed = 0;
  const body = () => ({ drained: () => void (resumed += 1), left: ignore });
  const parts = partsWith({
    answer: () => ({ status: 200, headers: {}, body }),
    budget,
    dearBudget: budget,
    uploadBudget: new TurnBudget((work) => void turns.push(work), costsMax.dear),
    date: { text: "" },
    isStopping: () => false,
  });
  const wire = { remoteAddress: "a", write: (text: string) => text.length } as unknown as Wire;
  const connections = Array.from({ length: 100 }, () => new Connection(parts, wire));
  for (const one of connections) one.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  for (const one of connections) one.drain();
  expect(resumed).toBe(4);
  connections[50].closed();
  for (const turn of turns) turn();
  expect(resumed).toBe(99);
});

test.each([
  ["answer drop drop", 1],
  ["closed answer", 1],
  ["answer closed drop", 0],
  ["answer drain drop", 0],
])("after %s an answer was withheld %d times", async (steps, times) => {
  let [withheld, isClogged] = [0, true];
  const { promise, resolve } = Promise.withResolvers();
  const own = { answer: () => promise, date: { text: "" }, isStopping: () => false };
  const write = ({ length }: Uint8Array) => (isClogged ? 0 : length);
  const wire = { remoteAddress: "a", write, terminate: ignore } as unknown as Wire;
  const connection = new Connection(partsWith({ ...own, ...budgets(Infinity) }), wire);
  connection.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  for (const step of steps.split(" ") as ("answer" | "drop" | "closed" | "drain")[]) {
    isClogged = step !== "drain";
    if (step !== "answer") connection[step]();
    else resolve({ status: 200, headers: {}, body: "a", withheld: () => (withheld += 1) });
    await nextTurn(systemWorld);
  }
  expect(withheld).toBe(times);
});

test("a request whose caller has hung up while it waited for its turn knows of it", () => {
  const turns: (() => void)[] = [];
  const asked: HttpRequest[] = [];
  const parts = partsWith({
    answer: (request: HttpRequest) => (asked.push(request), new Promise(ignore)),
    ...budgets(Infinity),
    ofUsers: { dearBudget: new TurnBudget((work) => void turns.push(work), 1) },
  });
  const connection = new Connection(parts, { remoteAddress: "a" } as Wire);
  connection.loggedIn();
  parts.ofUsers.dearBudget.spend(1);
  connection.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  connection.end();
  expect(asked).toEqual([]);
  turns[0]();
  expect(asked[0].signal.aborted).toBe(true);
});

test.each(["unsent", "streamed"])(
  "a stop ends a connection behind an answer that had promised to keep it: %s",
  async (how) => {
    const budget = new TurnBudget(ignore, Infinity);
    const stream = new TransformStream<Uint8Array, Uint8Array>();
    let isStopping = false;
    const parts = partsWith({
      answer: () => ({ status: 200, headers: {}, body: how === "unsent" ? "a" : stream.readable }),
      budget,
      dearBudget: budget,
      date: { text: "" },
      isStopping: () => isStopping,
    });
    const write = ({ length }: string) => (isStopping || how === "streamed" ? length : 0);
    const wire = { remoteAddress: "a", write, end: ignore } as unknown as Wire;
    using end = spyOn(wire, "end");
    const connection = new Connection(parts, wire);
    connection.data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
    isStopping = true;
    connection.finish();
    expect(end).not.toHaveBeenCalled();
    if (how === "unsent") connection.drain();
    else await stream.writable.close();
    await nextTurn(systemWorld);
    expect(end).toHaveBeenCalledTimes(1);
  },
);

test.each([
  ["an answer", "a"],
  ["a tail", () => ({ drained: ignore, left: ignore })],
])("a connection ends whose socket was reset before %s, and tells no close", (_, body) => {
  const turns: (() => void)[] = [];
  const parts = partsWith({
    answer: () => ({ status: 200, headers: {}, body }),
    ...budgets(Infinity),
    defer: (work: () => void) => void turns.push(work),
    date: { text: "" },
    isStopping: () => false,
  });
  const wire = { remoteAddress: "a", write: () => -1, terminate: ignore } as unknown as Wire;
  using terminate = spyOn(wire, "terminate");
  new Connection(parts, wire).data(Buffer.from("GET / HTTP/1.1\r\nHost: h\r\n\r\n"));
  for (const turn of turns) turn();
  expect(terminate).toHaveBeenCalledTimes(1);
});
