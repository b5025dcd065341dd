// The search sink's settings, by the names of Confluent's Elasticsearch sink.

import { urlFault } from "../../../outbound.ts";
import { bool, int, list, oneOf, password, text, type ConfigOf } from "../../config.ts";
import type { SinkContext } from "../../plugin.ts";
import { authoritySetting, timeoutSetting } from "../../remote.ts";

export const settings = {
  "connection.url": list({
    required: true,
    check: (urls) =>
      urls.length === 0 ? "must name a server" : (urls.map(urlFault).find(Boolean) ?? null),
    doc: "Servers of one cluster, such as https://search.example.com:9200. When one fails, the next is asked.",
  }),
  "connection.username": text({ doc: "For basic authentication." }),
  "connection.password": password({ doc: "For basic authentication." }),
  "connection.api.key": password({ doc: "Elasticsearch's encoded API key, in their place." }),
  "key.ignore": bool({
    default: false,
    doc: "A document's id is topic+partition+offset, as it is for a record without a key.",
  }),
  "topic.key.ignore": list({ importance: "LOW", doc: "Topics for which key.ignore holds." }),
  "schema.ignore": bool({
    default: false,
    doc: "A new index gets no mapping from the records' schema.",
  }),
  "topic.schema.ignore": list({ importance: "LOW", doc: "Topics for which schema.ignore holds." }),
  "write.method": oneOf(["insert", "upsert"], {
    default: "insert",
    doc: "insert: a record is the whole document. upsert: it is merged in, without versions, so at least once.",
  }),
  "behavior.on.null.values": oneOf(["delete", "ignore", "fail"], {
    default: "delete",
    doc: "What a tombstone does.",
  }),
  "behavior.on.malformed.documents": oneOf(["fail", "warn", "ignore"], {
    default: "fail",
    doc: "For a document that the index refuses; fail makes it a dead letter where errors.tolerance allows.",
  }),
  "batch.size": int({
    default: 2_000,
    min: 1,
    max: 100_000,
    doc: "Documents in one request, at most.",
  }),
  "bulk.size.bytes": int({
    default: 5_242_880,
    min: 1,
    max: 2 ** 27,
    importance: "LOW",
    doc: "About the most bytes in one request.",
  }),
  "generations.index": text({
    default: "rivulet-connect",
    importance: "LOW",
    doc: "Where the sink keeps a small document for each topic.",
  }),
  "ssl.ca.location": authoritySetting,
  "read.timeout.ms": timeoutSetting(60_000),
};

export type SearchContext = SinkContext<ConfigOf<typeof settings>>;
