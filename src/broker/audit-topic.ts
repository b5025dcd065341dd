// The one way into the topic __audit_log, which no door can write to.

import { encodeUtf8 } from "../bytes/unicode.ts";
import { auditTopic } from "../cluster/topic-names.ts";
import type { Refusal } from "../errors.ts";
import type { BrokerParts } from "./local-broker.ts";
import { produceRecords } from "./produce-records.ts";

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
  const append = { topic: auditTopic, partition: 0, records };
  const how = { timeoutMs: 10_000, trusted: true, internal: true, hasOwnTimes: true } as const;
  const outcome = await produceRecords({ slabs, producing }, append, how);
  return outcome.ok ? null : outcome;
}
