// Connections must not take the descriptors that the journal needs.

import { expect, test } from "bun:test";
import { doorConnectionsMax } from "../../src/sockets/connections-max.ts";

test.each([
  ["-1", 4_000, 1_000, 2_000],
  ["1", 4_000, 1, 2_000],
  ["2500", 4_000, 2_500, 500],
  ["9000", 4_000, 3_000, 64],
  ["20000", 1_000_000, 20_000, 20_000],
])(
  "max.connections=%s of %d descriptors: Kafka gets %d, HTTP %d",
  (wanted, descriptors, kafka, http) => {
    expect(doorConnectionsMax({ "max.connections": wanted }, descriptors)).toEqual({ kafka, http });
  },
);
