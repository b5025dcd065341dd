// What the transport tells goes to both who live on it: the calls between nodes, and the host of the replicas.

import type { Host } from "../consensus/host.ts";
import type { RpcChannel } from "../transport/rpc-channel.ts";
import type { InPacket, Lane, TransportEvents } from "../transport/transport.ts";

export class PeerEventRouter implements TransportEvents {
  readonly #ears: readonly TransportEvents[];
  readonly #calls: TransportEvents;
  readonly #host: TransportEvents;
  readonly #heard: (nodeId: number) => void;
  readonly #onSender: (nodeId: number) => void;

  constructor(
    calls: RpcChannel,
    host: Host,
    heard: (nodeId: number) => void,
    onSender: (nodeId: number) => void,
  ) {
    this.#onSender = onSender;
    this.#calls = calls;
    this.#host = host;
    this.#ears = [calls, host];
    this.#heard = heard;
  }

  onPacket(packet: InPacket): void {
    if (packet.lane === "control") this.#onSender(packet.from);
    (packet.lane === "call" ? this.#calls : this.#host).onPacket(packet);
  }

  onUp(nodeId: number): void {
    this.#heard(nodeId);
    for (const ear of this.#ears) ear.onUp(nodeId);
  }

  onBroken(nodeId: number, lane: Lane): void {
    for (const ear of this.#ears) ear.onBroken(nodeId, lane);
  }

  onDown(nodeId: number): void {
    for (const ear of this.#ears) ear.onDown(nodeId);
  }
}
