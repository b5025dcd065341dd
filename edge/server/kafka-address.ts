// Where Kafka's clients reach a node, for answers that name it.

import { isWildcard, parseAddress, type Address } from "../../src/address.ts";
import type { RouteContext } from "./route-context.ts";

/** null: it has no Kafka port. The row of a node without peers has no addresses, so its door is asked. */
export function kafkaAddressOf(
  { services: { options }, context }: RouteContext,
  node: { readonly kafka: string | null },
): Pick<Address, "host" | "port"> | null {
  if (node.kafka !== null) return parseAddress(node.kafka);
  const own = options.peer === undefined ? (options.kafka?.() ?? null) : null;
  if (own === null || !isWildcard(own.host)) return own;
  const { host = "" } = context.headers;
  return parseAddress(`${host.replace(/:\d+$/, "")}:${own.port}`);
}
