// What the transport tells goes to both who live on it: the calls between nodes, and the host of the replicas.

import type { Host } from "../consensus/host.ts";
import type { RpcChannel } from "../transport/rpc-channel.ts";
import type { TransportEvents } from "../transport/transport.ts";

export function routeEvents(
  calls: RpcChannel,
  host: Host,
  { onUp, onSender }: Record<"onUp" | "onSender", (nodeId: number) => void>,
): TransportEvents {
  const ears: readonly TransportEvents[] = [calls, host];
  return {
    onPacket(packet) {
      if (packet.lane === "control") onSender(packet.from);
      (packet.lane === "call" ? calls : host).onPacket(packet);
    },
    onUp(nodeId) {
      onUp(nodeId);
      for (const ear of ears) ear.onUp(nodeId);
    },
    onBroken: (nodeId, lane) => ears.forEach((ear) => ear.onBroken(nodeId, lane)),
    onDown: (nodeId) => ears.forEach((ear) => ear.onDown(nodeId)),
  };
}
