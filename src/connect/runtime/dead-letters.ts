// Dead letters: a record that a sink cannot take, byte for byte, with Kafka Connect's headers about where it was and why.

import type { AtomicRecord, HeaderValue } from "../../../edge/client/client.ts";
import { limits } from "../../limits.ts";
import { letterHeaders } from "../../records/letter-headers.ts";
import type { Wire } from "../converters/converter.ts";
import type { Origin } from "../data.ts";
import type { SinkSettings } from "./assignment.ts";
import type { Instance } from "./instance.ts";
import type { Stage } from "./pipeline.ts";

const prefix = "__connect.errors.";

/** The most that a topic takes: a letter is not compressed, though its record may have been. */
export const deadLetterBytesMax = limits.requestBodyBytesMax;

/** A record as it lies in the log. */
export interface Letter {
  readonly key: Wire;
  readonly value: Wire;
  readonly headers: readonly (readonly [string, HeaderValue])[];
  readonly timestamp: number;
  /** Where it was written first. */
  readonly first: Origin;
  /** Where it is read now. */
  readonly origin: Origin;
}

export interface Failure {
  readonly stage: Stage;
  readonly error: Error;
}

/** null: there is no topic for them. */
export function deadLetterOf(
  { key, value, headers, timestamp, first }: Letter,
  { stage, error }: Failure,
  { settings, instance }: { readonly settings: SinkSettings; readonly instance: Instance },
): AtomicRecord | null {
  const topic = settings["errors.deadletterqueue.topic.name"];
  if (topic === null) return null;
  const classes = {
    KEY_CONVERTER: settings["key.converter"],
    VALUE_CONVERTER: settings["value.converter"],
    HEADER_CONVERTER: settings["header.converter"],
    TRANSFORMATION: (error as { readonly className?: string }).className,
    TASK_PUT: settings["connector.class"],
  };
  const context = {
    ...first,
    "connector.name": instance.context.name,
    "task.id": instance.context.task.index,
    stage,
    "class.name": classes[stage] ?? "JsonConverter",
    "exception.class.name": error.name,
    "exception.message": instance.redact(error.message).slice(0, 2_000),
    "exception.stacktrace": instance.redact(error.stack ?? "").slice(0, 4_000),
  };
  const more = settings["errors.deadletterqueue.context.headers.enable"] ? context : {};
  const told = Object.entries(more).map(([name, one]) => [prefix + name, String(one)] as const);
  // Only a batch can bring a time before 1970.
  const dated = timestamp >= 0 && { timestamp };
  return { topic, key, value, ...dated, headers: letterHeaders(headers, told) };
}

/** In place of a letter that is too large: where its record lies. It lacks `connector.name`, so it is never revived as a tombstone. */
export function noteOf(topic: string, first: Origin, connector: string): AtomicRecord {
  const facts = Object.entries({ ...first, "omitted.by": connector });
  const headers = facts.map(([name, one]) => [prefix + name, String(one)] as const);
  return { topic, key: `${first.topic}-${first.partition}@${first.offset}`, value: null, headers };
}

/** A dead letter as the record that it was; null: it is not this connector's. */
export function revived(letter: Letter, connector: string): Letter | null {
  const told = (name: string) => letter.headers.findLast(([key]) => key === prefix + name)?.[1];
  const topic = told("topic");
  if (told("connector.name") !== connector || typeof topic !== "string") return null;
  const first = { topic, partition: Number(told("partition")), offset: Number(told("offset")) };
  // Its facts begin with the topic. Those before are the record's own: it may be another sink's dead letter.
  const factsAt = letter.headers.findLastIndex(([key]) => key === `${prefix}topic`);
  const headers = letter.headers.filter(([key], at) => at < factsAt || !key.startsWith(prefix));
  return { ...letter, first, headers };
}
