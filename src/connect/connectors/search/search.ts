// Records as documents in Elasticsearch or OpenSearch: an index for each topic, by the bulk API.
//
// Promise: with write.method=insert, each document is its key's last record, whatever is repeated or comes late
// (generations.ts).

import { bytesOf } from "../../../bytes/unicode.ts";
import { readableJson } from "../../converters/readable.ts";
import { DataError, isStruct, kindOf, type SinkRecord } from "../../data.ts";
import { defineSink, RetriableError, type SinkWriter } from "../../plugin.ts";
import { isOk, isPassing, unsupported } from "../../remote.ts";
import { routesByRow } from "../../transforms/new-record-state.ts";
import { Cluster } from "./cluster.ts";
import {
  idOf,
  lackingIn,
  mappingOf,
  misreadDates,
  refuseBrokenNames,
  withoutUnavailable,
  type Mapping,
} from "./documents.ts";
import { Versions } from "./generations.ts";
import { Overtaken, type Sent } from "./overtaken.ts";
import { settings, type SearchContext } from "./settings.ts";

export const searchSink = defineSink({
  name: "search",
  aliases: [
    "io.confluent.connect.elasticsearch.ElasticsearchSinkConnector",
    "io.aiven.kafka.connect.opensearch.OpensearchSinkConnector",
  ],
  doc: "Keeps an Elasticsearch or OpenSearch index equal to a topic.",
  config: settings,
  // It stores them for good, as where a topic grew.
  needsEnds: true,
  validate: (_config, raw) =>
    unsupported(raw, {
      "data.stream.type": /^none$/i,
      "data.stream.enabled": /^false$/i,
      "external.resource.usage": /^disabled$/i,
      "external.version.header": /^$/,
      "topic.index.map": /^$/,
      "index.write.method": /^insert$/i,
      "proxy.host": /^$/,
      "kerberos.keytab.path": /^$/,
    }),
  async open(context) {
    const cluster = new Cluster(context);
    try {
      const versions = new Versions(context, cluster);
      await versions.open();
      return new SearchWriter(context, cluster, versions);
    } catch (thrown) {
      cluster.close();
      throw thrown;
    }
  },
});

/** How long an index remembers the version of a deleted document, so that a task that slept cannot bring it back. Its
 *  own default is a minute. */
const deletesKept = "24h";

/** In the `_meta` of a new index: the task that has its first document maps it. A mapping in the request that makes it would
 *  go before an index template's. */
const unmapped = "rivulet_unmapped";
const blank = { _meta: { [unmapped]: true } };

interface Item {
  readonly status: number;
  readonly error?: { readonly type: string; readonly reason: string };
}

interface Action extends Sent {
  /** Of a bulk request. */
  readonly lines: string;
}

class SearchWriter implements SinkWriter {
  readonly #context: SearchContext;
  readonly #cluster: Cluster;
  readonly #versions: Versions;
  /** That are known to exist. */
  readonly #indices = new Set<string>();
  /** Those of them that are ready for documents. */
  readonly #mapped = new Set<string>();
  readonly #overtaken = new Overtaken();

  constructor(context: SearchContext, cluster: Cluster, versions: Versions) {
    this.#context = context;
    this.#cluster = cluster;
    this.#versions = versions;
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    const { config } = this.#context;
    for (const topic of new Set(records.map(({ first, origin }) => (first ?? origin).topic)))
      await this.#versions.learn(topic);
    const actions: Action[] = [];
    let size = 0;
    for (const record of records) {
      const action = this.#actionOf(record);
      if (action === null) continue;
      if (!this.#mapped.has(indexOf(record)) && record.value !== null) await this.#map(record);
      size += action.lines.length;
      if (actions.push(action) < config["batch.size"] && size < config["bulk.size.bytes"]) continue;
      await this.#bulk(actions.splice(0));
      size = 0;
    }
    if (actions.length > 0) await this.#bulk(actions);
    this.#context.warn("versions", this.#overtaken.warning);
  }

  async close(): Promise<void> {
    this.#cluster.close();
  }

  /** null: it is passed over. */
  #actionOf(record: SinkRecord): Action | null {
    const { config } = this.#context;
    // A dead letter that is tried again has the version of its first place, so that it does not replace a later record.
    const { first: origin = record.origin, value, key = null } = record;
    if (record.topic !== origin.topic && !this.#indices.has(indexOf(record)))
      this.#checkRoute(indexOf(record));
    const isKeyed =
      key !== null && !config["key.ignore"] && !config["topic.key.ignore"].includes(record.topic);
    const id = isKeyed ? idOf(key) : `${origin.topic}+${origin.partition}+${origin.offset}`;
    const place = `"_index":${JSON.stringify(indexOf(record))},"_id":${JSON.stringify(id)}`;
    const isMerged = config["write.method"] === "upsert";
    // An equal version is taken: a delete by hand raises a document's by one, to that of the next record.
    const version = isMerged
      ? ""
      : `,"version":${this.#versions.of(origin)},"version_type":"external_gte"`;
    if (value === null) {
      const behavior = config["behavior.on.null.values"];
      if (behavior === "fail")
        throw new DataError("The record is a tombstone, and behavior.on.null.values is fail");
      return behavior === "delete" && isKeyed
        ? { record, place, lines: `{"delete":{${place}${version}}}\n` }
        : null;
    }
    if (!isStruct(value))
      throw new DataError(
        `A document must be an object, got ${kindOf(value)}: see to value.converter, or use HoistField`,
      );
    const document = readableJson(
      isKeyed ? withoutUnavailable(record, config["write.method"]) : record,
    );
    refuseBrokenNames(document);
    const lines = isMerged
      ? `{"update":{${place},"retry_on_conflict":5}}\n{"doc":${document},"doc_as_upsert":true}\n`
      : `{"index":{${place}${version}}}\n${document}\n`;
    return { record, place, lines };
  }

  /** A name with a dot before it is of the cluster's own. Throws DataError. */
  #checkRoute(index: string): void {
    const { config, raw } = this.#context;
    const isLegal = /^[^-_+.]/.test(index) && !/[ "*\\<|,>/?#:\p{Cs}]/u.test(index);
    const isFit = isLegal && bytesOf(index).length <= 255 && index !== config["generations.index"];
    if (!isFit && routesByRow(raw))
      throw new DataError(`The transforms name an impossible index: "${index.slice(0, 300)}"`);
  }

  /** The schema's mapping goes into the request only for a user who could not add it behind an index template's. */
  async #create(index: string, wanted: Mapping | undefined): Promise<void> {
    const path = `/${encodeURIComponent(index)}`;
    const found = await this.#cluster.send(path, { method: "HEAD", expected: [400, 403, 404] });
    if (found.status === 404) {
      const mappings = wanted && (await this.#mayMap(path)) ? blank : wanted;
      const body = { settings: { gc_deletes: deletesKept }, mappings };
      const answer = await this.#cluster.send(path, { method: "PUT", body, expected: [400] });
      const { error } = JSON.parse(answer.text) as Pick<Item, "error">;
      // Another task may have been first. A bulk request would make a data stream, whose refusals look like malformed documents.
      if (error !== undefined && error.type !== "resource_already_exists_exception")
        throw new Error(`Cannot make the index ${index}: ${error.reason.slice(0, 300)}`);
    }
    this.#indices.add(index);
  }

  /** A cluster checks the right before it looks for the index. */
  async #mayMap(indexPath: string): Promise<boolean> {
    const [path, expected] = [`${indexPath}/_mapping`, [400, 403, 404]];
    const answers = await Promise.all([
      this.#cluster.send(path, { method: "GET", expected }),
      this.#cluster.send(path, { method: "PUT", body: { properties: {} }, expected }),
    ]);
    return answers.every(({ status }) => status !== 403);
  }

  async #map(record: SinkRecord): Promise<void> {
    const { config } = this.#context;
    const { topic, valueSchema } = record;
    const isIgnored = config["schema.ignore"] || config["topic.schema.ignore"].includes(topic);
    const wanted = valueSchema && !isIgnored ? mappingOf(valueSchema) : undefined;
    await this.#create(indexOf(record), wanted);
    const path = `/${encodeURIComponent(indexOf(record))}/_mapping`;
    for (const [index, { mappings }] of Object.entries(await this.#mappingsAt(path))) {
      if (mappings?._data_stream_timestamp?.enabled)
        throw new Error(
          `Cannot write to ${indexOf(record)}: it must be an index, got a data stream`,
        );
      const { [unmapped]: isUnmapped, ..._meta } = mappings?._meta ?? {};
      if (isUnmapped) await this.#putMapping(index, { ...lackingIn(mappings!, wanted), _meta });
      const fields = valueSchema ? misreadDates(valueSchema, mappings).join(", ") : "";
      if (fields === "") continue;
      this.#context.warn(
        "dates",
        `The index ${index} takes the days, µs or ns of ${fields} for ms: make them texts by TimestampConverter, or map them as numbers`,
      );
    }
    this.#mapped.add(indexOf(record));
  }

  async #putMapping(index: string, body: Mapping): Promise<void> {
    const path = `/${encodeURIComponent(index)}/_mapping`;
    const answer = await this.#cluster.send(path, { method: "PUT", body, expected: [400, 403] });
    if (isOk(answer)) return;
    this.#context.warn(
      "mapping",
      `The index ${index} refuses the schema's mapping, and guesses types from the documents: ${answer.text.slice(0, 300)}`,
    );
  }

  /** By index; none if the user may not ask. */
  async #mappingsAt(path: string): Promise<Record<string, { mappings?: Mapping }>> {
    try {
      return JSON.parse((await this.#cluster.send(path, { method: "GET" })).text) as never;
    } catch (thrown) {
      if (thrown instanceof RetriableError) throw thrown;
      return {};
    }
  }

  async #bulk(actions: readonly Action[]): Promise<void> {
    // For a delete with a version the cluster would make the index itself.
    if (this.#context.config["write.method"] === "insert")
      for (const index of new Set(actions.map(({ record }) => indexOf(record))))
        if (!this.#indices.has(index)) await this.#create(index, blank);
    const body = actions.map(({ lines }) => lines).join("");
    const path = "/_bulk?filter_path=errors,items.*.status,items.*.error.type,items.*.error.reason";
    const answer = await this.#cluster.send(path, { method: "POST", body, expected: [400, 413] });
    if (answer.status === 400) return this.#refuseWhole(actions, answer.text);
    if (answer.status === 413)
      throw new DataError(
        "The cluster takes no request of this size: see to its http.max_content_length",
      );
    const { errors, items } = JSON.parse(answer.text) as {
      errors?: boolean;
      items: Record<string, Item>[];
    };
    if (errors === undefined)
      throw new Error("The answer is not a search cluster's. See to connection.url");
    for (const [at, entry] of items.entries()) {
      const [[action, item]] = Object.entries(entry);
      const isOvertaken = item.status === 409 && action !== "update";
      if (!isOvertaken) this.#check(action, item);
      else if (this.#isMeantToLose(actions[at].record)) continue;
      this.#overtaken.note(actions[at], isOvertaken ? "overtaken" : "other");
    }
  }

  /** The documents of updates are read with the request, so one that is malformed fails all. */
  #refuseWhole(actions: readonly Action[], said: string): void {
    const [type, reason] = ["x_content_parse_exception", said.slice(0, 300)];
    if (this.#context.config["write.method"] !== "upsert" || !said.includes(`"${type}"`))
      throw new Error(`The cluster refuses a bulk request: ${reason}. See to connection.url`);
    if (actions.length > 1) throw new DataError(`The cluster refuses a document: ${reason}`);
    this.#check("update", { status: 400, error: { type, reason } });
  }

  /** A dead letter that is tried again, or a record whose key may have moved to a new partition. */
  #isMeantToLose({ origin, first = origin }: SinkRecord): boolean {
    return first.topic !== origin.topic || this.#versions.isBeforeGrowth(first);
  }

  #check(action: string, item: Item): void {
    const { status, error } = item;
    if (isOk(item) || (status === 404 && action === "delete")) return;
    const told = `${status} ${error?.type}: ${error?.reason.slice(0, 300)}`;
    const isPassingFault =
      isPassing(status) ||
      status === 409 ||
      /^(cluster_block|index_closed)_/.test(error?.type ?? "");
    if (isPassingFault) throw new RetriableError(`The index cannot be written now: ${told}`);
    if (status !== 400 || !/pars|illegal_argument|mapp/.test(error?.type ?? ""))
      throw new Error(
        `The index cannot be written: ${told}. See to the user's rights and the index's name`,
      );
    const behavior = this.#context.config["behavior.on.malformed.documents"];
    if (behavior === "fail") throw new DataError(`The index refuses the document: ${told}`);
    if (behavior === "warn") this.#context.log("warn", `Passed over a document: ${told}`);
  }
}

const indexOf = ({ topic }: SinkRecord): string => topic.toLowerCase().replace(/^[-_]/, "");
