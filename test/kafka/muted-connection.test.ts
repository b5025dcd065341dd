// A connection whose requests wait for a quota, in virtual time.

import { expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { anonymous } from "../../src/authorize.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { AnswerRoom } from "../../src/kafka/answer-room.ts";
import { Connection } from "../../src/kafka/connection.ts";
import type { Dispatcher } from "../../src/kafka/dispatcher.ts";
import { Pressure } from "../../src/kafka/pressure.ts";
import { RequestRoom } from "../../src/kafka/request-room.ts";
import { Logins } from "../../src/kafka/sasl/logins.ts";
import { limits } from "../../src/limits.ts";
import { Security } from "../../src/security/security.ts";
import { ConnectionTable } from "../../src/sockets/connection-table.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { costsMax } from "../../src/sockets/turn-costs.ts";
import { UnderWay } from "../../src/sockets/under-way.ts";
import { UserAddresses } from "../../src/sockets/user-addresses.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { bearerMessage, handshake } from "./sasl-client.ts";
import { requestBytes } from "./wire-client.ts";

const ignore = () => undefined;
const write = (acks = 0, version = 12) =>
  requestBytes({
    name: "Produce",
    version,
    body: { transactionalId: null, acks, timeoutMs: 1, topicData: [] },
  });
const login = requestBytes(handshake("OAUTHBEARER"));

/** Logged in for 15 s, with three writes sent. Each write uses 10 s of the quota; `served` has the second of each. */
async function open(tokenMs = Infinity, end?: () => void) {
  const world = new VirtualWorld(1);
  const start = world.monotonic();
  const security = new Security({ world, auth: { mode: "on" } });
  const token = { isRevoked: false };
  security.checkToken = () => ({
    ...anonymous,
    principal: "User:ann",
    expiresAt: world.now() + tokenMs,
    isRevoked: () => token.isRevoked,
  });
  const served: number[] = [];
  let paidAt = start;
  const dispatcher: Pick<Dispatcher, "mutedMs" | "answer"> = {
    mutedMs: () => Math.max(0, paidAt - world.monotonic()),
    async answer({ api }, _frame, { session }, wasHeldBack) {
      session.admit(api, wasHeldBack);
      if (api.beforeLogin) {
        session.handshake("OAUTHBEARER", "wrapped");
        await session.authenticate(Buffer.from(bearerMessage("ann")));
      } else {
        served.push(Math.round((world.monotonic() - start) / 1_000));
        paidAt = world.monotonic() + 10_000;
      }
      return { parts: [], release: ignore };
    },
  };
  const table = new ConnectionTable<Connection>(world, 1);
  const [unsent, incoming] = [new Crowd(1e6), new Crowd(1e6)];
  const room = new RequestRoom(world, 1);
  const userAddresses = new UserAddresses();
  const close = (): void => connection.disconnected(() => table.closed(connection));
  const connection = new Connection(
    {
      dispatcher: dispatcher as Dispatcher,
      slabs: createSlabPool(),
      crowd: table.crowd,
      logins: new Logins(security, 15_000),
      unsent,
      answerRoom: new AnswerRoom(world, unsent),
      incoming,
      underWay: new UnderWay(limits.underWayBytesMax),
      roomFor: () => room,
      newcomers: new TurnBudget((work) => world.defer(work), costsMax.steady),
      likelyUsers: new TurnBudget(ignore, Infinity),
      userAddresses,
      largeReads: new TurnBudget(ignore, Infinity),
      offendersBudget: () => null,
      sentAhead: new TurnBudget(ignore, Infinity),
      pressure: new Pressure(1e6),
      now: () => world.monotonic(),
      defer: (fn) => world.defer(fn),
      setTimer: (delayMs, fn) => world.setTimer(delayMs, fn),
      httpUrl: () => "",
      say: ignore,
    },
    {
      remoteAddress: "::1",
      localAddress: "::1",
      localPort: 1,
      secured: { subject: null },
      write: ({ length }) => length,
      pause: ignore,
      resume: ignore,
      shutdown: ignore,
      end: end ?? close,
      terminate: close,
    },
  );
  table.opened(connection);
  const send = (...requests: Buffer[]) => connection.data(new Uint8Array(Buffer.concat(requests)));
  send(login, write(), write(0, 7), write());
  await world.run(1);
  return {
    world,
    table,
    token,
    room,
    served,
    isOfUser: () => userAddresses.has(connection.address),
    send,
    close,
    held: () => table.size + table.crowd.taken + incoming.taken,
  };
}

test("the address of a login is remembered", async () => {
  expect((await open()).isOfUser()).toBe(true);
});

test("whole writes with acks=0 outlive their client, at the quota's pace", async () => {
  const { world, table, served, send, close, held } = await open();
  send(write(1), write(-1, 7), login, write(), write().subarray(0, 12));
  close();
  await world.run(29_000);
  expect(table.size).toBe(1);
  await world.run(2_000);
  expect([served, held()]).toEqual([[0, 10, 20, 30], 0]);
});

for (const state of ["open", "closed"])
  test.each(["revocation", "expiry", "crowding", "stop"])(
    `%s ends the waiting writes, with the socket ${state}`,
    async (cause) => {
      const { world, table, token, served, close, held } = await open(
        cause === "expiry" ? 5_000 : Infinity,
      );
      if (state === "closed") close();
      token.isRevoked = cause === "revocation";
      if (cause === "stop") void table.stop(60_000);
      const other = { address: "::2", drop: ignore };
      if (cause === "crowding") table.crowd.take(other);
      table.crowd.leave(other);
      await world.run(11_000);
      expect([served, held()]).toEqual([[0], 0]);
    },
  );

test("a port that closes does not wait long for a client to close its side", async () => {
  const { world, table, held } = await open(Infinity, ignore);
  table.finish();
  await world.run(3_500);
  expect(held()).toBe(0);
});

test("a port that closes ends a connection whose next request is half there", async () => {
  const { table, send, held } = await open();
  send(write().subarray(0, 12));
  table.finish();
  expect(held()).toBe(0);
});

test.each([
  ["can log in again", [login, write()], [0, 10, 20, 30], 1],
  ["must log in again", [write()], [0, 10, 20], 0],
])(
  "what came in time is served after the session's end, and the client %s",
  async (_, late, seconds, connections) => {
    const { world, table, served, send } = await open();
    await world.run(16_000);
    send(...late);
    await world.run(20_000);
    expect([served, table.size]).toEqual([seconds, connections]);
  },
);

test("a large write that waits for a quota leaves its room to others", async () => {
  const { room, send } = await open();
  const partitionData = [{ index: 0, records: [new Uint8Array(100_000)] }];
  const body = { acks: 1, topicData: [{ name: "t", partitionData }] };
  send(requestBytes({ name: "Produce", version: 12, body }));
  const other = { address: "other", bytes: 1, unreadBytes: () => 0, progress: () => null };
  expect(room.enter({ ...other, admitted: ignore, drop: ignore })).toBe(true);
});

test("a write came in time if it was read in time, however many stood before it", async () => {
  const { world, served, send } = await open();
  send(...Array.from({ length: 100 }, () => write()));
  await world.run(1_100_000);
  expect(served).toHaveLength(103);
});
