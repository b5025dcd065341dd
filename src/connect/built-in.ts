// The connectors that come with Rivulet. Each loads its driver only when it runs.

import { datagen } from "./connectors/datagen.ts";
import { fileSink, fileSource } from "./connectors/file.ts";
import { httpSink } from "./connectors/http/sink.ts";
import { httpSource } from "./connectors/http/source.ts";
import { mongodb } from "./connectors/mongodb/mongodb.ts";
import { mysql } from "./connectors/mysql/mysql.ts";
import { postgres } from "./connectors/postgres/postgres.ts";
import { s3Sink } from "./connectors/s3/s3.ts";
import { searchSink } from "./connectors/search/search.ts";
import { sqlSink } from "./connectors/sql/sink.ts";
import { sqlSource } from "./connectors/sql/source.ts";
import type { Connector } from "./plugin.ts";

export const builtIn: readonly Connector[] = [
  postgres,
  mysql,
  mongodb,
  sqlSource,
  sqlSink,
  s3Sink,
  searchSink,
  httpSource,
  httpSink,
  fileSource,
  fileSink,
  datagen,
];
