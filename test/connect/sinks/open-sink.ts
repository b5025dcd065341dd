// A sink's task without a node, whose partitions and moments a test chooses: two of them are a task and one that slept.

import type { ConfigTable, RawConfig } from "../../../src/connect/config.ts";
import type { ConnectRecord, SinkRecord } from "../../../src/connect/data.ts";
import { contextOf } from "../../../src/connect/harness.ts";
import type { Sink, SinkContext, SinkPartition, SinkWriter } from "../../../src/connect/plugin.ts";

export const partitionOf = (topic: string, more: Partial<SinkPartition> = {}): SinkPartition => ({
  topic,
  topicId: `id-of-${topic}`,
  partition: 0,
  partitionCount: 1,
  offset: 0,
  end: 0,
  ...more,
});

export async function openSink<Table extends ConfigTable>(
  sink: Sink<Table>,
  settings: RawConfig,
  context: Pick<SinkContext<unknown>, "partitions"> & Partial<Omit<SinkContext<unknown>, "config">>,
): Promise<SinkWriter & AsyncDisposable> {
  const given = contextOf(sink, settings, new AbortController().signal);
  const writer = await sink.open({ ...given, rewinds: 0, ...context });
  return Object.assign(writer, { [Symbol.asyncDispose]: async () => await writer.close?.() });
}

/** At offsets that follow each other. */
export function placed(
  { topic, partition = 0, offset = 0 }: { topic: string; partition?: number; offset?: number },
  records: readonly Omit<ConnectRecord, "topic">[],
): SinkRecord[] {
  return records.map((record, index) => ({
    topic,
    ...record,
    origin: { topic, partition, offset: offset + index },
  }));
}

/** What a promise rejects with, as "Name: message". */
export const failureOf = (promise: Promise<unknown>): Promise<string> =>
  promise.then(() => "no failure", String);
