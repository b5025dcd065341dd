// Runs a connector in a test, without a node: no converters, no transforms, nothing committed.

import { resolve } from "node:path";
import { systemWorld } from "../world.ts";
import { ConfigError, parseConfig, type ConfigTable, type RawConfig } from "./config.ts";
import type { ConnectRecord, SinkRecord } from "./data.ts";
import { positionKey, type Position, type Sink, type Source } from "./plugin.ts";

export interface Read {
  readonly records: readonly ConnectRecord[];
  /** What would have been committed. Give them to the next call, as after a restart. */
  readonly offsets: ReadonlyMap<string, Position>;
}

/** Reads whole batches until there are `count` records, or the source ends. Rejects with ConfigError, and with what the
 *  source throws. */
export async function readSource<Table extends ConfigTable>(
  source: Source<Table>,
  settings: RawConfig,
  { count, offsets: before }: { readonly count: number; readonly offsets?: Read["offsets"] },
): Promise<Read> {
  const over = new AbortController();
  const offset = (partition: Position = {}) => before?.get(positionKey(partition)) ?? null;
  const context = { ...contextOf(source, settings, over.signal), offset, preview: false };
  const [records, offsets] = [[] as ConnectRecord[], new Map(before)];
  for await (const batch of source.read(context)) {
    records.push(...batch.records);
    if (batch.offset) offsets.set(positionKey(batch.partition ?? {}), { ...batch.offset });
    batch.committed?.();
    if (records.length < count) continue;
    over.abort();
    break;
  }
  return { records, offsets };
}

/** Opens the sink, writes the records as one batch, flushes and closes. They are numbered from 0 in partition 0 of their
 *  topics, and those before the sink's `start` are left out: a second call is what a sink sees after a crash. */
export async function writeSink<Table extends ConfigTable>(
  sink: Sink<Table>,
  settings: RawConfig,
  records: readonly ConnectRecord[],
): Promise<void> {
  const over = new AbortController();
  const topics = [...Map.groupBy(records, ({ topic }) => topic)];
  const partitions = topics.map(([topic, own]) => {
    return { topic, topicId: topic, partition: 0, partitionCount: 1, offset: 0, end: own.length };
  });
  const writer = await sink.open({
    ...contextOf(sink, settings, over.signal),
    partitions,
    rewinds: 0,
  });
  try {
    const numbered = topics.flatMap(([topic, own]): SinkRecord[] =>
      own
        .map((record, offset) => ({ ...record, origin: { topic, partition: 0, offset } }))
        .slice(writer.start?.find((one) => one.topic === topic)?.offset ?? 0),
    );
    if (numbered.length > 0) await writer.write(numbered);
    await writer.flush?.({ closing: true });
  } finally {
    over.abort();
    await writer.close?.();
  }
}

/** What a connector is given, but for what only sources or only sinks get. Throws ConfigError. */
export function contextOf<Table extends ConfigTable>(
  connector: Source<Table> | Sink<Table>,
  raw: RawConfig,
  signal: AbortSignal,
) {
  const config = parseConfig(connector.config, raw);
  const errors = connector.validate?.(config, raw) ?? {};
  if (Object.keys(errors).length > 0) throw new ConfigError(errors);
  return {
    config,
    raw,
    signal,
    name: raw["name"] ?? connector.name,
    task: { index: 0, count: 1 },
    world: systemWorld,
    allowPrivate: ["127.0.0.1", "localhost"],
    file: (path: string) => resolve(path),
    log: ignore,
    warn: ignore,
    report: ignore,
  };
}

const ignore = (): void => undefined;
