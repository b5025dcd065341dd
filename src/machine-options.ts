// Options that say where a node stands: rows of the table in options.ts.

import type { Option } from "./options.ts";

export const machineOptions = {
  region: {
    flag: "region",
    env: "RIVULET_REGION",
    kind: "text",
    default: null,
    unit: "NAME",
    why: "The node's region, e.g. eu, or eu/a with a zone; the default is FLY_REGION",
  },
  machine: {
    flag: "machine",
    env: "RIVULET_MACHINE",
    kind: "text",
    default: null,
    unit: "NAME",
    why: "The same for nodes of one host, which then never share a partition; the default is a machine of its own",
  },
  nodes: {
    flag: "nodes",
    env: "RIVULET_NODES",
    kind: "integer",
    default: 1,
    min: 1,
    max: 64,
    unit: "N",
    why: "Run so many nodes, one a core, as one machine: in DIR/1 to DIR/N, with ports counted up from those given",
  },
} as const satisfies Record<string, Option>;
