// The node's Kafka port: where it listens, and where it goes when another process has the usual one.

import type { Broker } from "../broker/broker.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { Fault } from "../errors.ts";
import { Addresses, type HostPort } from "../kafka/addresses.ts";
import { Listener } from "../kafka/listener.ts";
import { Services } from "../kafka/services.ts";
import type { Security } from "../security/security.ts";
import { doorConnectionsMax } from "../sockets/connections-max.ts";
import type { ServerTls } from "../sockets/tls.ts";
import type { Timer, World } from "../world.ts";
import { kafkaPortsTried, type KafkaOptions } from "./kafka-options.ts";
import { mayMove } from "./known-kafka-port.ts";
import type { Log } from "./logs.ts";

export interface KafkaPort {
  readonly host: string;
  readonly port: number;
  stop(graceMs: number): Promise<void>;
}

/** Throws a Fault, whose cause is what the runtime throws when the port cannot be bound (`code` EADDRINUSE, EACCES). */
export async function openKafkaPort(
  kafka: KafkaOptions,
  node: {
    readonly broker: Broker;
    readonly security: Security;
    readonly slabs: SlabPool;
    readonly world: World;
    readonly log: Log;
    readonly httpUrl: string;
    readonly deferDear: (work: () => void) => void;
    readonly settings: Readonly<Record<string, string>>;
    readonly logDir: string;
    readonly tls?: ServerTls | undefined;
  },
): Promise<KafkaPort> {
  const { listen, advertise, gateway = null } = kafka;
  const { broker, slabs, world, log, httpUrl, settings, logDir } = node;
  const isClosed = (nodeId: number) => node.security.diskHold?.holds(nodeId) === true;
  const addresses =
    gateway === null
      ? new Addresses(broker, { advertise }, isClosed)
      : new Addresses(broker, { gateway });
  const services = new Services({
    broker,
    addresses,
    security: node.security,
    world,
    settings,
    logDir,
  });
  const { host } = listen;
  for (let { port } = listen; ; port += 1) {
    try {
      const listener = await Listener.open({
        host,
        port,
        tls: node.tls,
        services,
        slabs,
        connectionsMax: doorConnectionsMax(settings).kafka,
        httpUrl: () => httpUrl,
        deferDear: node.deferDear,
        say: (level, message, facts) => log.write(level, message, { ...facts }),
      });
      pauseWhileHeld(listener, node);
      return { host, port: listener.port, stop: (graceMs) => listener.stop(graceMs) };
    } catch (fault) {
      const isTaken = fault instanceof Error && "code" in fault && fault.code === "EADDRINUSE";
      const isFirst = port === listen.port;
      const isOver = port >= listen.port + kafkaPortsTried || (isFirst && !(await mayMove(kafka)));
      if (!isTaken || isOver) throw unbound(fault, kafka);
      if (kafka.isTold === true) throw unbound(fault, kafka, { isOvertaken: true });
      if (isFirst) await tellTaken(listen, log);
    }
  }
}

/** A refused connection is the one sign at which every client turns to another node: kafkajs does at no other. */
function pauseWhileHeld(
  listener: Listener,
  { security, world, log }: { security: Security; world: World; log: Log },
): void {
  let retry: Timer | undefined;
  const follow = (): void => {
    retry?.cancel();
    if (security.held !== null) return listener.pause();
    listener.resume().catch((fault: unknown) => {
      log.write("error", "Cannot open the Kafka port again, and will try on", { fault });
      retry = world.setTimer(rebindMs, follow);
    });
  };
  security.onChange(follow);
  follow();
}

const rebindMs = 1_000;

/** `isOvertaken`: the port was free when the cluster was told of it, and a new start may choose another. */
export function unbound(
  cause: unknown,
  { listen, isKnown = false }: KafkaOptions,
  { isOvertaken = false } = {},
): Fault {
  const detail = `Cannot listen for Kafka's clients on ${listen.host}:${listen.port}`;
  const members = { port: "kafka", listen, isKnown, isOvertaken };
  return new Fault("unknown_server_error", detail, { cause, members });
}

/** Said aloud, for a client that is not told would meet whoever has the port. */
export async function tellTaken({ host, port }: HostPort, log: Log): Promise<void> {
  const { portOwner } = await import("./port-owner.ts");
  const owner = await portOwner(host, port);
  log.write("warn", "The usual port of Kafka is taken, so the next free one is used", {
    port,
    owner,
  });
}
