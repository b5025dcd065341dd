// The rows of the read model, written through drizzle-orm.
//
// Promise: each write() is one transaction, so that who queries the file sees one moment.
// Runs in a Worker (read-model-worker.ts), never on the main thread.
// Left to others: the tables (drizzle/state), when to write (read-model.ts).

import { rmSync } from "node:fs";
import { createClient, type Client } from "@libsql/client/sqlite3";
import { eq } from "drizzle-orm";
import type { LibSQLDatabase } from "drizzle-orm/libsql";
import { drizzle } from "drizzle-orm/libsql/sqlite3";
import { configs, nodes, partitions, topics } from "../../drizzle/state/schema.ts";
import { Fault } from "../errors.ts";
import { migrate } from "../journal/schema.ts";
import { openSqlite, sqliteUri } from "../journal/sqlite.ts";
import { portions } from "../portions.ts";
import type { NodeState, TopicState } from "./cluster-state.ts";
import type { ModelUpdate } from "./read-model.ts";
import { isInternalTopic } from "./topic-names.ts";

/** Rows of one INSERT: well below SQLite's bound of 32,766 values. */
const rowsPerInsert = 1_000;

type Transaction = Parameters<Parameters<LibSQLDatabase["transaction"]>[0]>[0];

export class ReadModelStore {
  readonly #client: Client;
  readonly #db: LibSQLDatabase;

  private constructor(client: Client) {
    this.#client = client;
    this.#db = drizzle(client);
  }

  /** Opens the file and brings its schema up to date; one that cannot be, or is damaged, is made anew. */
  static open(path: string): ReadModelStore {
    try {
      prepare(path);
    } catch {
      for (const suffix of ["", "-wal", "-shm", "-journal"]) rmSync(path + suffix, { force: true });
      prepare(path);
    }
    // The client refuses SQLite's parameters, but passes its URL's path on as it is.
    const url = `file:${encodeURIComponent(sqliteUri(path, "rw"))}`;
    return new ReadModelStore(createClient({ url }));
  }

  async write(update: ModelUpdate): Promise<void> {
    await this.#db.transaction(async (tx) => {
      const emptied = update.topicIds === null ? [nodes, topics, partitions, configs] : [nodes];
      for (const table of emptied) await tx.delete(table);
      for (const topicId of update.topicIds ?? []) await deleteTopic(tx, topicId);
      for (const rows of portions(update.nodes.map(nodeRow), rowsPerInsert))
        await tx.insert(nodes).values(rows);
      await insertTopics(tx, update.topics);
    });
  }

  close(): void {
    this.#client.close();
  }
}

function prepare(path: string): void {
  const connection = openSqlite(path, "rw");
  try {
    connection.exec("PRAGMA journal_mode=WAL");
    migrate(connection, "state");
    if (connection.get("SELECT 1 FROM pragma_quick_check WHERE quick_check <> 'ok'"))
      throw new Fault("storage_damaged", `Cannot use ${path}: it is damaged`);
  } finally {
    connection.close();
  }
}

async function deleteTopic(tx: Transaction, topicId: string): Promise<void> {
  await tx.delete(topics).where(eq(topics.topicId, topicId));
  await tx.delete(partitions).where(eq(partitions.topicId, topicId));
  await tx.delete(configs).where(eq(configs.resource, topicId));
}

async function insertTopics(tx: Transaction, states: readonly TopicState[]): Promise<void> {
  for (const rows of portions(states.map(topicRow), rowsPerInsert))
    await tx.insert(topics).values(rows);
  for (const rows of portions(states.flatMap(partitionRows), rowsPerInsert))
    await tx.insert(partitions).values(rows);
  for (const rows of portions(states.flatMap(configRows), rowsPerInsert))
    await tx.insert(configs).values(rows);
}

function nodeRow(node: NodeState): typeof nodes.$inferInsert {
  const { nodeId, version, http, peer, region, registeredAt, removedAt, draining } = node;
  const leaving = draining ? "draining" : "member";
  return {
    nodeId,
    state: removedAt === null ? leaving : "removed",
    version,
    http,
    peerHost: peer?.host ?? null,
    peerPort: peer?.port ?? null,
    region,
    registeredAt,
    removedAt,
  };
}

function topicRow(topic: TopicState): typeof topics.$inferInsert {
  const { topicId, name, createdAt, assignments } = topic;
  return {
    topicId,
    name,
    partitionCount: assignments.length,
    replicationFactor: assignments[0]?.length ?? 0,
    internal: isInternalTopic(name),
    createdAt,
  };
}

function partitionRows(topic: TopicState): (typeof partitions.$inferInsert)[] {
  return topic.assignments.map((replicas, partition) => ({
    topicId: topic.topicId,
    partition,
    preferredLeader: replicas[0]?.nodeId ?? 0,
    replicas: replicas.map((replica) => replica.nodeId),
  }));
}

function configRows(topic: TopicState): (typeof configs.$inferInsert)[] {
  return Object.entries(topic.configs).map(([name, value]) => ({
    resourceType: "topic" as const,
    resource: topic.topicId,
    name,
    value,
  }));
}
