// The connectors that come with Rivulet. Each loads its driver only when it runs.

import { datagen } from "./connectors/datagen.ts";
import { fileSink, fileSource } from "./connectors/file.ts";
import type { Connector } from "./plugin.ts";

export const builtIn: readonly Connector[] = [fileSource, fileSink, datagen];
