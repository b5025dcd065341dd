// Where Kafka's clients reach each node.
//
// A node that was not told what to advertise names the address at which the client came in: right on a laptop, behind a
// port that is forwarded under the same number, and with any name that the client resolves itself. Of the others it tells
// what stands in their rows of the cluster's metadata.
//
// Behind a load balancer, a tunnel or a NAT there is one address for all of them: clients then see a single node that leads
// everything, and whichever node gets the connection passes requests on.

import { parseAddress } from "../address.ts";
import type { Broker } from "../broker/broker.ts";
import { int32, string } from "../schema/field.ts";

export interface BrokerAddress {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  /** Kafka's word for a region. */
  readonly rack: string | null;
}

export const addressFields = {
  nodeId: int32(),
  host: string(),
  port: int32(),
  rack: string({ nullable: 0, default: null }),
};

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** How clients find their way: to each node, or through one address to all of them. */
export type Ways =
  /** null: the address at which a client came in. */
  | { readonly advertise: HostPort | null }
  /** One address in front of the whole cluster, at which any node may answer. */
  | { readonly gateway: HostPort };

/** What a gateway calls the only node that its clients see: the real ones are numbered from 1. */
const gatewayId = 0;

export class Addresses {
  readonly #broker: Broker;
  readonly #ways: Ways;
  /** What clients call the node that answers. */
  readonly nodeId: number;
  /** That node lives, but has closed its port for now. */
  readonly isClosed: (nodeId: number) => boolean;

  constructor(broker: Broker, ways: Ways, isClosed = (_nodeId: number) => false) {
    this.isClosed = isClosed;
    this.#broker = broker;
    this.#ways = ways;
    this.nodeId = "gateway" in ways ? gatewayId : broker.status().nodeId;
  }

  get isGateway(): boolean {
    return "gateway" in this.#ways;
  }

  /** Every living node that speaks Kafka, the answering one always among them. A minority names the silent ones too: clients
   *  forget who is left out, and would never find their way back to the majority. `withAway`: every member. */
  all(reachedAt: HostPort, { withAway = false } = {}): readonly BrokerAddress[] {
    const ways = this.#ways;
    if ("gateway" in ways) return [{ nodeId: gatewayId, ...hostPort(ways.gateway), rack: null }];
    const own = hostPort(ways.advertise ?? reachedAt);
    const { cluster } = this.#broker;
    const isInMinority = cluster.isInMinority();
    return cluster.nodes().flatMap(({ nodeId, state, kafka, region: rack }) => {
      if (nodeId === this.nodeId) return [{ nodeId, ...own, rack }];
      const isAway = (state === "down" && !isInMinority) || this.isClosed(nodeId);
      const address = (isAway && !withAway) || kafka === null ? null : parseAddress(kafka);
      return address === null ? [] : [{ nodeId, ...hostPort(address), rack }];
    });
  }

  /** Which of all() clients are to send administration to. Any node passes it on, but one with a bad disk never sees the outcome. */
  controllerAmong(brokers: readonly BrokerAddress[]): number {
    if (this.isGateway) return this.nodeId;
    const { cluster } = this.#broker;
    const reached = brokers.map(({ nodeId }) => nodeId).filter((one) => cluster.reaches(one));
    return cluster.likelyLeader([this.nodeId, ...reached]);
  }
}

const hostPort = ({ host, port }: HostPort): HostPort => ({ host, port });
