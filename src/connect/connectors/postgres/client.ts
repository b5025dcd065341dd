// The driver's client, kept from the node's own environment, which differs from node to node and is not the connector's.

import type { Client, ClientConfig } from "pg";

export function clientOf(
  pg: typeof import("pg"),
  config: ClientConfig & { password: string },
): Client {
  const client = new pg.Client({
    ...config,
    // A function, or the driver would send the node's own PGPASSWORD to a server that a stranger names.
    password: () => config.password,
    keepAlive: true,
    types: { getTypeParser: () => (text: string) => text },
  });
  // The driver takes PGOPTIONS in place of empty options, and poolers refuse others.
  (client as unknown as { connectionParameters: ClientConfig }).connectionParameters.options = "";
  // The next statement fails with the reason.
  return client.on("error", () => {});
}
