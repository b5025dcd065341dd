// Where a node speaks Kafka's protocol, and what it tells others of that.

import { addressText, isWildcard } from "../address.ts";
import { Fault } from "../errors.ts";

export interface KafkaOptions {
  /** Port 0: any free one. */
  readonly listen: { readonly host: string; readonly port: number };
  /** Where clients are told to come; null: where they came in. */
  readonly advertise: { readonly host: string; readonly port: number } | null;
  /** One address in front of all nodes of the cluster; null or left out: clients reach each node itself. */
  readonly gateway?: { readonly host: string; readonly port: number } | null;
  /** Nobody asked for this very port: when it is taken, the next free one is. */
  readonly isMovable: boolean;
  /** Clients know the node by this port: it moves on from whoever has it, but never from another Kafka. Left out: false. */
  readonly isKnown?: boolean;
  /** The cluster has been told this port, so no other is bound. Left out: false. */
  readonly isTold?: boolean;
}

/** How many ports are tried, the first one among them. */
export const kafkaPortsTried = 100;

/** A start failed because the port that it had chosen was taken meanwhile, and another start may choose another. */
export function wasOvertaken(fault: unknown, asked: KafkaOptions | null): boolean {
  if (!(fault instanceof Fault) || fault.members["port"] !== "kafka") return false;
  if (asked?.listen.port !== 0) return fault.members["isOvertaken"] === true;
  return (fault.cause as NodeJS.ErrnoException | undefined)?.code === "EADDRINUSE";
}

/** "host:port" that the other nodes of a cluster tell their clients; of "every address" the host of the peer port. */
export function advertisedKafka({ listen, advertise }: KafkaOptions, peerHost: string): string {
  if (advertise !== null) return addressText(advertise);
  const { host, port } = listen;
  return addressText({ host: isWildcard(host) ? peerHost : host, port });
}
