// Records that a group has given up, written to a topic with Kafka's headers (KIP-1191).
//
//   __dlq.errors.topic, .partition, .offset, .group, .delivery.count, .message        all as text
//
// Promise: only what is committed there is reported as written; a leader that dies in between makes a letter come twice. A
// record that the log has no more, or that is too large for the topic, leaves its headers alone.

import { encodeUtf8 } from "../../bytes/unicode.ts";
import { idsOf } from "../../cluster/layout.ts";
import { regionOf } from "../../cluster/regions.ts";
import { withLeaving } from "../../cluster/topic-state.ts";
import { checkPlaced, derivedConfigs, restrictionOf } from "../../derived-placement.ts";
import { granted } from "../../errors.ts";
import { deadLetterConfigs } from "../../own-configs.ts";
import { batchBytes, type NewRecord } from "../../records/batch-builder.ts";
import { batchHeaderBytes, nextOffsetAt } from "../../records/batch-layout.ts";
import { letterHeaders } from "../../records/letter-headers.ts";
import type { ReadRecord } from "../../records/record-iterator.ts";
import type { DeadLetter } from "../../shares/share-partition.ts";
import type { TopicView } from "../broker.ts";
import type { CoordinatorsParts } from "../coordinators.ts";
import type { BrokerParts } from "../local-broker.ts";
import type { PartitionLog } from "../partition-log.ts";
import type { Topic } from "../topics.ts";
import { begunTopics } from "./saved-state.ts";
import { recordsIn } from "./taking.ts";
import { produceRecords } from "../produce-records.ts";

const prefix = "__dlq.errors.";
const timeoutMs = 10_000;
/** Of one batch of letters, unless one alone is larger. */
const batchBytesMax = 512 * 1024;
/** What a record's offset and length take more in a long batch than alone, at most. */
const slackBytes = 4;

export type LetterParts = CoordinatorsParts & Pick<BrokerParts, "slabs" | "large" | "producing">;

export interface Origin {
  readonly groupId: string;
  readonly topic: string;
  readonly partition: number;
  readonly log: PartitionLog;
  readonly copiesRecord: boolean;
  /** The topic that the letters go to. */
  readonly target: string;
}

/** Writes the first of the letters, which are by offset, in one batch; how many. Throws why not. */
export async function writeDeadLetters(
  parts: LetterParts,
  origin: Origin,
  letters: readonly DeadLetter[],
): Promise<number> {
  const target = await targetOf(parts, origin);
  const roomBytes = Math.min(batchBytesMax, target.maxMessageBytes) - batchHeaderBytes;
  const timestamp = parts.world.now();
  const records: NewRecord[] = [];
  let read: Read = { records: new Map(), end: 0 };
  let bytes = 0;
  for (const letter of letters) {
    if (origin.copiesRecord && letter.offset >= read.end)
      read = await readFrom(parts, origin.log, letter.offset);
    const bare = { key: null, value: null, headers: headersOf(origin, letter), timestamp };
    const whole = withOriginal(bare, read.records.get(letter.offset));
    const record = batchBytes([whole]) <= target.maxMessageBytes ? whole : bare;
    bytes += batchBytes([record]) - batchHeaderBytes + slackBytes;
    if (records.length > 0 && bytes > roomBytes) break;
    records.push(record);
  }
  const append = { topic: target.name, partition: origin.partition % target.partitions, records };
  granted(await produceRecords(parts, append, { timeoutMs, trusted: false }));
  return records.length;
}

/** One that is missing is placed for all that the group has begun: their letters will go there too. */
async function targetOf(parts: LetterParts, origin: Origin): Promise<TopicView> {
  const { admin, topics } = parts;
  const inputOf = (topic: Topic) => {
    const { name, configs } = topics.describe(topic);
    return { name, restriction: restrictionOf(configs) };
  };
  let found = await admin.forWrite(origin.target, false);
  if ("ok" in found && found.code === "unknown_topic_or_partition") {
    const begun = [...(await begunTopics(parts, origin.groupId))];
    const inputs = begun.flatMap((topicId) => topics.byId(topicId) ?? []).map(inputOf);
    const configs = { ...deadLetterConfigs, ...derivedConfigs(origin.target, inputs) };
    found = await admin.forWrite(origin.target, true, configs);
  }
  const view = granted(found);
  const [source, target] = [topics.byName(origin.topic), topics.byName(view.name)];
  if (!origin.copiesRecord || !source || !target) return view;
  const holders = idsOf(withLeaving(target.state, origin.partition % view.partitions));
  const liesIn = parts.cluster
    .nodes()
    .flatMap(({ nodeId, region }) => (holders.includes(nodeId) ? [regionOf(region)] : []));
  checkPlaced({ ...topics.describe(target), liesIn }, inputOf(source));
  return view;
}

interface Read {
  /** By offset; copies. */
  readonly records: ReadonlyMap<number, ReadRecord>;
  /** Before it the log has no others. */
  readonly end: number;
}

/** One batch. */
async function readFrom({ large }: LetterParts, log: PartitionLog, offset: number): Promise<Read> {
  const records = new Map<number, ReadRecord>();
  const outcome = await log.fetch({ offset, maxBytes: 1, isolation: "uncommitted" });
  if (!outcome.ok && outcome.code === "offset_out_of_range") return { records, end: offset + 1 };
  const fetched = granted(outcome);
  try {
    const batch = granted(await large.plain(fetched.batches.slice(0, 1), offset)).at(0);
    if (batch === undefined) return { records, end: offset + 1 };
    for (const cursor = recordsIn(new Uint8Array(batch)); cursor.next();)
      if (cursor.offset >= offset) records.set(cursor.offset, cursor.record());
    return { records, end: nextOffsetAt(batch, 0) };
  } finally {
    fetched.release();
  }
}

function headersOf(origin: Origin, letter: DeadLetter): NewRecord["headers"] {
  const facts = {
    topic: origin.topic,
    partition: origin.partition,
    offset: letter.offset,
    group: origin.groupId,
    "delivery.count": letter.deliveryCount,
    message: letter.reason,
  };
  return Object.entries(facts).map(([name, fact]) => [prefix + name, encodeUtf8(String(fact))]);
}

/** Of a dead letter that is given up once more the newer facts count. */
function withOriginal(bare: NewRecord, original: ReadRecord | undefined): NewRecord {
  if (original === undefined) return bare;
  const own = original.headers.filter(([name]) => !name.startsWith(prefix));
  return {
    ...bare,
    key: original.key,
    value: original.value,
    headers: letterHeaders(own, bare.headers),
  };
}
