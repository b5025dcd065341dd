// Which partition a record goes to when the client places it: its key's, or the topic's current one.
//
// Promise: the order of records given is kept while the number of partitions is asked for. Keyless records stay on one
// partition while a batch fills, then go on to the next (as Kafka's sticky partitioner does). They avoid partitions that are known to be
// offline, but what was sent never moves: even after a refusal, a proxy's or a browser's earlier try may have written it.

import type { Environment } from "./environment.ts";
import { badAnswer } from "./errors.ts";
import { partitionForKey } from "./murmur2.ts";
import { refuseOption } from "./options.ts";
import { get, topicPath, type Transport } from "./transport.ts";
import { newIdempotencyKey } from "./writing.ts";

/** How old a number of partitions may be, ms: Kafka's metadata.max.age.ms. */
const countAgeMsMax = 300_000;
/** Keys that are tried for one that leads to an online partition. */
const drawsMax = 256;

/** A record that is to be placed: placed(where) or refused(why). */
export interface Unplaced {
  readonly key: Uint8Array | undefined;
  placed(partition: number): void;
  refused(error: unknown): void;
}

export class TopicPlacement {
  readonly #transport: Transport;
  readonly #topic: string;
  readonly #signal: AbortSignal | undefined;
  /** Number of partitions; 0 until it is known. */
  #partitions = 0;
  /** Until when that number counts, monotonic ms, and for which topic of this name. */
  #knownUntil = 0;
  #topicId: string | undefined;
  readonly #waiting: Unplaced[] = [];
  #asking: Promise<void> | null = null;
  #sticky: number;

  constructor(transport: Transport, topic: string, signal: AbortSignal | undefined) {
    this.#transport = transport;
    this.#topic = topic;
    this.#signal = signal;
    this.#sticky = Math.floor(transport.environment.random() * 2 ** 20);
  }

  /** Places it now, or in turn when the number of partitions is known. */
  place(record: Unplaced): void {
    const known =
      this.#transport.environment.monotonic() < this.#knownUntil &&
      this.#topicId === this.#transport.sessions.topicId(this.#topic) &&
      !this.#asking;
    if (known) return record.placed(this.#partitionOf(record.key));
    this.#waiting.push(record);
    this.#asking ??= this.#ask();
  }

  /** Resolves when nothing waits to be placed. Never rejects. */
  async placed(): Promise<void> {
    await this.#asking;
  }

  /** A partition is no more: the number is asked for again. */
  forget(): void {
    this.#knownUntil = 0;
  }

  /** A batch left for this partition. */
  batchLeft(partition: number): void {
    if (this.#sticky % this.#partitions === partition) this.#sticky = partition + 1;
  }

  #partitionOf(key: Uint8Array | undefined): number {
    const partitions = this.#partitions;
    if (key) return partitionForKey(key, partitions);
    const bits = this.#transport.sessions.online.get(this.#topic)?.split(";")[1];
    if (bits)
      for (let left = partitions; left > 0 && !isSet(bits, this.#sticky % partitions); left--)
        this.#sticky++;
    return this.#sticky % partitions;
  }

  async #ask(): Promise<void> {
    try {
      this.#partitions = await askPartitions(this.#transport, this.#topic, this.#signal);
      this.#knownUntil = this.#transport.environment.monotonic() + countAgeMsMax;
      this.#topicId = this.#transport.sessions.topicId(this.#topic);
      for (const record of this.#waiting.splice(0)) record.placed(this.#partitionOf(record.key));
    } catch (thrown) {
      for (const record of this.#waiting.splice(0)) record.refused(thrown);
    }
    this.#asking = null;
  }
}

/** A new Idempotency-Key whose hash, by which the node places keyless records, avoids offline partitions.
 *  `online`: the topic's Rivulet-Online. */
export function keyForWrite(environment: Environment, online?: string | null): string {
  const [counts, bits] = online?.split(";") ?? [];
  for (let draws = 1; ; draws++) {
    const key = newIdempotencyKey(environment);
    const isOnline = (count: string) =>
      isSet(bits, partitionForKey(new TextEncoder().encode(key), Number(count)));
    if (!bits || draws === drawsMax || counts.split(",").every(isOnline)) return key;
  }
}

const isSet = (bits: string, at: number): boolean =>
  (parseInt(bits[at >> 2], 16) & (1 << (at % 4))) > 0;

async function askPartitions(
  transport: Transport,
  topic: string,
  signal: AbortSignal | undefined,
): Promise<number> {
  const { json, status } = await transport.request(get(topicPath(topic), signal));
  const { partitions, configs } = json as {
    readonly partitions?: unknown;
    readonly configs?: Record<string, string>;
  };
  // The encoded key chooses the partition, and only the node has it.
  if (configs?.["key.schema.subject"]) refuseOption('key.schema.subject needs idempotence "key"');
  if (typeof partitions === "number" && partitions > 0) return partitions;
  throw badAnswer(status, "partitions");
}
