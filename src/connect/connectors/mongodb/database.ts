// MongoDB as a database whose changes are captured. The offset is a change stream's resume token, which holds on every
// member of a replica set, and inside a transaction too.
//
// MongoDB keeps a view for five minutes only, so a snapshot reads the collections as they are, and the stream begins
// before it: a change that is made during a snapshot may show in it and then come as an event. None is missed.

import { Buffer } from "node:buffer";
import { readFile } from "node:fs/promises";
import type {
  ChangeStream,
  ClientSession,
  Document,
  MongoClient,
  MongoClientOptions,
} from "mongodb";
import { driver, type Position, type SourceBatch } from "../../plugin.ts";
import { Batch } from "../capture/batch.ts";
import {
  GapError,
  RewindError,
  type CatchUp,
  type Database,
  type View,
} from "../capture/capture.ts";
import type { SnapshotTable } from "../capture/snapshot.ts";
import { CollectionEvents } from "./collection-events.ts";
import { documentOf, fieldsOf, stringOf, type Element } from "./document-text.ts";
import {
  collectionFilter,
  databaseFilter,
  type MongodbConfig,
  type MongodbContext,
  type Namespace,
} from "./settings.ts";

type Driver = typeof import("mongodb");

/** A change as the pipeline wraps it: the driver leaves documents as bytes only inside of an array. */
interface Wrapped {
  readonly _id: { readonly _data: string };
  readonly whole: readonly [Uint8Array];
}

/** How often the offset moves while only other collections change, so that it does not fall out of the oplog. */
const idleOffsetMs = 10_000;

/** ChangeStreamFatalError, ChangeStreamHistoryLost */
const gapCodes = new Set([280, 286]);

const cures: Readonly<Record<number, string>> = {
  13: "The user needs the role readAnyDatabase, or read on one database with capture.scope=database",
  18: "See to mongodb.user, mongodb.password and mongodb.authsource",
  47: "Run db.runCommand({ collMod: NAME, changeStreamPreAndPostImages: { enabled: true } }), or choose another capture.mode",
  10_334:
    "A change with its documents must be under 16 MiB: capture.mode=change_streams leaves them out of updates",
  40_573: "Start mongod with --replSet and run rs.initiate(): a replica set of one will do",
};

export class MongodbDatabase implements Database {
  readonly #context: MongodbContext;
  #session: { readonly mongodb: Driver; readonly client: MongoClient } | null = null;
  #position: Position = {};

  constructor(context: MongodbContext) {
    this.#context = context;
  }

  async check(): Promise<void> {
    await this.join(null);
    this.#position = {};
  }

  async join(from: Position | null): Promise<Position> {
    // The first answer tells the present token, or that the offset is lost.
    const stream = await this.#watch(from, 1);
    await next(stream);
    this.#position = { resumeToken: from?.resumeToken ?? tokenOf(stream) };
    await stream.close();
    if (from !== null) await this.#checkTime(from.resumeToken as string);
    return this.#position;
  }

  /** A stream from a token of the future passes over all changes until then, without an error. */
  async #checkTime(token: string): Promise<void> {
    // MongoDB's own tokens begin with a timestamp: its type, then its seconds.
    const seconds = /^82([\da-f]{8})/i.exec(token)?.[1];
    if (seconds === undefined) return;
    const hello = await this.#session!.client.db("admin").command({ hello: 1 });
    // The next change gets the later of the two.
    const serverMs = Math.max(+hello.localTime, (hello.$clusterTime?.clusterTime.t ?? 0) * 1_000);
    const offsetMs = Number.parseInt(seconds, 16) * 1_000;
    if (offsetMs > serverMs)
      throw new RewindError(
        `The offset is ${Math.ceil((offsetMs - serverMs) / 1_000)} s later than the server's time, so changes until then would be skipped: this is another replica set, or a restored one`,
      );
  }

  async view(): Promise<View> {
    const { config } = this.#context;
    const { client } = await this.#connect();
    const tables: SnapshotTable[] = [];
    const series: string[] = [];
    const hasStream = "resumeToken" in this.#position;
    const session = client.startSession({ causalConsistency: hasStream });
    try {
      // A stream begins behind the primary's last write, which a majority may lack yet. This session's reads wait for it.
      await client.db("admin").command({ ping: 1 }, { session });
      if (session.clusterTime) session.advanceOperationTime(session.clusterTime.clusterTime);
      const listed =
        config["capture.scope"] === "database"
          ? [{ name: config["capture.target"]! }]
          : (await client.db().admin().listDatabases({ nameOnly: true })).databases;
      for (const db of listed.map(({ name }) => name).filter(databaseFilter(config))) {
        const captured = async (type: string): Promise<Namespace[]> =>
          (await client.db(db).listCollections({ type }).toArray())
            .map(({ name }) => ({ db, coll: name }))
            .filter(collectionFilter(config));
        tables.push(...(await captured("collection")).map((one) => this.#scan(one, session)));
        series.push(...(await captured("timeseries")).map(({ coll }) => `${db}.${coll}`));
      }
    } catch (cause) {
      throw explained("list MongoDB's collections", cause);
    }
    const warning = `MongoDB tells no changes of time series, so these make no events: ${series.slice(0, 10).join(", ")}`;
    this.#context.warn("series", series.length === 0 ? null : warning);
    return { position: this.#position, tables, close: () => void session.endSession() };
  }

  async *stream(from: Position, catchUp: CatchUp | null): AsyncGenerator<SourceBatch> {
    if (catchUp !== null) return;
    const { config, world } = this.#context;
    const stream = await this.#watch(from, 1_000);
    const collections = new Map<string, CollectionEvents | null>();
    const batch = new Batch(config);
    let [sentToken, sentMs] = [from.resumeToken, world.monotonic()];
    for (;;) {
      const wrapped = await next(stream);
      if (wrapped !== null) {
        const change = fieldsOf(documentOf(wrapped.whole[0]));
        this.#collectionOf(change.get("ns"), collections)?.change(batch, change);
        // The database was dropped, which ends its stream; the next one begins behind that.
        if (!change.has("ns")) {
          const offset = { resumeToken: wrapped._id._data };
          yield { records: batch.take(), offset };
          await stream.close();
          yield* this.stream(offset, null);
          return;
        }
      }
      if (stream.bufferedCount() > 0 && !batch.isFull) continue;
      const resumeToken = tokenOf(stream);
      const isDue = resumeToken !== sentToken && world.monotonic() - sentMs >= idleOffsetMs;
      if (batch.isEmpty && !isDue) yield { records: [] };
      else {
        [sentToken, sentMs] = [resumeToken, world.monotonic()];
        yield { records: batch.take(), offset: { resumeToken } };
      }
    }
  }

  close(): void {
    this.#session?.client.close().catch(() => {});
  }

  /** null: it is not captured. */
  #collectionOf(
    ns: Element | undefined,
    known: Map<string, CollectionEvents | null>,
  ): CollectionEvents | null {
    if (ns === undefined) return null;
    const id = ns.bytes.toString("latin1");
    if (!known.has(id)) {
      const names = fieldsOf(ns);
      const namespace = { db: stringOf(names.get("db")!), coll: stringOf(names.get("coll")!) };
      if (!collectionFilter(this.#context.config)(namespace)) return null;
      known.set(id, this.#eventsOf(namespace));
    }
    return known.get(id)!;
  }

  #eventsOf(namespace: Namespace): CollectionEvents {
    const { Decimal128 } = this.#session!.mongodb;
    return new CollectionEvents(this.#context, namespace, (bytes) =>
      new Decimal128(bytes).toString(),
    );
  }

  #scan(namespace: Namespace, session: ClientSession): SnapshotTable<Element> {
    const { client, mongodb } = this.#session!;
    const events = this.#eventsOf(namespace);
    const collection = client.db(namespace.db).collection(namespace.coll);
    const id = `${namespace.db}.${namespace.coll}`;
    async function* rows(behind: string | null): AsyncGenerator<Element[]> {
      // min() goes by the index, across types; a filter with $gt would find the ids of one type alone.
      const min = behind === null ? null : boundOf(behind, mongodb);
      const options = { hint: { _id: 1 }, raw: true, batchSize: 2_000, session };
      const cursors = [collection.find({}, { ...(min && { min }), ...options })];
      // A scan from min() ends just before MaxKey, which is an id like any other; but not in a clustered collection.
      if (min !== null) cursors.push(collection.find({ _id: { $type: "maxKey" } }, options));
      let last = behind;
      try {
        for (const cursor of cursors)
          while (await cursor.hasNext()) {
            const documents = (cursor.readBufferedDocuments() as unknown as Uint8Array[]).map(
              documentOf,
            );
            yield behind === null
              ? documents
              : documents.filter((document) => keyOf(document) !== last);
            last = keyOf(documents.at(-1)!);
          }
      } catch (cause) {
        throw explained(`read ${id}`, cause);
      }
    }
    return { id, rows, keyOf, add: (batch, document, mark) => events.read(batch, document, mark) };
  }

  async #watch(from: Position | null, waitMs: number): Promise<ChangeStream<Document, Wrapped>> {
    const { config } = this.#context;
    const { client } = await this.#connect();
    if (from !== null && typeof from.resumeToken !== "string")
      throw new Error("Cannot read the offset: it needs a resumeToken");
    const mode = config["capture.mode"];
    const fullDocument =
      config["capture.mode.full.update.type"] === "lookup" ? "updateLookup" : "required";
    const watched =
      config["capture.scope"] === "database" ? client.db(config["capture.target"]!) : client;
    return watched.watch<Document, Wrapped>(pipelineOf(config), {
      ...(from === null ? {} : { startAfter: { _data: from.resumeToken } }),
      ...(mode.includes("update_full") ? { fullDocument } : {}),
      ...(mode.endsWith("pre_image") ? { fullDocumentBeforeChange: "whenAvailable" } : {}),
      maxAwaitTimeMS: waitMs,
      fieldsAsRaw: { whole: true },
    });
  }

  async #connect(): Promise<{ readonly client: MongoClient }> {
    const mongodb = await driver("mongodb", () => import("mongodb"));
    const options = await optionsOf(this.#context);
    this.#context.signal.throwIfAborted();
    if (this.#session !== null) return this.#session;
    const context = this.#context;
    const client = new mongodb.MongoClient(context.config["mongodb.connection.string"], options);
    // The driver waits 30 s for a primary without a word, and the task looks well meanwhile.
    client.on("topologyDescriptionChanged", ({ newDescription }) => {
      const servers = [...newDescription.servers.values()];
      const error =
        servers.every((one) => !one.isWritable) && servers.find((one) => one.error)?.error;
      context.warn("primary", error ? `Cannot reach MongoDB's primary: ${error.message}` : null);
    });
    this.#session = { mongodb, client };
    return this.#session;
  }
}

const tokenOf = (stream: ChangeStream<Document, Wrapped>): string =>
  (stream.resumeToken as Wrapped["_id"])._data;

function next(stream: ChangeStream<Document, Wrapped>): Promise<Wrapped | null> {
  return stream.tryNext().catch((cause: { code: number }) => {
    if (!gapCodes.has(cause.code)) throw explained("follow MongoDB's changes", cause);
    throw new GapError(
      "The oplog no longer holds the changes behind the offset: it is too small for so long a pause, or this is another replica set",
      { cause },
    );
  });
}

/** The document `{ _id }` in base64. */
function keyOf(document: Element): string {
  return asId(fieldsOf(document).get("_id")!).toString("base64");
}

/** null: the driver cannot write this id, such as a date beyond JavaScript's, and a scan from another might miss documents. */
function boundOf(key: string, mongodb: Driver): Document | null {
  const bytes = Buffer.from(key, "base64");
  const bound = valueOf(documentOf(bytes), mongodb) as Document;
  return bytes.equals(mongodb.BSON.serialize(bound)) ? bound : null;
}

/** For the driver to write back. Its own reading puts names of digits first and splits a $ref: another place in the index. */
function valueOf(element: Element, mongodb: Driver): unknown {
  const options = { promoteValues: false, bsonRegExp: true, validation: { utf8: false } };
  if (element.type !== 0x03 && element.type !== 0x04)
    return mongodb.BSON.deserialize(asId(element), options)._id;
  const fields = [...fieldsOf(element)].map(
    ([name, one]) => [name, valueOf(one, mongodb)] as const,
  );
  return element.type === 0x03 ? new Map(fields) : fields.map(([, value]) => value);
}

function asId({ type, bytes }: Element): Buffer {
  const key = Buffer.concat([
    Buffer.of(0, 0, 0, 0, type),
    Buffer.from("_id\0"),
    bytes,
    Buffer.of(0),
  ]);
  key.writeInt32LE(key.length);
  return key;
}

/** The server leaves out what is not captured, so that it neither looks those documents up nor sends them. */
function pipelineOf(config: MongodbConfig): Document[] {
  const names = { database: "$ns.db", collection: { $concat: ["$ns.db", ".", "$ns.coll"] } };
  const conditions = (["database", "collection"] as const).flatMap((kind) =>
    (["include", "exclude"] as const).flatMap((list) => {
      const patterns = config[`${kind}.${list}.list`];
      const matches = {
        $regexMatch: { input: names[kind], regex: `^(?:${patterns.join("|")})$`, options: "i" },
      };
      return patterns.length === 0 ? [] : { $eq: [matches, list === "include"] };
    }),
  );
  const wanted = {
    operationType: { $in: ["insert", "update", "replace", "delete"] },
    $expr: { $and: conditions },
  };
  return [
    { $match: { $or: [wanted, { operationType: "invalidate" }] } },
    { $project: { whole: ["$$ROOT"] } },
  ];
}

async function optionsOf(context: MongodbContext): Promise<MongoClientOptions> {
  const { config } = context;
  const read = (path: string): Promise<string> => readFile(context.file(path), "utf8");
  const [username, ca, cert] = [
    config["mongodb.user"],
    config["mongodb.ssl.ca"],
    config["mongodb.ssl.cert"],
  ];
  return {
    ...(username === null
      ? {}
      : {
          auth: { username, password: config["mongodb.password"] ?? "" },
          authSource: config["mongodb.authsource"],
        }),
    ...(config["mongodb.ssl.enabled"] ? { tls: true } : {}),
    ...(config["mongodb.ssl.invalid.hostname.allowed"] ? { tlsAllowInvalidHostnames: true } : {}),
    ...(ca === null ? {} : { ca: await read(ca) }),
    ...(cert === null ? {} : { cert: await read(cert), key: await read(cert) }),
    appName: `rivulet ${context.name}`.slice(0, 60),
    connectTimeoutMS: config["mongodb.connect.timeout.ms"],
    // The driver tells why it reaches no server only then, and a preview ends after 10 s.
    serverSelectionTimeoutMS: Math.min(
      config["mongodb.server.selection.timeout.ms"],
      context.preview ? 7_000 : Infinity,
    ),
    socketTimeoutMS: config["mongodb.socket.timeout.ms"],
    // A snapshot must not be older than the stream's start, nor hold what a failover takes back.
    readPreference: "primary",
    readConcernLevel: "majority",
  };
}

function explained(action: string, cause: unknown): Error {
  const { message, code = 0 } = cause as { message: string; code?: number };
  return new Error(
    [`Cannot ${action}: ${message.replace(/\.$/, "")}`, cures[code]].filter(Boolean).join(". "),
    { cause },
  );
}
