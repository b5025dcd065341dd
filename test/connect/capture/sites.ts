// The databases of the comparison with Debezium: what is in them at first, what is done to them, and the differences
// that are known, each with its reason.

import {
  Binary,
  BSONRegExp,
  Code,
  Decimal128,
  Double,
  Long,
  MaxKey,
  MinKey,
  ObjectId,
  Timestamp,
  UUID,
  type Document,
} from "mongodb";
import type { RawConfig } from "../../../src/connect/config.ts";
import { mongodb } from "../../../src/connect/connectors/mongodb/mongodb.ts";
import { mysql } from "../../../src/connect/connectors/mysql/mysql.ts";
import { postgres } from "../../../src/connect/connectors/postgres/postgres.ts";
import type { Source } from "../../../src/connect/plugin.ts";
import type { Stream } from "../../world/random.ts";
import type { MongodbServer } from "../servers/mongodb.ts";
import type { MysqlServer } from "../servers/mysql.ts";
import type { PostgresServer } from "../servers/postgres.ts";
import { mysqlKinds, postgresKinds, randomTransaction, RandomTable } from "./random-tables.ts";

export interface Site {
  readonly source: Source;
  readonly config: RawConfig;
  /** What Debezium must have of its own. */
  readonly theirs: RawConfig;
  /** What Debezium logs when it follows the changes. */
  readonly streaming: RegExp;
  /** Ends with a row or document in `the_end`. */
  change(transactions: number): Promise<void>;
}

export const postgresConfig = (
  { host, port }: { readonly host: string; readonly port: number },
  database: string,
): RawConfig => ({
  "connector.class": "io.debezium.connector.postgresql.PostgresConnector",
  "database.hostname": host,
  "database.port": String(port),
  "database.user": "postgres",
  "database.dbname": database,
  "plugin.name": "pgoutput",
  "slot.name": database,
  "topic.prefix": "shop",
});

export const mysqlConfig = ({ host, port }: MysqlServer, database: string): RawConfig => ({
  "connector.class": "io.debezium.connector.mysql.MySqlConnector",
  "database.hostname": host,
  "database.port": String(port),
  "database.user": "root",
  "database.server.id": "77",
  "database.include.list": database,
  "topic.prefix": "shop",
});

export const mongodbConfig = (server: MongodbServer, database: string): RawConfig => ({
  "connector.class": "io.debezium.connector.mongodb.MongoDbConnector",
  "mongodb.connection.string": server.url(),
  "database.include.list": database,
  "topic.prefix": "shop",
});

export async function postgresSite(
  server: PostgresServer,
  database: string,
  random: Stream,
): Promise<Site> {
  await server.query(`CREATE DATABASE ${database}`);
  const run = (...statements: string[]) => server.query(statements.join(";\n"), database);
  const tables = ["kinds", "kinds_full"].map(
    (name) => new RandomTable(name, postgresKinds, random),
  );
  const large = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 300) i)";
  await run(
    "CREATE EXTENSION hstore; CREATE EXTENSION citext; CREATE EXTENSION ltree",
    "CREATE TYPE mood AS ENUM ('sad', 'very glad'); CREATE DOMAIN price AS numeric(8,3)",
    ...tables.flatMap((table) => [
      table.create(),
      ...Array.from({ length: 15 }, () => table.insert()),
    ]),
    "ALTER TABLE kinds_full REPLICA IDENTITY FULL",
    "CREATE TABLE large (b text, a int, n int, t text, y bytea, ts text[], PRIMARY KEY (a, b))",
    `INSERT INTO large VALUES ('x', 1, 0, ${large}, ${large}::bytea, ARRAY[${large}])`,
    "CREATE TABLE no_key (n int); ALTER TABLE no_key REPLICA IDENTITY FULL; INSERT INTO no_key VALUES (1)",
    "CREATE TABLE the_end (id int PRIMARY KEY); CREATE PUBLICATION dbz_publication FOR ALL TABLES",
  );
  return {
    source: postgres,
    config: postgresConfig(server, database),
    theirs: { "slot.name": `${database}_theirs` },
    streaming: /Processing messages/,
    async change(transactions) {
      for (let left = transactions; left > 0; left -= 1)
        await run(randomTransaction(tables, random));
      await run(
        "UPDATE large SET n = 1; UPDATE no_key SET n = 2; DELETE FROM no_key; TRUNCATE no_key",
      );
      await run("ALTER TABLE large REPLICA IDENTITY FULL; UPDATE large SET n = 2");
      await run("ALTER TABLE no_key ADD m text; INSERT INTO no_key VALUES (3, 'new')");
      await run("SELECT pg_logical_emit_message(true, 'note', 'hello')");
      await run("INSERT INTO the_end VALUES (1)");
    },
  };
}

export async function mysqlSite(
  server: MysqlServer,
  database: string,
  random: Stream,
): Promise<Site> {
  await server.query(`CREATE DATABASE ${database}`);
  const run = (...statements: string[]) => server.query(statements.join(";\n"), database);
  const table = new RandomTable("kinds", mysqlKinds, random);
  await run(
    table.create(),
    ...Array.from({ length: 25 }, () => table.insert()),
    "CREATE TABLE no_key (n int); INSERT INTO no_key VALUES (1)",
    "CREATE TABLE pairs (b varchar(9), a int, PRIMARY KEY (a, b)); INSERT INTO pairs VALUES ('x', 1)",
    "CREATE TABLE the_end (id int PRIMARY KEY)",
  );
  const [{ version }] = await server.query<{ version: string }>("SELECT version() AS version");
  const mariadb = version.includes("MariaDB")
    ? { "connector.class": "io.debezium.connector.mariadb.MariaDbConnector" }
    : undefined;
  return {
    source: mysql,
    config: { ...mysqlConfig(server, database), ...mariadb },
    theirs: { "database.server.id": "78", "database.connectionTimeZone": "UTC" },
    streaming: /Connected to binlog/,
    async change(transactions) {
      for (let left = transactions; left > 0; left -= 1)
        await run(randomTransaction([table], random));
      await run(
        "UPDATE no_key SET n = 2; DELETE FROM no_key; TRUNCATE TABLE no_key; UPDATE pairs SET b = 'y'",
      );
      await run("ALTER TABLE no_key ADD m text FIRST; INSERT INTO no_key VALUES ('new', 3)");
      await run("ALTER TABLE no_key DROP n; INSERT INTO no_key VALUES ('alone')");
      await run("INSERT INTO the_end VALUES (1)");
    },
  };
}

const values: readonly unknown[] = [
  null,
  true,
  7,
  -2.5,
  new Double(3),
  1e21,
  1.5e-7,
  Number.NaN,
  Long.fromString("9007199254740993"),
  "",
  'it\'s "ü" 😀\n\\ \u0007 e\u0301',
  new Date(1_767_348_672_120),
  new Date(0),
  new Date(-5),
  new ObjectId("0123456789abcdef01234567"),
  Decimal128.fromString("12.50"),
  new Binary(Uint8Array.of(0, 255)),
  new UUID("6f1e2a3b-0000-4000-8000-000000000001"),
  new BSONRegExp("a.b", "i"),
  new Code("f()"),
  new Timestamp({ t: 5, i: 6 }),
  new MinKey(),
  new MaxKey(),
  [],
  {},
  [1, "a", { b: [2] }],
  { z: 1, y: { x: 2 } },
];

export async function mongodbSite(
  server: MongodbServer,
  database: string,
  random: Stream,
): Promise<Site> {
  const ids: unknown[] = [];
  const makers = [
    (n: number) => n,
    (n: number) => `k${n}`,
    () => new ObjectId(),
    (n: number) => ({ a: n, b: "x" }),
    (n: number) => Long.fromNumber(n),
    () => new UUID(),
  ];
  const fields = (): Document =>
    Object.fromEntries(
      random.some(["a", "b", "c", "d"], 3).map((name) => [name, random.pick(values)]),
    );
  const one = (): Document => ({ _id: random.pick(ids) });
  const fresh = (): Document => ({
    _id: ids[ids.push(random.pick(makers)(ids.length)) - 1],
    list: [1, 2, 3],
    ...fields(),
  });
  {
    await using client = await server.connect();
    const things = await client
      .db(database)
      .createCollection("things", { changeStreamPreAndPostImages: { enabled: true } });
    await things.insertMany([
      ...values.map((value, at) => ({ _id: -1 - at, value })),
      ...Array.from({ length: 9 }, fresh),
    ] as Document[]);
  }
  return {
    source: mongodb,
    // A lookup would find the document as each of the two comes to it.
    config: { ...mongodbConfig(server, database), "capture.mode.full.update.type": "post_image" },
    theirs: {},
    streaming: /Reading change stream/,
    async change(transactions) {
      await using client = await server.connect();
      await using session = client.startSession();
      const things = client.db(database).collection("things");
      const changes: (() => Promise<unknown>)[] = [
        () => things.insertOne(fresh(), { session }),
        () => things.updateOne(one(), { $set: fields() }, { session }),
        () => things.updateOne(one(), { $unset: { a: 1 }, $set: { "deep.er": 1 } }, { session }),
        () => things.replaceOne(one(), fields(), { session }),
        () => things.deleteOne(one(), { session }),
      ];
      for (let left = transactions; left > 0; left -= 1) {
        await random.pick(changes)();
        await session.withTransaction(() => random.pick(changes)().then(random.pick(changes)));
      }
      await client.db(database).collection("the_end").insertOne({});
    },
  };
}
