// rivulet/streams: computing over topics, in Kafka Streams' words.

export { average, count, max, min, sum, type Aggregate } from "./aggregates.ts";
export { app, type App } from "./app.ts";
export { drive, type DrivenRecord, type DriveOptions, type Driver } from "./drive.ts";
export type { Duration } from "./duration.ts";
export type {
  Cogroup,
  GroupedStream,
  GroupedTable,
  WindowedStream,
  WindowOptions,
} from "./grouped.ts";
export type { KeyValueStore, Processor, ProcessorContext, StreamRecord } from "./processor.ts";
export {
  bytes,
  float32,
  float64,
  int32,
  int64,
  json,
  long,
  sessionWindowed,
  string,
  timeWindowed,
  type Serde,
  type Windowed,
} from "./serde.ts";
export type { JoinWindow, Stream } from "./stream.ts";
export { subject } from "./subject.ts";
export type { Table } from "./table.ts";
export type { RunOptions, TaskReport } from "./runtime/run-options.ts";
