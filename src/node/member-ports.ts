// A member's ports before they are open: the cluster hears of the node, and of where it listens, long before that.

import { addressText, isWildcard } from "../address.ts";
import { Fault } from "../errors.ts";
import type { HostPort } from "../kafka/addresses.ts";
import { mayMove } from "./known-kafka-port.ts";
import { silentLog } from "./logs.ts";
import type { NodeOptions } from "./node.ts";

/** A member tells the others its URL before its door is open. */
export async function withPort(
  options: NodeOptions,
  missed: readonly number[],
): Promise<NodeOptions> {
  const { peer = null, http } = options;
  if (peer === null) return options;
  const kafka = options.kafka ?? null;
  if (http.port !== 0 && kafka === null) return options;
  const { freePort, nextFreePort } = await import("./free-port.ts");
  const port = http.port === 0 ? await freePort(http.host) : http.port;
  if (kafka === null) return { ...options, http: { ...http, port } };
  const others = [...missed, port, peer.listen.port, ...ownPortsAt(kafka.listen, options)];
  const listen = { ...kafka.listen, port: await nextFreePort(kafka, others) };
  if (kafka.isMovable && listen.port !== kafka.listen.port) {
    const { tellTaken } = await import("./kafka-port.ts");
    await tellTaken(kafka.listen, options.log ?? silentLog);
  }
  return { ...options, http: { ...http, port }, kafka: { ...kafka, listen, isTold: true } };
}

/** Those of --connect, --ksql and --s2 at that host. They open late, and a port that moves must leave them free. */
export function ownPortsAt({ host }: HostPort, { jobs = {} }: NodeOptions): number[] {
  return [jobs.connect, jobs.ksql, jobs.s2].flatMap((own) =>
    own?.port && (own.host === host || [own.host, host].some(isWildcard)) ? own.port : [],
  );
}

/** Throws for a port that cannot be bound beside the node's others, and cannot move. Nothing is kept: one that is taken after
 *  this fails the start when its turn comes. */
export async function checkPorts(options: NodeOptions): Promise<void> {
  const { http, peer, kafka, registry, jobs = {}, serve, network } = options;
  const places = {
    http: serve === undefined ? http : null,
    peer: network === undefined ? peer?.listen : null,
    kafka: kafka && !(await mayMove(kafka)) ? kafka.listen : null,
    registry: registry?.isMovable === false ? registry : null,
    connect: jobs.connect,
    ksql: jobs.ksql,
    s2: jobs.s2,
  };
  const releases: (() => Promise<unknown>)[] = [];
  try {
    for (const [flag, place] of Object.entries(places)) {
      if (!place) continue;
      const { holdPort } = await import("./free-port.ts");
      const release = await holdPort(place.host, place.port).catch(
        async (cause: NodeJS.ErrnoException) => {
          if (flag === "kafka") throw (await import("./kafka-port.ts")).unbound(cause, kafka!);
          throw flag === "http" ? cause : await unbound(flag, place, cause);
        },
      );
      releases.push(release);
    }
  } finally {
    await Promise.all(releases.map((release) => release()));
  }
}

async function unbound(
  flag: string,
  place: HostPort,
  cause: NodeJS.ErrnoException,
): Promise<Fault> {
  const { portOwner } = await import("./port-owner.ts");
  const why =
    cause.code === "EADDRINUSE"
      ? `it is taken by ${await portOwner(place.host, place.port)}`
      : (cause.code ?? cause.message);
  const detail = `Cannot open --${flag} ${addressText(place)}: ${why}`;
  // The command takes any fault with such a cause for the peer port's.
  return new Fault("invalid_config", detail, flag === "peer" ? { cause } : {});
}
