// The connections of one port: how many there may be, the end of those that are silent, and the end of all.
//
// Promise: connections are capped well below the process's limit of descriptors, and whoever crowds makes room; silence ends
// a connection, work does not; stop() lets answers under way finish. Left to others: what a connection is (HTTP, Kafka).

import type { Timer, World } from "../world.ts";
import { Crowd, type Member } from "./crowd.ts";

const sweepMs = 1_000;

export interface ListedConnection extends Member {
  /** Monotonic ms at which it has been silent for too long; Infinity while it works. */
  readonly dueAt: number;
  /** Of its requests under way, as they came; at the HTTP port, of the body. */
  readonly sentBytes: number;
  /** So far. */
  readonly answers: number;
  /** `dueAt` has passed. */
  expire(): void;
  /** The node stops: it ends once what is under way is answered. */
  finish(): void;
  /** The socket is gone. */
  closed(): void;
}

/** Weak, for a node that a test has killed never stops. */
const tables = new Set<WeakRef<ReadonlySet<ListedConnection>>>();

/** Of all ports of this process, each port's oldest first. */
export const allConnections = (): ListedConnection[] =>
  [...tables].flatMap((table) => [...(table.deref() ?? [])]);

export class ConnectionTable<Connection extends ListedConnection> {
  /** Places; whoever does something takes its place anew. */
  readonly crowd: Crowd;
  readonly #world: World;
  readonly #connections = new Set<Connection>();
  readonly #listed = new WeakRef(this.#connections);
  #timer: Timer | null = null;
  #emptied: () => void = () => undefined;

  constructor(world: World, connectionsMax: number) {
    this.#world = world;
    this.crowd = new Crowd(connectionsMax);
    tables.add(this.#listed);
  }

  get size(): number {
    return this.#connections.size;
  }

  opened(connection: Connection): Connection {
    this.crowd.take(connection);
    this.#connections.add(connection);
    this.#timer ??= this.#world.setTimer(sweepMs, this.#sweep);
    return connection;
  }

  closed(connection: Connection): void {
    connection.closed();
    this.crowd.leave(connection);
    this.#connections.delete(connection);
    if (this.#connections.size === 0) this.#emptied();
  }

  /** Each connection ends once what it has under way is answered. */
  finish(): void {
    for (const connection of this.#connections) connection.finish();
  }

  /** The port takes nobody any more; answers under way have graceMs. Idempotent. */
  async stop(graceMs: number): Promise<void> {
    const emptied = new Promise<void>((resolve) => {
      this.#emptied = resolve;
    });
    this.finish();
    // No timer without a grace: those of a node that a test has killed never fire.
    if (this.#connections.size > 0 && graceMs > 0) {
      const timer = this.#world.setTimer(graceMs, this.#emptied);
      await emptied;
      timer.cancel();
    }
    for (const connection of this.#connections) connection.drop();
    this.#timer?.cancel();
    tables.delete(this.#listed);
  }

  readonly #sweep = (): void => {
    this.#timer = null;
    const now = this.#world.monotonic();
    for (const connection of this.#connections) if (connection.dueAt <= now) connection.expire();
    if (this.#connections.size > 0) this.#timer = this.#world.setTimer(sweepMs, this.#sweep);
  };
}
