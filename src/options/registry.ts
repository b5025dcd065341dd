// Options of the schema registry's port: rows of the one table (table.ts).

import type { Option } from "./option.ts";

export const registryOptions = {
  registry: {
    flag: "registry",
    env: "RIVULET_REGISTRY",
    kind: "text",
    default: "127.0.0.1:8081",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "The schema registry's own port, or off; it is always at /compat/registry too. If the default port is taken, the next free one is used and kept",
  },
} as const satisfies Record<string, Option>;
