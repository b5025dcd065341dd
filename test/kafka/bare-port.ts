// A Kafka port whose connections have no sockets.

import { Buffer } from "node:buffer";
import type { Broker } from "../../src/broker/broker.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { Addresses } from "../../src/kafka/addresses.ts";
import { AnswerRoom } from "../../src/kafka/answer-room.ts";
import type { ConnectionParts } from "../../src/kafka/connection-parts.ts";
import { Connection } from "../../src/kafka/connection.ts";
import { Dispatcher } from "../../src/kafka/dispatcher.ts";
import { Pressure } from "../../src/kafka/pressure.ts";
import { incomingBytesMax, RequestRoom } from "../../src/kafka/request-room.ts";
import { Logins } from "../../src/kafka/sasl/logins.ts";
import { Services } from "../../src/kafka/services.ts";
import { limits } from "../../src/limits.ts";
import { Security } from "../../src/security/security.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { offendersBudget } from "../../src/sockets/duty-cycle.ts";
import { UnderWay } from "../../src/sockets/under-way.ts";
import { UserAddresses } from "../../src/sockets/user-addresses.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const ignore = (): void => undefined;
export const met = (what: string, isMet: () => boolean) =>
  until(what, () => Promise.resolve(isMet()));

export const isOffender = (address: string): boolean =>
  ["offender", "2001:db8:0:0::/64"].includes(address);

export interface PortOptions {
  readonly roomBytes?: number;
  readonly turnCost?: number;
  readonly spareCost?: number;
  readonly limitsIncoming?: boolean;
  readonly limitsUnsent?: boolean;
  readonly underWayBytes?: number;
}

/** Memory is very short there. The timers of its connections run when the test says so. */
export function openBarePort(
  broker: Broker,
  {
    roomBytes = Infinity,
    turnCost = Infinity,
    spareCost = 0,
    limitsIncoming = false,
    limitsUnsent = false,
    underWayBytes = limits.underWayBytesMax,
  }: PortOptions = {},
) {
  const world = { ...systemWorld, memoryShortage: () => 3, isOffender };
  const security = new Security({ world, auth: { mode: "off" } });
  const addresses = new Addresses(broker, { advertise: null });
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  const timers: { readonly ms: number; readonly fn: () => void }[] = [];
  const unsent = new Crowd(limitsUnsent ? limits.kafkaUnsentBytesMax : Infinity);
  const clock = new VirtualWorld();
  const room = new RequestRoom(clock, roomBytes);
  const defer = (work: () => void): void => world.defer(work);
  const parts: ConnectionParts = {
    dispatcher: new Dispatcher(services, defer),
    slabs: createSlabPool(),
    crowd: new Crowd(Infinity),
    logins: new Logins(security, Infinity),
    unsent,
    answerRoom: new AnswerRoom(clock, unsent),
    incoming: new Crowd(() => (limitsIncoming ? incomingBytesMax(world, [room]) : Infinity)),
    underWay: new UnderWay(underWayBytes),
    roomFor: () => room,
    newcomers: new TurnBudget(defer, turnCost, new TurnBudget(defer, spareCost)),
    likelyUsers: new TurnBudget(defer, turnCost),
    userAddresses: new UserAddresses(),
    largeReads: new TurnBudget(defer, turnCost),
    offendersBudget: offendersBudget(Object.assign(clock, { isOffender })),
    sentAhead: new TurnBudget(defer, 4),
    pressure: new Pressure(Infinity),
    now: () => world.monotonic(),
    defer,
    setTimer(ms, fn) {
      timers.push({ ms, fn });
      return { cancel: ignore };
    },
    httpUrl: () => "",
    say: ignore,
  };
  const connections: Connection[] = [];
  const answers: { readonly address: string; readonly frame: Buffer }[] = [];
  /** By the order in which they called. */
  const [paused, dropped] = [new Set<number>(), new Set<number>()];
  /** Their sockets take nothing. */
  const clogged = new Set<Connection>();
  /** Their sockets are reset, and tell no close. */
  const reset = new Set<Connection>();
  return {
    world,
    clogged,
    reset,
    clock,
    paused,
    dropped,
    slabs: parts.slabs,
    incoming: parts.incoming,
    userAddresses: parts.userAddresses,
    underWay: parts.underWay,
    timers,
    answers,
    call(address: string, bytes: Uint8Array): Connection {
      const at = connections.length;
      const connection: Connection = new Connection(parts, {
        remoteAddress: address,
        localAddress: "::1",
        localPort: 1,
        secured: undefined,
        write(sent) {
          if (clogged.has(connection)) return 0;
          if (reset.has(connection)) return -1;
          answers.push({ address, frame: Buffer.from(sent).subarray(4) });
          return sent.length;
        },
        pause: () => void paused.add(at),
        resume: () => void paused.delete(at),
        shutdown: ignore,
        end: ignore,
        terminate() {
          dropped.add(at);
          connection.closed();
        },
      });
      connections.push(connection);
      connection.data(new Uint8Array(bytes));
      return connection;
    },
    [Symbol.dispose]() {
      for (const one of connections) one.closed();
    },
  };
}
