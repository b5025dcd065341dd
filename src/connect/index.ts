// rivulet/connect: what a connector or a transform of one's own is written and tested with.

export { bool, ConfigError, int, list, number, oneOf, password, text } from "./config.ts";
export type { ConfigErrors, ConfigOf, RawConfig } from "./config.ts";
export { DataError, decimalSchema, optional, structSchema } from "./data.ts";
export { dateSchema, timeSchema, timestampSchema } from "./data.ts";
export type { ConnectRecord, Header, Origin, Schema, SinkRecord } from "./data.ts";
export { readSource, writeSink } from "./harness.ts";
export { defineSink, defineSource, pause, RetriableError } from "./plugin.ts";
export type { Position, Sink, SinkContext, SinkWriter } from "./plugin.ts";
export type { Source, SourceBatch, SourceContext } from "./plugin.ts";
