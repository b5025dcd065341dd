// The settings of the MongoDB source: those of Debezium's MongoDbConnector that it honours.

import { bool, int, list, oneOf, password, text, type ConfigOf } from "../../config.ts";
import type { SourceContext } from "../../plugin.ts";
import { captureSettings, nameFilter, patterns } from "../capture/settings.ts";

/** Options that would make the node read its own files, or log in as the machine that it runs on. */
function connectionFault(url: string): string | null {
  if (!/^mongodb(\+srv)?:\/\//.test(url)) return "must begin with mongodb:// or mongodb+srv://";
  // The driver drops tabs and line ends, and would find options that are not seen here.
  if (/\p{Cc}/u.test(url.trimEnd())) return "must hold no control character";
  const hosts = /\/\/(?:[^@]*@)?([^/?]*)/.exec(url)![1];
  if (/%|\.sock(,|$)/i.test(hosts)) return "must name hosts, not a socket";
  for (const [name, value] of new URLSearchParams(url.slice(url.indexOf("?") + 1).trimEnd())) {
    if (/file$|path$/i.test(name))
      return "must name no file: use mongodb.ssl.ca and mongodb.ssl.cert";
    if (
      /^authMechanism$/i.test(name) &&
      !/^(SCRAM-SHA-(1|256)|MONGODB-X509|PLAIN|DEFAULT)$/i.test(value)
    )
      return "must log in by SCRAM, PLAIN or MONGODB-X509";
  }
  return null;
}

export const mongodbSettings = {
  "mongodb.connection.string": password({
    required: true,
    doc: "A replica set or a sharded cluster: mongodb://host:27017/?replicaSet=rs0.",
    check: connectionFault,
  }),
  "mongodb.user": text({ doc: "A user who may read the collections and their change stream." }),
  "mongodb.password": password({ doc: "The user's password." }),
  "mongodb.authsource": text({ default: "admin", doc: "The database that knows mongodb.user." }),
  "mongodb.ssl.enabled": bool({ default: false, doc: "Connect by TLS." }),
  "mongodb.ssl.invalid.hostname.allowed": bool({
    default: false,
    doc: "The server's certificate may be for another name.",
  }),
  "mongodb.ssl.ca": text({ doc: "A PEM file of the authorities to trust." }),
  "mongodb.ssl.cert": text({ doc: "A PEM file of the client's certificate and key." }),
  "mongodb.connect.timeout.ms": int({
    default: 10_000,
    min: 1,
    max: 600_000,
    doc: "How long connecting may take.",
  }),
  "mongodb.server.selection.timeout.ms": int({
    default: 30_000,
    min: 1,
    max: 600_000,
    doc: "How long to wait for a primary.",
  }),
  "mongodb.socket.timeout.ms": int({
    default: 600_000,
    min: 0,
    max: 2 ** 31 - 1,
    doc: "How long the server may say nothing; 0: for ever.",
  }),
  ...captureSettings,
  "database.include.list": patterns("Only the collections of these databases."),
  "database.exclude.list": patterns("The collections of all databases but these."),
  "collection.include.list": patterns(
    "Only these collections, each with its database: shop.orders.",
  ),
  "collection.exclude.list": patterns("All collections but these."),
  "field.exclude.list": list({
    doc: "Fields to leave out: shop.orders.customer.card. The database or the collection may be *.",
    check: (names) =>
      names.every((name) => name.split(".").length >= 3)
        ? null
        : "must be DATABASE.COLLECTION.FIELD",
  }),
  "capture.mode": oneOf(
    [
      "change_streams_update_full",
      "change_streams",
      "change_streams_update_full_with_pre_image",
      "change_streams_with_pre_image",
    ],
    {
      default: "change_streams_update_full",
      doc: "Whether an update has the whole document after it, and before it.",
    },
  ),
  "capture.mode.full.update.type": oneOf(["lookup", "post_image"], {
    default: "lookup",
    doc: "The whole document as it is when the update is read, or as the update left it (changeStreamPreAndPostImages).",
  }),
  "capture.scope": oneOf(["deployment", "database"], {
    default: "deployment",
    doc: "What the change stream is opened on.",
  }),
  "capture.target": text({ doc: "The database, for capture.scope=database." }),
};

export type MongodbConfig = ConfigOf<typeof mongodbSettings>;
export type MongodbContext = SourceContext<MongodbConfig>;

export interface Namespace {
  readonly db: string;
  readonly coll: string;
}

/** Whether a database may have captured collections. */
export function databaseFilter(config: MongodbConfig): (name: string) => boolean {
  const isListed = nameFilter(config["database.include.list"], config["database.exclude.list"]);
  return (name) => !["admin", "config", "local"].includes(name) && isListed(name);
}

/** Whether a collection is captured. */
export function collectionFilter(config: MongodbConfig): (namespace: Namespace) => boolean {
  const hasDatabase = databaseFilter(config);
  const hasCollection = nameFilter(
    config["collection.include.list"],
    config["collection.exclude.list"],
  );
  return ({ db, coll }) =>
    hasDatabase(db) && !coll.startsWith("system.") && hasCollection(`${db}.${coll}`);
}
