// The Kafka port: what its connections share, from the first one to the last.
//
// Promise: stop() lets answers under way finish. Left to others: the runtime's sockets (src/sockets/listen.ts), how many
// connections there may be and for how long (src/sockets/connection-table.ts).

import type { SlabPool } from "../bytes/slab.ts";
import { limits } from "../limits.ts";
import { ConnectionTable } from "../sockets/connection-table.ts";
import { Crowd } from "../sockets/crowd.ts";
import { bind, type Listen, type SocketEvents, type Sockets } from "../sockets/listen.ts";
import type { ServerTls } from "../sockets/tls.ts";
import { costsMax } from "../sockets/turn-costs.ts";
import { offendersBudget } from "../sockets/duty-cycle.ts";
import { UnderWay } from "../sockets/under-way.ts";
import { UserAddresses } from "../sockets/user-addresses.ts";
import { TurnBudget } from "../turn-budget.ts";
import { AnswerRoom } from "./answer-room.ts";
import type { ConnectionParts } from "./connection-parts.ts";
import { Connection } from "./connection.ts";
import { Dispatcher } from "./dispatcher.ts";
import { Pressure } from "./pressure.ts";
import { calmIncomingBytesMin, incomingBytesMax, RequestRoom } from "./request-room.ts";
import { Logins } from "./sasl/logins.ts";
import type { Services } from "./services.ts";

export interface ListenerOptions {
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** Left out: plain text. */
  readonly tls?: ServerTls | undefined;
  readonly services: Services;
  readonly slabs: SlabPool;
  readonly connectionsMax: number;
  readonly httpUrl: () => string;
  /** Calls back in a later turn in which long work may be done (edge/http/precedence.ts). */
  readonly deferDear: (work: () => void) => void;
  readonly say: ConnectionParts["say"];
}

export class Listener {
  readonly port: number;
  readonly #options: ListenerOptions;
  readonly #table: ConnectionTable<Connection>;
  readonly #events: SocketEvents<Connection>;
  /** null: paused, stopped, or being bound again. */
  #sockets: Sockets | null;
  #wanted: "open" | "paused" | "stopped" = "open";

  private constructor(options: ListenerOptions, listen: Listen) {
    this.#options = options;
    const { services, slabs, connectionsMax, httpUrl, deferDear, say } = options;
    const { world } = services;
    const table = new ConnectionTable<Connection>(world, connectionsMax);
    this.#table = table;
    const unsent = new Crowd(limits.kafkaUnsentBytesMax, { world });
    const room = new RequestRoom(world, limits.kafkaQueuedBytesMax);
    const hugeRoom = new RequestRoom(world, limits.kafkaHugeRequestBytes * 2);
    const rooms = [room, hugeRoom];
    const underWay = new UnderWay(limits.underWayBytesMax);
    const spare = () => new TurnBudget((work) => world.defer(work), costsMax.dear);
    const parts: ConnectionParts = {
      dispatcher: new Dispatcher(services, deferDear),
      slabs,
      crowd: table.crowd,
      logins: new Logins(services.security, services.config.sessionMsMax),
      unsent,
      answerRoom: new AnswerRoom(world, unsent),
      incoming: new Crowd(() => incomingBytesMax(world, rooms, underWay.bytes), {
        world,
        usualMax: calmIncomingBytesMin,
      }),
      underWay,
      roomFor: (bytes) => (bytes > limits.kafkaHugeRequestBytes ? hugeRoom : room),
      newcomers: new TurnBudget(deferDear, costsMax.dear, spare()),
      likelyUsers: new TurnBudget(deferDear, costsMax.dear, spare()),
      userAddresses: new UserAddresses(),
      largeReads: new TurnBudget((work) => world.defer(work), costsMax.steady),
      sentAhead: new TurnBudget((work) => world.defer(work), costsMax.dear),
      offendersBudget: offendersBudget(world),
      pressure: new Pressure(limits.journalQueueBytesMax / 2),
      now: () => world.monotonic(),
      defer: (fn) => world.defer(fn),
      setTimer: (delayMs, fn) => world.setTimer(delayMs, fn),
      httpUrl,
      say,
    };
    this.#events = {
      open: (wire) => table.opened(new Connection(parts, wire)),
      closed: (connection) => connection.disconnected(() => table.closed(connection)),
    };
    this.#sockets = listen(this.#events);
    this.port = this.#sockets.port;
  }

  /** Throws what the runtime throws when the port cannot be bound (`code` EADDRINUSE, EACCES). */
  static async open(given: ListenerOptions): Promise<Listener> {
    const options = { ...given, say: quieted(given.say, () => given.services.world.monotonic()) };
    return new Listener(options, await bindAt(options.port, options));
  }

  get connections(): number {
    return this.#table.size;
  }

  /** Refuses connections until resume(), and ends each open one once it is answered. */
  pause(): void {
    if (this.#wanted !== "open") return;
    this.#unbind("paused");
    this.#table.finish();
  }

  /** On the same port. Throws as open(), and is still paused then. */
  async resume(): Promise<void> {
    if (this.#wanted !== "paused") return;
    this.#wanted = "open";
    try {
      this.#sockets = (await bindAt(this.port, this.#options))(this.#events);
    } finally {
      if (this.#wanted !== "open") this.#unbind(this.#wanted);
      else if (this.#sockets === null) this.#wanted = "paused";
    }
  }

  /** Takes no new connection; answers under way have graceMs. */
  async stop(graceMs: number): Promise<void> {
    this.#unbind("stopped");
    await this.#table.stop(graceMs);
  }

  #unbind(wanted: "paused" | "stopped"): void {
    this.#wanted = wanted;
    this.#sockets?.stop();
    this.#sockets = null;
  }
}

function bindAt(port: number, { host, tls, services, say }: ListenerOptions): Promise<Listen> {
  // Such a client says only that it was disconnected.
  const onPlainText = (from: string | undefined): void =>
    say("warn", "Plain text was spoken to the Kafka port, which has TLS", { from });
  return bind({ hostname: host, port, allowHalfOpen: false, tls, onPlainText }, services.world);
}

/** One warning of a kind a second, with how many there were: whoever sends rubbish must not fill the log, nor hide failed logins. */
function quieted(say: ConnectionParts["say"], now: () => number): ConnectionParts["say"] {
  const kinds = new Map<string, { silentUntil: number; times: number }>();
  return (level, message, facts) => {
    if (level === "error") return say(level, message, facts);
    const { silentUntil = -Infinity, times: before = 0 } = kinds.get(message) ?? {};
    const times = before + 1;
    if (now() < silentUntil) return void kinds.set(message, { silentUntil, times });
    kinds.set(message, { silentUntil: now() + 1_000, times: 0 });
    say(level, message, times === 1 ? facts : { ...facts, times });
  };
}
