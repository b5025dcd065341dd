// What a Produce request takes as objects while it waits for its partitions, told from its bytes before any of them is made.
//
// Measured on the heap, at a partition without a leader (December 2026): 4.9 KB for one batch, 16 KB for 16, 408 KB for 500.

import { limits } from "../limits.ts";
import { WireReader } from "../schema/wire-reader.ts";
import { requestBytes } from "../sockets/under-way.ts";
import { stepsPerTurn } from "./budget.ts";
import { readHead, type RequestHead } from "./dispatcher.ts";

/** Of one batch, from the request down to its partition's line; and of one topic. */
export const [batchBytes, topicBytes] = [768, 128];
const [acksAndTimeoutBytes, indexBytes, topicIdBytes] = [6, 4, 16];
/** About 160 batches. */
const narrowBytesMax = 128 * 1_024;
const topicIdsFrom = 13;
/** On the wire, with one empty record. */
const batchWireBytesMin = 74;

/** Bytes, beside those of the request itself. The head's reader stays where it is. Throws WireFault. A list that is too long
 *  for one turn is overestimated, unless it is that of the last topic. */
export function weightOfWrite({ api, version, reader: { bytes, at } }: RequestHead): number {
  const reader = new WireReader(bytes, { elementsMax: limits.kafkaRequestElementsMax });
  const isFlexible = version >= api.flexible;
  const length = (plain: "int16" | "int32"): number =>
    Math.max(0, isFlexible ? reader.uvarint() - 1 : reader[plain]());
  let weight = requestBytes;
  reader.take(at);
  reader.take(length("int16") + acksAndTimeoutBytes);
  for (let topics = reader.count(length("int32")); topics > 0; topics -= 1) {
    reader.take(version >= topicIdsFrom ? topicIdBytes : length("int16"));
    const batches = reader.count(length("int32"));
    weight += topicBytes + Math.min(batches, limits.partitionsPerNodeMax) * batchBytes;
    if (topics === 1) break;
    if (reader.elements > stepsPerTurn) return weight + weightAtMost(reader.left);
    for (let left = batches; left > 0; left -= 1) {
      reader.take(indexBytes);
      reader.take(length("int32"));
      if (isFlexible) reader.skipTags();
    }
    if (isFlexible) reader.skipTags();
  }
  return weight;
}

/** Of a Produce request. false: also when it cannot be read. */
export function isWideWrite(request: Uint8Array): boolean {
  try {
    return weightOfWrite(readHead(request)) > narrowBytesMax;
  } catch {
    return false;
  }
}

const weightAtMost = (wireBytes: number): number =>
  Math.min(Math.ceil(wireBytes / batchWireBytesMin), limits.partitionsPerNodeMax) * batchBytes;
