// The connectors that come with Rivulet. Each loads its driver only when it runs.

import type { Connector } from "./plugin.ts";

export const builtIn: readonly Connector[] = [];
