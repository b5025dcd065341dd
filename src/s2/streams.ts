// Streams are found, made, changed and deleted. A stream is a topic with one partition, and a row of the catalog.
//
// The topic is made before its row and deleted before it, and a row without its topic counts for nothing: so a crash between
// the two leaves no stream that is half there. An empty topic may stay, also where the basin is deleted between the two: another
// request may have taken it for its stream by then, so it is not deleted.

import { isDeepStrictEqual } from "node:util";
import { faultOf, granted } from "../errors.ts";
import { Appender, type AppenderParts } from "./appender.ts";
import { streamRecord, type CatalogTable, type Stream, type StreamName } from "./catalog.ts";
import { patched, streamConfigOf, topicConfigsOf, type StreamConfig } from "./config.ts";
import { s2Error } from "./errors.ts";
import { topicOf } from "./names.ts";
import { StreamLog } from "./stream-log.ts";

export interface Provision {
  /** What becomes of one that is there. "create": it is refused, unless this very request made it. "ensure": it gets this
   *  configuration. "keep": nothing. */
  readonly mode: "create" | "ensure" | "keep";
  /** As far as it was given; its shape is checked. */
  readonly config: object;
  readonly requestHash: string | null;
}

export interface Provisioned<Row> {
  readonly result: "created" | "updated" | "noop";
  readonly row: Row;
}

export interface OpenStream {
  readonly log: StreamLog;
  readonly appender: Appender;
}

export class Streams {
  readonly #parts: AppenderParts;
  /** By topic id. */
  readonly #open = new Map<string, OpenStream>();

  constructor(parts: AppenderParts) {
    this.#parts = parts;
  }

  /** With its configuration of about a second ago at worst; null: there is none. */
  async recent(name: StreamName): Promise<Stream | null> {
    const table = this.#parts.catalog.recent();
    const row = table.stream(name);
    const isActive = table.basins.get(name.basin)?.deletedAt === null;
    return isActive && row !== undefined && this.#exists(row) ? row : await this.current(name);
  }

  /** As all that was answered before has left it; null: there is none. Throws where the basin is not active. */
  async current(name: StreamName): Promise<Stream | null> {
    const table = await this.#parts.catalog.table();
    table.activeBasin(name.basin);
    const [row = null] = await this.existing([table.stream(name) ?? []].flat());
    return row;
  }

  /** Those whose topics are there. */
  async existing(rows: readonly Stream[]): Promise<readonly Stream[]> {
    // It may have been made through another node a moment ago.
    if (!rows.every((row) => this.#exists(row)))
      granted(await this.#parts.broker.cluster.catchUp());
    return rows.filter((row) => this.#exists(row));
  }

  open(stream: Stream): OpenStream {
    const known = this.#open.get(stream.topicId);
    if (known !== undefined) return known;
    const { broker, catalog } = this.#parts;
    const log = new StreamLog(broker, catalog, {
      stream,
      topic: topicOf(stream.basin, stream.name),
    });
    const open = { log, appender: new Appender(this.#parts, stream, log) };
    this.#open.set(stream.topicId, open);
    return open;
  }

  async provision(name: StreamName, how: Provision): Promise<Provisioned<Stream>> {
    const { mode, requestHash } = how;
    const before = (await this.current(name)) ?? (await this.#create(name, how));
    if ("result" in before) return before;
    if (mode === "create" && (requestHash === null || requestHash !== before.requestHash))
      throw s2Error("resource_already_exists", `The stream ${name.name} is already there`);
    if (mode !== "ensure") return { result: "noop", row: before };
    const config = await this.#configure(before, () => how.config);
    const result = isDeepStrictEqual(config, before.config) ? "noop" : "updated";
    return { result, row: { ...before, config } };
  }

  reconfigure(stream: Stream, patch: object): Promise<StreamConfig> {
    return this.#configure(stream, (before) => patched(before, patch));
  }

  /** Throws where topics cannot be deleted. */
  checkDeletable({ basin, name }: StreamName): void {
    const refusal = this.#parts.broker.topics.refuseDeletion(topicOf(basin, name));
    if (refusal !== null) throw faultOf(refusal);
  }

  /** Idempotent. `isLeftover`: as of TopicVerbs.delete(). */
  async delete(stream: Stream, { isLeftover = false } = {}): Promise<void> {
    const { broker, catalog } = this.#parts;
    granted(await broker.cluster.catchUp());
    if (this.#exists(stream)) {
      const deleted = await broker.topics.delete(topicOf(stream.basin, stream.name), {
        topicId: stream.topicId,
        isLeftover,
      });
      if (!deleted.ok && deleted.code !== "unknown_topic_or_partition") granted(deleted);
    }
    await catalog.change((table) => (rowOf(table, stream) ? [streamRecord(stream, null)] : []));
  }

  /** Lets go of what is kept for streams that are gone. */
  forgetDeleted(): void {
    for (const topicId of this.#open.keys())
      if (!this.#exists({ topicId })) this.#open.delete(topicId);
  }

  /** The row alone: another request has made it meanwhile. */
  async #create(name: StreamName, how: Provision): Promise<Provisioned<Stream> | Stream> {
    const { catalog, world } = this.#parts;
    const config = streamConfigOf(catalog.known().activeBasin(name.basin).config, how.config);
    const olderId = catalog.known().stream(name)?.topicId;
    const topicId = await this.#topicFor(name, config);
    const row = { ...name, topicId, config, requestHash: how.requestHash, createdAt: world.now() };
    let other = undefined as Stream | undefined;
    await catalog.change((table) => {
      table.activeBasin(name.basin);
      // Only a row from before our topic is surely dead. Any other may be of a stream that was made after ours was deleted.
      const found = table.stream(name);
      other = found?.topicId === olderId ? rowOf(table, row) : found;
      return other === undefined ? [streamRecord(row, row)] : [];
    });
    if (other !== undefined) return other;
    await this.#alignTopic(row);
    return { result: "created", row };
  }

  /** Its id. One that is there already is taken if it has our shape and was never written to: a request beside this one made it, or one that failed. */
  async #topicFor(name: StreamName, config: StreamConfig): Promise<string> {
    const { topics, records, cluster } = this.#parts.broker;
    const topic = topicOf(name.basin, name.name);
    const made = await topics.create({
      name: topic,
      partitions: 1,
      configs: topicConfigsOf(config),
    });
    if (!("ok" in made) || made.code !== "topic_already_exists") return granted(made).topicId;
    granted(await cluster.catchUp());
    const { topicId, configs } = granted(topics.describe(topic));
    const bounds = granted(await records.currentBounds(topic));
    const mark = "max.message.bytes";
    const isOurs = configs.find((one) => one.name === mark)?.value === topicConfigsOf(config)[mark];
    const isFresh = isOurs && bounds.length === 1 && bounds[0].highWatermark === 0;
    if (isFresh || (await this.current(name))?.topicId === topicId) return topicId;
    throw s2Error("resource_already_exists", `The topic ${topic} is there, and is no stream`);
  }

  async #configure(stream: Stream, given: (before: StreamConfig) => object): Promise<StreamConfig> {
    let row = stream;
    await this.#parts.catalog.change((table) => {
      const before = rowOf(table, stream);
      if (before === undefined) throw unknownStream(stream);
      const config = streamConfigOf(table.activeBasin(stream.basin).config, given(before.config));
      row = { ...before, config };
      return isDeepStrictEqual(config, before.config) ? [] : [streamRecord(row, row)];
    });
    await this.#alignTopic(row);
    return row.config;
  }

  /** Gives the topic the stream's retention, or a later one: the change of another request may have reached the topic first. */
  async #alignTopic(stream: Stream, retries = 2): Promise<void> {
    const { broker, catalog } = this.#parts;
    const [topic, wanted] = [topicOf(stream.basin, stream.name), topicConfigsOf(stream.config)];
    // This node may not have heard of a shorter one, by which the records would go.
    granted(await broker.cluster.catchUp());
    if (!this.#exists(stream)) throw unknownStream(stream);
    const { configs } = granted(broker.topics.describe(topic));
    if (configs.every((one) => (wanted[one.name] ?? one.value) === one.value)) return;
    const altered = await broker.topics.alterConfigs(topic, wanted, { topicId: stream.topicId });
    // The controller repeats no change in doubt. Here the catalog tells what is wanted by now.
    const triesAgain = "ok" in altered && altered.sideEffects === "unknown" && retries > 0;
    if (!triesAgain) granted(altered);
    const now = rowOf(await catalog.table(), stream) ?? stream;
    if (triesAgain) await this.#alignTopic(now, retries - 1);
    else if (!isDeepStrictEqual(topicConfigsOf(now.config), wanted)) await this.#alignTopic(now);
  }

  #exists({ topicId }: Pick<Stream, "topicId">): boolean {
    return this.#parts.broker.topics.withId(topicId) !== null;
  }
}

export const unknownStream = ({ basin, name }: StreamName) =>
  s2Error("stream_not_found", `The basin ${basin} has no stream ${name}`);

/** The stream's row as it is now; undefined: it is gone, or another stream's by now. */
export function rowOf(table: CatalogTable, stream: Stream): Stream | undefined {
  const row = table.stream(stream);
  return row?.topicId === stream.topicId ? row : undefined;
}
