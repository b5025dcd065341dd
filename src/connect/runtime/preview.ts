// The first records that a connector would write, behind its transforms and as plain JSON. Nothing is written or committed.

import type { Client } from "../../../edge/client/client.ts";
import { messageOf } from "../../errors.ts";
import type { TaskContext } from "../../jobs/task.ts";
import { topicNameFault } from "../../legal-topic-name.ts";
import { parseConfig, type RawConfig } from "../config.ts";
import { sinkSettings, type PreviewRecord } from "../connector-spec.ts";
import { isJson, type Wire } from "../converters/converter.ts";
import type { ConnectRecord } from "../data.ts";
import type { Source } from "../plugin.ts";
import { topicsOf } from "./assignment.ts";
import type { Instance } from "./instance.ts";
import { Pipeline, wireOf } from "./pipeline.ts";

const recordsMax = 10;
/** A source that never waits, as datagen, lets no timer fire. */
const droppedMax = 100_000;
/** How long the first record is waited for, and each further one, ms. */
const waitMs = { first: 10_000, further: 1_000 } as const;

export async function preview(instance: Instance, host: TaskContext): Promise<PreviewRecord[]> {
  const { module, pipeline } = instance;
  const plain = await Pipeline.open(decimalFormats(instance), host);
  const rehearse = module.type === "source" ? await rehearsal(instance, host) : null;
  const over = new AbortController();
  const shown: PreviewRecord[] = [];
  let dropped = 0;
  const late = Promise.withResolvers<void>();
  let timer = host.world.setTimer(waitMs.first, () => {
    const warning = `Waited ${waitMs.first / 1_000} s: the source has nothing to give, or does not answer at that address`;
    if (module.type === "source" && dropped === 0) instance.context.warn("preview", warning);
    late.resolve();
  });
  const collect = async (): Promise<void> => {
    const records =
      module.type === "source"
        ? ofSource({ ...instance, module }, over.signal)
        : ofSink(instance, host);
    for await (const given of records) {
      const record = pipeline.transform(given);
      if (record === null) {
        dropped += 1;
        if (dropped === droppedMax) return over.abort();
        continue;
      }
      const fault = module.type === "source" ? topicNameFault(record.topic) : null;
      if (fault !== null) throw new Error(`Cannot name a topic so: ${fault}`);
      await rehearse?.(record);
      if (shown.push(await show(plain, record)) === recordsMax) return over.abort();
      timer.cancel();
      timer = host.world.setTimer(waitMs.further, late.resolve);
    }
  };
  await Promise.race([collect(), late.promise]).finally(() => over.abort());
  if (shown.length === 0 && dropped > 0)
    instance.context.warn("preview", `The transforms have dropped every record (${dropped})`);
  return shown;
}

/** Warns of a record that a source's own converters refuse. The registry is asked all but to take a new schema. */
async function rehearsal({ raw, context }: Instance, { client }: TaskContext) {
  const fetch: Client["fetch"] = async (path, init) =>
    init?.method === "POST" && path.includes("/versions?")
      ? Response.json({ id: 0 })
      : await client.fetch(path, init);
  const converters = Object.entries(raw).filter(([name]) => /^\w+\.converter\b/.test(name));
  const own = await Pipeline.open(Object.fromEntries(converters), { client: { fetch } });
  return async (record: ConnectRecord): Promise<void> => {
    try {
      await own.encode(record);
    } catch (thrown) {
      const why = messageOf(thrown);
      context.warn("converters", `A task could not write this to ${record.topic}: ${why}`);
    }
  };
}

/** Numbers, unless the topic will hold base64: that is what a preview must not hide. */
function decimalFormats({ module, raw }: Instance): RawConfig {
  const formats = (["key", "value"] as const).map((side) => {
    const name = `${side}.converter.decimal.format`;
    const isWritten = module.type === "source" && isJson(side, raw);
    return [name, isWritten ? (raw[name] ?? "BASE64") : "NUMERIC"] as const;
  });
  return Object.fromEntries(formats);
}

async function* ofSource({ module, context }: Instance<Source>, signal: AbortSignal) {
  for await (const batch of module.read({ ...context, signal, preview: true, offset: () => null }))
    yield* batch.records;
}

async function* ofSink({ raw, pipeline }: Instance, { client }: TaskContext) {
  for (const { name: topic } of await topicsOf(client, parseConfig(sinkSettings, raw))) {
    for (const read of (await client.read(topic, { maxRecords: 100 })).records) {
      const origin = { topic, partition: read.partition, offset: read.offset };
      yield pipeline.decode(wireOf(read), { topic, origin });
    }
  }
}

async function show(plain: Pipeline, record: ConnectRecord): Promise<PreviewRecord> {
  const { topic, key, value, headers = [] } = await plain.encode(record);
  return {
    topic,
    key: typeof record.key === "string" ? record.key : parse(key as Wire),
    value: parse(value as Wire),
    headers: (headers as [string, Wire][]).map(([name, wire]) => [name, textOf(wire)]),
  };
}

const textOf = (wire: Wire) => (wire instanceof Uint8Array ? new TextDecoder().decode(wire) : wire);

/** Numbers that would lose a digit become texts. */
function parse(wire: Wire): unknown {
  return JSON.parse(textOf(wire) ?? "null", (_, value: unknown, context?: { source?: string }) => {
    if (typeof value !== "number" || context?.source === undefined) return value;
    return digitsOf(context.source) === digitsOf(String(value)) ? value : context.source;
  });
}

/** Without sign, point, exponent, and zeros at either end. */
function digitsOf(number: string): string {
  return /[1-9](?:\d*[1-9])?/.exec(number.replace(".", ""))?.[0] ?? "";
}
