// What /metrics shows of this node's connections with the others.

import { renamed } from "../broker/metrics.ts";
import type { RpcChannel } from "../transport/rpc-channel.ts";
import type { Transport } from "../transport/transport.ts";

/** The transport's and the calls' own names -> ours. `_total` marks what only grows. */
const names = {
  packets_sent: "peer_packets_sent_total",
  packets_received: "peer_packets_received_total",
  bytes_sent: "peer_bytes_sent_total",
  bytes_received: "peer_bytes_received_total",
  lanes_broken: "peer_lanes_broken_total",
  links: "peers",
  links_connected: "peers_connected",
  queued_bytes: "peer_queued_bytes",
  append_stalled_ms: "peer_append_stalled_seconds",
  calls_made: "peer_calls_made_total",
  calls_failed: "peer_calls_failed_total",
  calls_served: "peer_calls_served_total",
  calls_refused: "peer_calls_refused_total",
  calls_outgoing: "peer_calls_under_way",
} as const;

export function peerMetrics(
  transport: Transport,
  calls: RpcChannel,
): Readonly<Record<string, number>> {
  const links = transport.links();
  const stalled = Math.max(0, ...links.map(({ appendStalledMs }) => appendStalledMs));
  const numbers = {
    ...transport.metrics(),
    ...calls.metrics(),
    append_stalled_ms: stalled,
  };
  return renamed(numbers, names);
}
