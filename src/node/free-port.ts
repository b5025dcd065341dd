// A port that nobody listens on now: for a member whose door's port was left to chance, because what it tells the others
// of itself must be known before the door is open.

import { createServer, type AddressInfo } from "node:net";
import { kafkaPortsTried, type KafkaOptions } from "./kafka-options.ts";
import { mayMove } from "./known-kafka-port.ts";

/** The port at which Kafka's clients will be served: the one asked for, any for 0, or the first free one from there on
 *  that is not among `others`. */
export async function nextFreePort(
  kafka: KafkaOptions,
  others: readonly number[],
): Promise<number> {
  const { host, port: first } = kafka.listen;
  if (first !== 0 && !kafka.isMovable) return first;
  for (let port = first; port < first + kafkaPortsTried; port += 1) {
    if (others.includes(port)) continue;
    const free = await freePort(host, port).catch(() => null);
    if (free !== null) return free;
    // The start fails when it comes to bind it.
    if (port === first && !(await mayMove(kafka))) return first;
  }
  return first;
}

/** To suggest in place of a taken port: the next free one, or 0 (any). */
export function freePortAbove(host: string, taken: number): Promise<number> {
  const next = taken + 1;
  if (next > 65_535) return Promise.resolve(0);
  return freePort(host, next).catch((fault: NodeJS.ErrnoException) =>
    fault.code === "EADDRINUSE" ? freePortAbove(host, next) : 0,
  );
}

/** Somebody else may take it before it is used: then the start fails as for any taken port. `port` 0: any. */
export function freePort(host: string, port = 0): Promise<number> {
  return new Promise((resolve, reject) => {
    const server = createServer();
    server.once("error", reject);
    server.listen(port, host, () => {
      const { port } = server.address() as AddressInfo;
      server.close(() => resolve(port));
    });
  });
}

/** Listens there and answers nobody. Resolves to what lets go of the port. */
export function holdPort(host: string, port: number): Promise<() => Promise<unknown>> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => socket.destroy());
    const release = () => new Promise((closed) => server.close(closed));
    server.once("error", reject).listen(port, host, () => resolve(release));
  });
}
