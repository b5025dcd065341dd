// Options that say where a node stands, and what lies on it: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const machineOptions = {
  region: {
    flag: "region",
    env: "RIVULET_REGION",
    unit: "NAME",
    why: "The node's region, e.g. eu, or eu/a with a zone; the default is FLY_REGION",
  },
  machine: {
    flag: "machine",
    env: "RIVULET_MACHINE",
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
  replaceNode: {
    flag: "replace",
    env: "RIVULET_REPLACE",
    kind: "integer",
    min: 1,
    max: Number.MAX_SAFE_INTEGER,
    unit: "NODE",
    why: "With --join and an empty folder: become this member, whose machine is lost for good",
  },
  file: text(
    "file",
    "PATH",
    "Read a folder or a .log file in a node's set-aside/ instead of the cluster",
  ),
  forRestart: flag("for-restart", "Give away the leaderships only"),
  pause: flag("pause", "Move nothing for the balance until --resume"),
  resume: flag("resume", "End a --pause"),
} as const satisfies Record<string, Row>;
