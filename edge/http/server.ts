// The HTTP/1.1 server of the door: sockets in, answers out.
//
// Why our own: Bun.serve 1.4 closes a connection on which requests were sent ahead (the first is carried out and neither
// is answered), and one whose sending side the caller has closed; it does not tell how many connections there are, nor how
// much waits in them, and it costs 10 us of CPU a small request where this costs 7. Deno.serve, which tells as little, costs 25
// where this costs 14.
//
// Promise: stop() lets answers under way finish. Left to others: what is answered (../server/door.ts), how many connections
// there may be and for how long (src/sockets/connection-table.ts).

import { limits } from "../../src/limits.ts";
import type { World } from "../../src/world.ts";
import { DateText } from "./answer-head.ts";
import { ConnectionTable } from "../../src/sockets/connection-table.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import type { Listen, Sockets } from "../../src/sockets/listen.ts";
import { Connection, type ConnectionParts } from "./connection.ts";
import type { Answering, HttpRequest } from "./message.ts";
import type { Budgets } from "./pacing.ts";
import { SlowedSenders } from "./slowed-senders.ts";
import { UploadQueue } from "./upload-queue.ts";
import { costsMax } from "../../src/sockets/turn-costs.ts";
import { UserAddresses } from "../../src/sockets/user-addresses.ts";
import { TurnBudget } from "../../src/turn-budget.ts";

export interface HttpServerOptions {
  /** Where, and on which runtime. */
  readonly listen: Listen;
  readonly world: World;
  readonly connectionsMax: number;
  /** Of HTTP/2, on all connections; left out: limits.waitersMax. */
  readonly streamsMax?: number;
  /** Bytes that wait for callers, of all of them. */
  readonly heldBytesMax: number | (() => number);
  /** Never throws, never rejects. */
  readonly answer: (request: HttpRequest) => Answering;
  /** Calls back in a later turn in which long work may be done (precedence.ts); left out: in the next. */
  readonly deferDear?: ((work: () => void) => void) | undefined;
  /** Hears the address of each Kafka client that has come to the wrong port. */
  readonly onKafkaClient?: ((address: string) => void) | undefined;
  readonly speakHttp2?: ConnectionParts["speakHttp2"];
}

export class HttpServer {
  readonly #table: ConnectionTable<Connection>;
  readonly #sockets: Sockets;
  #stopping = false;

  /** Throws what the runtime throws when the port cannot be bound. */
  constructor(options: HttpServerOptions) {
    const { listen, world, connectionsMax, heldBytesMax, answer } = options;
    const table = new ConnectionTable<Connection>(world, connectionsMax);
    this.#table = table;
    const defer = (work: () => void): void => world.defer(work);
    const spare = () => new TurnBudget(defer, costsMax.dear);
    const budgets = (): Budgets => ({
      budget: new TurnBudget(defer, costsMax.steady),
      dearBudget: new TurnBudget(options.deferDear ?? defer, costsMax.dear, spare()),
      uploadBudget: new TurnBudget(options.deferDear ?? defer, costsMax.dear),
    });
    const held = new Crowd(heldBytesMax, { world });
    const parts: ConnectionParts = {
      answer,
      onKafkaClient: options.onKafkaClient,
      speakHttp2: options.speakHttp2,
      crowd: table.crowd,
      streams: new Crowd(options.streamsMax ?? limits.waitersMax),
      held,
      now: () => world.monotonic(),
      defer,
      ...budgets(),
      ofUsers: budgets(),
      ofLikelyUsers: budgets(),
      userAddresses: new UserAddresses(),
      uploads: new UploadQueue(world, held),
      slowed: new SlowedSenders(world, held),
      date: new DateText(() => world.now()),
      isStopping: () => this.#stopping,
    };
    this.#sockets = listen({
      open: (wire) => table.opened(new Connection(parts, wire)),
      closed: (connection) => table.closed(connection),
    });
  }

  get port(): number {
    return this.#sockets.port;
  }

  /** Takes no new connection; answers under way have graceMs. Idempotent. */
  async stop(graceMs: number): Promise<void> {
    this.#stopping = true;
    this.#sockets.stop();
    await this.#table.stop(graceMs);
  }
}
