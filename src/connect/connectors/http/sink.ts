// Records as HTTP requests, with the settings of Confluent's HTTP sink.
//
// Promise: at least once, one request at a time, in each partition's order. A request says which records it holds in its
// Idempotency-Key, by which a receiver can take each once.

import { Buffer } from "node:buffer";
import { bytesOf } from "../../../bytes/unicode.ts";
import { bool, int, oneOf, text, verbatim, type ConfigOf } from "../../config.ts";
import { anyJson } from "../../converters/json-writer.ts";
import { readableJson } from "../../converters/readable.ts";
import { DataError, type SinkRecord } from "../../data.ts";
import { defineSink, type SinkContext, type SinkWriter } from "../../plugin.ts";
import { isOk, toldBy, unsupported } from "../../remote.ts";
import { Endpoint, endpointErrors, endpointSettings, filled, templateFault } from "./endpoint.ts";

const settings = {
  "http.api.url": text({
    required: true,
    check: (url) => templateFault(url, ["${topic}", "${key}"]),
    doc: "Where to; ${topic} and ${key} are filled in.",
  }),
  "request.method": oneOf(["POST", "PUT", "PATCH"], { default: "POST", doc: "Of each request." }),
  "request.body.format": oneOf(["string", "json"], {
    default: "string",
    doc: "string: a text or bytes as they are, anything else as JSON. json: all as JSON.",
  }),
  "batch.max.size": int({
    default: 1,
    min: 1,
    max: 10_000,
    doc: "Records in one request, at most.",
  }),
  "batch.json.as.array": bool({ default: true, doc: "For json: one record is an array too." }),
  "batch.prefix": verbatim({
    default: "",
    importance: "LOW",
    doc: "For string: before the records.",
  }),
  "batch.separator": verbatim({
    default: ",",
    importance: "LOW",
    doc: "For string: between them.",
  }),
  "batch.suffix": verbatim({ default: "", importance: "LOW", doc: "For string: behind them." }),
  "behavior.on.null.values": oneOf(["ignore", "delete", "log", "fail"], {
    default: "ignore",
    doc: "What a tombstone does; delete sends DELETE.",
  }),
  ...endpointSettings,
};
type Settings = ConfigOf<typeof settings>;

export const httpSink = defineSink({
  name: "http-sink",
  aliases: ["io.confluent.connect.http.HttpSinkConnector"],
  doc: "Sends records to a URL.",
  config: settings,
  validate: (config, raw) => ({
    ...endpointErrors(config),
    ...unsupported(raw, {
      "regex.patterns": /^$/,
      "http.proxy.host": /^$/,
      "https.ssl.keystore.location": /^$/,
    }),
  }),
  open: (context) => new HttpWriter(context),
});

/** Records of one partition that follow each other and go to one URL; or one tombstone. */
interface Call {
  readonly url: string;
  readonly records: SinkRecord[];
}

/** The service says that these are wrong, not that it or the settings are. */
const refusals = new Set([400, 409, 413, 422]);
/** Of a URL or a head that is too long, which is the settings' fault unless the record has added more than so much. */
const [lengthRefusals, longKeyChars] = [new Set([414, 431]), 1_000];

class HttpWriter implements SinkWriter {
  /** Else a task that slept would send the rest of its page over its successor's newer records. */
  readonly recordsMax: number;
  readonly #context: SinkContext<Settings>;
  readonly #endpoint: Endpoint;
  /** So that a batch that comes again, after a failure in its middle, does not send its beginning twice. */
  readonly #sent = new WeakSet<SinkRecord>();

  constructor(context: SinkContext<Settings>) {
    this.recordsMax = context.config["batch.max.size"];
    this.#context = context;
    this.#endpoint = new Endpoint(context);
  }

  async write(records: readonly SinkRecord[]): Promise<void> {
    for (const call of this.#callsOf(records.filter((record) => !this.#sent.has(record)))) {
      await this.#send(call);
      for (const record of call.records) this.#sent.add(record);
    }
  }

  async close(): Promise<void> {
    this.#endpoint.close();
  }

  #callsOf(records: readonly SinkRecord[]): Call[] {
    const { config } = this.#context;
    const calls: Call[] = [];
    for (const record of records) {
      const url = urlOf(record, config["http.api.url"]);
      const last = calls.at(-1);
      const joins =
        last?.url === url &&
        last.records.length < config["batch.max.size"] &&
        goTogether(last.records[0], record);
      if (joins) last.records.push(record);
      else calls.push({ url, records: [record] });
    }
    return calls;
  }

  async #send({ url, records }: Call): Promise<void> {
    const { config, name, rewinds, partitions } = this.#context;
    const [{ origin, value }] = records;
    const onNull = value === null ? config["behavior.on.null.values"] : null;
    if (onNull === "fail")
      throw new DataError("The record is a tombstone, and behavior.on.null.values is fail");
    if (onNull === "log")
      this.#context.log(
        "info",
        `Passed over a tombstone at ${origin.topic}-${origin.partition}@${origin.offset}`,
      );
    if (onNull === "log" || onNull === "ignore") return;
    const { topicId } = partitions.find(({ topic }) => topic === origin.topic)!;
    const place = `${topicId}/${origin.partition}/${origin.offset}-${records.at(-1)!.origin.offset}`;
    const { body, type } =
      onNull === "delete" ? { body: undefined, type: null } : bodyOf(records, config);
    const answer = await this.#endpoint.send(new URL(url), {
      method: onNull === "delete" ? "DELETE" : config["request.method"],
      headers: {
        "idempotency-key": `${encodeURIComponent(name)}/${rewinds}/${place}`,
        ...(type && { "content-type": type }),
      },
      body,
      // Else a record that was taken would be sent again and again, for a body that nobody reads.
      statusSuffices: (status) => isOk({ status }),
    });
    if (isOk(answer) || (onNull === "delete" && [404, 410].includes(answer.status))) return;
    const isLong = url.length - config["http.api.url"].length > longKeyChars;
    if (refusals.has(answer.status) || (isLong && lengthRefusals.has(answer.status)))
      throw new DataError(toldBy(new URL(url), answer));
    throw new Error(
      `${toldBy(new URL(url), answer)}. See to http.api.url, request.method and auth.type`,
    );
  }
}

const goTogether = (one: SinkRecord, other: SinkRecord): boolean =>
  one.value !== null &&
  other.value !== null &&
  one.origin.topic === other.origin.topic &&
  one.origin.partition === other.origin.partition;

function urlOf({ topic, key = null }: SinkRecord, template: string): string {
  const text =
    !template.includes("${key}") || key === null
      ? ""
      : typeof key === "string"
        ? key
        : anyJson(key);
  // No escape keeps ".." from climbing the path, and an empty key would name the whole collection.
  for (const [name, step] of Object.entries({ key: text, topic }))
    if (template.includes(`\${${name}}`) && /^\.{0,2}$/.test(step))
      throw new DataError(
        `The record's ${name} is missing, empty or dots: it cannot stand in the URL`,
      );
  return filled(template, {
    topic: encodeURIComponent(topic.toWellFormed()),
    key: encodeURIComponent(text.toWellFormed()),
  });
}

function bodyOf(
  records: readonly SinkRecord[],
  config: Settings,
): { body: string | Uint8Array; type: string } {
  const json = "application/json";
  if (config["request.body.format"] === "json") {
    const items = records.map(readableJson);
    const isBare = items.length === 1 && !config["batch.json.as.array"];
    return { body: isBare ? items[0] : `[${items.join()}]`, type: json };
  }
  const [{ value }] = records;
  const [prefix, suffix] = [config["batch.prefix"], config["batch.suffix"]];
  const isAlone = records.length === 1 && prefix + suffix === "";
  if (isAlone && value instanceof Uint8Array)
    return { body: value, type: "application/octet-stream" };
  const parts = records.flatMap((record, at) => [
    at === 0 ? prefix : config["batch.separator"],
    typeof record.value === "string" || record.value instanceof Uint8Array
      ? record.value
      : readableJson(record),
  ]);
  const isJson = typeof value !== "string" && (config["batch.max.size"] === 1 || prefix !== "");
  return {
    body: Buffer.concat([...parts, suffix].map(bytesOf)),
    type: isJson ? json : "text/plain; charset=utf-8",
  };
}
