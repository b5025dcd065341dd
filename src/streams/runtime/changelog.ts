// One shard's partition of a changelog: becoming its only writer, reading it, and the one commit of an epoch.
//
//   raise the transactional fence -> set the partition's token to its epoch -> is the fence still mine? -> only then read
//
// Promise: after acquire() nothing of an earlier owner can be added. A commit counts whole or not at all, and only right
// behind what was read or committed here; after one that rejects, acquire() and read: the log tells which.

import { Buffer } from "node:buffer";
import {
  RivuletError,
  type AtomicRecord,
  type Client,
  type Fence,
  type ReadRecord,
  type Topic,
} from "../../../edge/client/client.ts";
import { namesOf } from "../../app-names.ts";
import type { Graph } from "../../dataflow/graph.ts";
import { hasCode } from "../../jobs/client-errors.ts";
import { topicOrNew } from "../../jobs/derived-topics.ts";
import { Fault } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { PageSize } from "../../page-size.ts";
import { isJump } from "../../quantities.ts";
import { CursorWriter } from "../../records/cursor.ts";
import type { World } from "../../world.ts";
import {
  damageText,
  defaultDeleteRetentionMs,
  trustMsOf,
  type ChangelogRecord,
} from "./changelog-format.ts";
import { isAtEnd, pageBytes } from "./input-topic.ts";
import { withDeadline } from "./waiting.ts";

const idleLookMs = 30_000;

export interface ChangelogPage {
  readonly records: readonly (ChangelogRecord & { readonly offset: number })[];
  readonly nextOffset: number;
  readonly highWatermark: number;
  /** It reaches the end of what is committed. */
  readonly isLast: boolean;
}

export interface Shard {
  readonly client: Client;
  readonly world: World;
  readonly app: string;
  readonly shard: number;
  readonly shards: number;
}

export class Changelog {
  readonly topic: string;
  readonly topicId: string;
  readonly restoredAt: number | undefined;
  readonly partition: number;
  /** See trustMsOf(). */
  readonly trustMs: number;
  readonly #client: Client;
  readonly #world: World;
  readonly #fenceId: string;
  readonly #size = new PageSize(pageBytes);
  #fence: Fence | null = null;
  /** Where the next commit must begin. A recovery fences nobody, so an owner would else build on lost epochs. */
  #end = 0;
  /** Of the last page or commit, either of which meets a jump; monotonic ms. */
  #askedAt = 0;

  constructor({ client, world, app, shard }: Shard, topic: Topic) {
    this.#client = client;
    this.#world = world;
    this.#fenceId = namesOf(app).fence(shard);
    this.topic = topic.name;
    this.topicId = topic.topicId;
    this.restoredAt = topic.restoredAt;
    this.partition = shard;
    this.trustMs = trustMsOf(topic.configs["delete.retention.ms"]);
  }

  /** Rejects with `producer_fenced` when somebody else began later. */
  async acquire(signal: AbortSignal): Promise<void> {
    const fence = await this.#client.raiseFence(this.#fenceId, { signal });
    // Not repeated: a first attempt that arrives late would let this owner in again, behind the next one.
    const path = `/v1/topics/${this.topic}/partitions/${this.partition}/fence`;
    await this.#client.ask({
      method: "PUT",
      path,
      body: { token: String(fence.epoch) },
      repeatable: false,
      signal,
    });
    await this.#client.atomically([], { fence, signal });
    this.#fence = fence;
  }

  /** Pages from the offset to the end; the next is on its way while one is used. */
  async *read(offset: number, signal: AbortSignal): AsyncGenerator<ChangelogPage, void> {
    for (let coming = this.page(offset, signal); ;) {
      const page = await coming.catch((error: unknown) => {
        const at = (error as RivuletError).problem?.["offset"];
        if (!hasCode(error, "storage_damaged") || typeof at !== "number") throw error;
        const detail = damageText(`${this.topic}-${this.partition}`, at);
        throw new RivuletError(`storage_damaged: ${detail}`, error as RivuletError);
      });
      this.#end = page.nextOffset;
      if (page.isLast) return yield page;
      coming = this.page(page.nextOffset, signal);
      coming.catch(() => undefined);
      yield page;
    }
  }

  /** Resolves with the offset behind the last row. Rows alone cost one flush, with outputs it is a transaction. */
  async commit({ rows, outputs, createTopics }: Commit, signal: AbortSignal): Promise<number> {
    const { topic, partition } = this;
    const fence = this.#fence!;
    const expectedOffset = this.#end;
    this.#askedAt = this.#world.monotonic();
    if (outputs.length === 0 && rows.length <= limits.recordsPerRequestMax) {
      const receipts = await this.#client.send(topic, rows, {
        partition,
        fence: String(fence.epoch),
        expectedOffset,
        signal,
      });
      return (this.#end = receipts.at(-1)!.offset + 1);
    }
    const own = rows.map(({ key, value }) => ({ topic, partition, key, value }));
    const conditions = [{ topic, partition, expectedOffset }];
    const options = { fence, conditions, createTopics, signal };
    const receipts = await this.#client.atomically([...outputs, ...own], options);
    const markerOffset = receipts.at(-1)!.offset + 1;
    // Should a marker be written twice, the next commit is refused, and reading finds the end.
    this.#end = markerOffset + 1;
    return markerOffset;
  }

  /** Whether a recovery has moved the end. False also while no look is due, or none succeeds. */
  async hasJumped(signal: AbortSignal): Promise<boolean> {
    if (this.#world.monotonic() - this.#askedAt < idleLookMs) return false;
    const look = (soon: AbortSignal) => this.page(this.#end, soon);
    const page = await withDeadline(this.#world, { ms: 3_000, signal }, look).catch(() => null);
    return page !== null && isJump(page.nextOffset - this.#end);
  }

  async page(offset: number, signal: AbortSignal): Promise<ChangelogPage> {
    const cursor = new CursorWriter(this.topicId, "some").write([
      { partition: this.partition, offset },
    ]);
    const askedAt = (this.#askedAt = this.#world.monotonic());
    const { bytes } = this.#size;
    const page = await this.#client.read(this.topic, {
      from: { cursor },
      maxRecords: limits.recordsPerRequestMax,
      maxBytes: bytes,
      consistency: "linearizable",
      signal,
    });
    const [{ nextOffset, highWatermark }] = page.partitions;
    const isLast = isAtEnd(page.partitions[0]);
    if (!isLast) this.#size.fit({ bytes, ms: this.#world.monotonic() - askedAt });
    return { records: page.records.map(recordOf), nextOffset, highWatermark, isLast };
  }
}

export interface Commit {
  /** At least one. */
  readonly rows: readonly ChangelogRecord[];
  readonly outputs: readonly AtomicRecord[];
  /** A part of a huge epoch that counts already, and cannot be run again. */
  readonly isDecided?: true;
  /** false: it is refused if a topic is missing. */
  readonly createTopics?: boolean;
}

/** Makes the topic where it is missing. Throws Fault `state_mismatch` when it has another number of shards. */
export async function openChangelog(
  of: Shard & { readonly graph: Graph },
  signal: AbortSignal,
): Promise<Changelog> {
  const name = namesOf(of.app).changelog;
  const configs = {
    "cleanup.policy": "compact",
    "delete.retention.ms": defaultDeleteRetentionMs,
    "max.message.bytes": limits.requestBodyBytesMax,
  };
  const wanted = { partitions: of.shards, configs, inputs: inputsOf(of.graph), signal };
  const topic = await topicOrNew(of.client, name, wanted);
  if (topic.partitions !== of.shards) {
    const detail = `Cannot run ${of.app} with ${of.shards} shards: its state has ${topic.partitions}. Reset it, or give it a new name`;
    throw new Fault("state_mismatch", detail);
  }
  if (topic.configs["cleanup.policy"] !== "compact") {
    const detail = `Cannot keep the state of ${of.app} in ${name}: its cleanup.policy must be compact, and the app needs describe_configs to see that`;
    throw new Fault("state_mismatch", detail);
  }
  return new Changelog(of, topic);
}

export const inputsOf = ({ sources }: Graph): string[] => sources.map(({ topic }) => topic);

function recordOf(record: ReadRecord): ChangelogPage["records"][number] {
  const { key, keyBase64, value, valueBase64, offset } = record.toJSON();
  return {
    key: bytesOf(key, keyBase64) ?? Buffer.alloc(0),
    value: bytesOf(value, valueBase64),
    offset,
  };
}

function bytesOf(
  text: string | null | undefined,
  base64: string | null | undefined,
): Uint8Array | null {
  if (typeof text === "string") return Buffer.from(text);
  return typeof base64 === "string" ? Buffer.from(base64, "base64") : null;
}
