// The connectors that come with Rivulet. Each loads its driver only when it runs.

import { datagen } from "./connectors/datagen.ts";
import { fileSink, fileSource } from "./connectors/file.ts";
import { mongodb } from "./connectors/mongodb/mongodb.ts";
import { mysql } from "./connectors/mysql/mysql.ts";
import { postgres } from "./connectors/postgres/postgres.ts";
import type { Connector } from "./plugin.ts";

export const builtIn: readonly Connector[] = [
  postgres,
  mysql,
  mongodb,
  fileSource,
  fileSink,
  datagen,
];
