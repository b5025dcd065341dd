// The one way into the topic __audit_log, which no door can write to.

import { encodeUtf8 } from "../bytes/unicode.ts";
import { auditTopic } from "../cluster/topic-names.ts";
import type { Refusal } from "../errors.ts";
import { batchBytes, buildBatch } from "../records/batch-builder.ts";
import type { BrokerParts } from "./local-broker.ts";

/** The structured mode of CloudEvents' Kafka binding. */
const headers = [["content-type", encodeUtf8("application/cloudevents+json")]] as const;

/** Makes the topic at its first use. null: the events are committed. */
export async function appendAudit(
  { world, slabs, topics, admin, producing, shutdown }: BrokerParts,
  events: readonly string[],
): Promise<Refusal | null> {
  const topic =
    topics.byName(auditTopic) ?? (await shutdown.whileOpen(() => admin.internal(auditTopic)));
  if ("ok" in topic) return topic;
  const timestamp = world.now();
  const records = events.map((text) => ({
    key: null,
    value: encodeUtf8(text),
    headers,
    timestamp,
  }));
  const batch = slabs.allocate(batchBytes(records));
  try {
    buildBatch(batch.bytes, records);
    const [outcome] = await producing.produce({
      acks: "all",
      timeoutMs: 10_000,
      appends: [{ topic: auditTopic, partition: 0, batch }],
      trusted: true,
      internal: true,
    });
    return outcome.ok ? null : outcome;
  } finally {
    batch.release();
  }
}
