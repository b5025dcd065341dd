// The PostgreSQL source against a real server: what all SQL databases must do, then slots, failovers and TLS.

import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { $ } from "bun";
import { Catalog } from "../../../src/connect/connectors/postgres/catalog.ts";
import { Connection } from "../../../src/connect/connectors/postgres/connection.ts";
import { postgres } from "../../../src/connect/connectors/postgres/postgres.ts";
import { systemWorld } from "../../../src/world.ts";
import { until } from "../../world/real-time.ts";
import { isFound } from "../servers/packages.ts";
import { postgresPrograms, PostgresServer, startPostgres } from "../servers/postgres.ts";
import { newPlace, unprivileged } from "../servers/server-process.ts";
import { Reading } from "./reading.ts";
import { postgresConfig } from "./sites.ts";
import { failureOf, items, story, tableSuite, trialOf, type Subject } from "./table-suite.ts";

const programs = await postgresPrograms();
if (!isFound("PostgreSQL", programs)) process.exit(0);

const subjectOf = (server: PostgresServer): Subject => ({
  source: postgres,
  server,
  config: (database) => postgresConfig(server, database),
  numbers: (count) => `generate_series(1, ${count}) n`,
  collatedText: 'text COLLATE "en-x-icu"',
});

// Each trial leaves its slot.
const server = await startPostgres(programs, { max_replication_slots: "80" });
const subject = subjectOf(server);
afterAll(() => server.stop());

describe("PostgreSQL", () => tableSuite(subject));

const slotOf = async (name: string) =>
  (await server.query(`SELECT * FROM pg_replication_slots WHERE slot_name = '${name}'`)).at(0);

describe("a slot", () => {
  test("is not made by a preview, nor is a publication", async () => {
    await using trial = await trialOf(subject, items);
    await trial.reading.run({ preview: true });
    expect([await slotOf(trial.database), await trial.run("SELECT * FROM pg_publication")]).toEqual(
      [undefined, []],
    );
  });

  test.each([
    ["is gone", "is gone"],
    ["was made anew", "beyond this connector's"],
  ])("that %s stops the task, until the tables may be read anew", async (fate, words) => {
    await using trial = await trialOf(subject, items);
    const { reading, database } = trial;
    await (await reading.start()).stop();
    await until(
      () => trial.run(`SELECT pg_drop_replication_slot('${database}')`).then(Boolean),
      "the slot to be free",
    );
    await trial.run("INSERT INTO items VALUES (2, 0)");
    if (fate === "was made anew")
      await trial.run(`SELECT pg_create_logical_replication_slot('${database}', 'pgoutput')`);
    expect(await failureOf(reading.run())).toMatch(
      new RegExp(`${words}.*snapshot.mode=when_needed`),
    );
    expect(story(reading)).toEqual(["r1"]);
    reading.raw = { ...reading.raw, "snapshot.mode": "when_needed" };
    await (await reading.start()).until(() => story(reading).length === 3);
    expect(reading.warnings.get("gap")).toContain("read anew");
  });

  test("that the server has given up is told with its limit, and replaced when the offsets are deleted", async () => {
    await using full = await startPostgres(programs, {
      max_slot_wal_keep_size: "0",
      wal_keep_size: "0",
    });
    await using trial = await trialOf(subjectOf(full), items);
    const { reading } = trial;
    await (await reading.start()).stop();
    for (const id of [2, 3])
      await trial.run(`INSERT INTO items VALUES (${id}, 0); SELECT pg_switch_wal(); CHECKPOINT`);
    expect(await failureOf(reading.run())).toContain("max_slot_wal_keep_size");
    reading.offset = null;
    await reading.start();
    expect(story(reading)).toEqual(["r1", "r1", "r2", "r3"]);
  });

  test("is taken from the connector's former task, and from nobody else", async () => {
    await using trial = await trialOf(subject, items);
    const former = await trial.reading.start();
    await former.until(async () => (await slotOf(trial.database))?.active === true);
    const stranger = new Reading(postgres, { ...former.raw, name: "stranger" });
    expect(await failureOf(stranger.run())).toMatch(/in use by "rivulet test".*own slot\.name/);
    await using next = new Reading(postgres, former.raw);
    next.offset = former.offset;
    await next.start();
    expect(await failureOf(former.until(() => false))).toContain("terminating connection");
    await trial.run("INSERT INTO items VALUES (2, 0)");
    await next.until(() => story(next).length > 0);
    expect(story(next)).toEqual(["c2"]);
  });

  test("moves on while only another database is written, but never beyond what is committed", async () => {
    await using trial = await trialOf(subject, items, { "status.update.interval.ms": "100" });
    const held = Promise.withResolvers<void>();
    let isHolding = false;
    const take = async (records: readonly { readonly key?: unknown }[]): Promise<void> => {
      isHolding = records.some(({ key }) => (key as { id: number }).id === 2);
      if (isHolding) await held.promise;
    };
    const reading = await trial.reading.start({ take });
    const isBeyond = async (lsn: unknown) =>
      (
        await server.query(
          `SELECT FROM pg_replication_slots WHERE slot_name = '${trial.database}' AND confirmed_flush_lsn >= '${String(lsn)}'`,
        )
      ).length > 0;
    const [elsewhere] = await server.query(
      "CREATE TABLE elsewhere AS SELECT 1; SELECT pg_current_wal_insert_lsn() AS lsn",
    );
    await reading.until(() => isBeyond(elsewhere.lsn));
    const [inside] = await trial.run(
      "INSERT INTO items VALUES (2, 0); SELECT pg_current_wal_insert_lsn() + 1 AS lsn",
    );
    await reading.until(() => isHolding);
    const [{ now }] = await server.query<{ now: string }>("SELECT now()::text");
    await reading.until(
      async () =>
        (
          await server.query(
            `SELECT FROM pg_stat_replication WHERE reply_time > '${now}'::timestamptz + '200 ms'`,
          )
        ).length > 0,
    );
    expect(await isBeyond(inside.lsn)).toBe(false);
    held.resolve();
    await reading.until(() => isBeyond(inside.lsn));
  });
});

test.each([
  ["has all that was sent is followed", true],
  ["lacks what was sent stops the task", false],
])("a promoted copy that %s", async (_, isWhole) => {
  await using primary = await startPostgres(programs);
  await using trial = await trialOf(subjectOf(primary), items);
  const reading = await trial.reading.start();
  const sendSecond = async (): Promise<void> => {
    await trial.run("INSERT INTO items VALUES (2, 0)");
    await reading.until(() => story(reading).length === 2);
    await reading.stop();
  };
  if (isWhole) await sendSecond();
  // A copy of the whole folder has the slot too, as a standby with synchronised slots has.
  const place = await newPlace("postgres");
  primary.pause();
  await $`cp -a ${primary.folder}/data ${place.folder} && rm ${place.folder}/data/postmaster.pid && touch ${place.folder}/data/standby.signal`;
  primary.resume();
  if (!isWhole) await sendSecond();
  await using standby = await new PostgresServer(programs, place).start();
  await standby.query("SELECT pg_promote()");
  await standby.query(
    "INSERT INTO items SELECT n, 0 FROM generate_series(3, 99) n",
    trial.database,
  );
  reading.raw = postgresConfig(standby, trial.database);
  if (!isWhole)
    return expect(await failureOf(reading.run())).toMatch(
      /on timeline 2.*has lost changes that were sent/,
    );
  await (await reading.start()).until(() => story(reading).length >= 99);
  expect([story(reading).slice(0, 3), reading.offset?.timeline]).toEqual([["r1", "c2", "c3"], 2]);
});

const [{ server_version_num: version }] = await server.query("SHOW server_version_num");

test.if(Number(version) >= 160_000)(
  "a standby that is promoted while it is read is no gap",
  async () => {
    await using primary = await startPostgres(programs);
    await using trial = await trialOf(subjectOf(primary), items);
    const { reading, database } = trial;
    await reading.run({ snapshotOnly: true });
    const place = await newPlace("postgres");
    await primary.kill();
    await $`cp -a ${primary.folder}/data ${place.folder} && touch ${place.folder}/data/standby.signal`;
    await using standby = await new PostgresServer(programs, place).start();
    reading.raw = postgresConfig(standby, database);
    await reading.start();
    await reading.until(
      async () => (await standby.query("SELECT FROM pg_replication_slots WHERE active")).length > 0,
    );
    await standby.query("SELECT pg_promote()");
    await standby.query("INSERT INTO items VALUES (2, 0)", database);
    expect(await failureOf(reading.until(() => story(reading).length > 1))).toContain("timeline 2");
    await reading.run({ batches: 1 });
    expect(story(reading)).toEqual(["r1", "c2"]);
  },
);

test("a filtered publication holds the captured tables alone, partitions under their root's name", async () => {
  await using trial = await trialOf(
    subject,
    `CREATE TABLE items (id int PRIMARY KEY) PARTITION BY HASH (id); CREATE TABLE other (n int);
     CREATE TABLE items_0 PARTITION OF items FOR VALUES WITH (MODULUS 1, REMAINDER 0); INSERT INTO items VALUES (1)`,
    {
      "publication.autocreate.mode": "filtered",
      "table.include.list": "public.items",
      "publish.via.partition.root": "true",
    },
  );
  const reading = await trial.reading.start();
  await trial.run(
    "INSERT INTO other VALUES (1); UPDATE other SET n = 2; INSERT INTO items VALUES (2)",
  );
  await reading.until(() => reading.records.length === 2);
  expect(reading.records.map(({ topic }) => topic)).toEqual([
    "shop.public.items",
    "shop.public.items",
  ]);
});

const only = (table: string) => ({
  "publication.autocreate.mode": "filtered",
  "table.include.list": `public.${table}`,
});

test("a filtered publication keeps the tables of another connector", async () => {
  const setup = `${items}; CREATE TABLE other (id int PRIMARY KEY)`;
  await using trial = await trialOf(subject, setup, only("items"));
  const first = await trial.reading.start();
  const slot = { "slot.name": `${trial.database}_second` };
  await using second = new Reading(postgres, { ...first.raw, ...only("other"), ...slot });
  await second.start();
  await trial.run("INSERT INTO items VALUES (2, 0)");
  await first.stop();
  await first.start();
  await trial.run("INSERT INTO other VALUES (7); INSERT INTO items VALUES (3, 0)");
  await first.until(() => story(first).includes("c3"));
  expect(story(first)).toEqual(["r1", "c2", "c3"]);
  await second.until(() => story(second).length > 0);
  expect([story(second), [...first.warnings], [...second.warnings]]).toEqual([["c7"], [], []]);
});

test("a filtered publication that gains a table late tells of it, and keeps its row filters", async () => {
  const setup = `${items}; CREATE PUBLICATION dbz_publication FOR TABLE items ${Number(version) >= 150_000 ? "WHERE (id <> 2)" : ""}`;
  await using trial = await trialOf(subject, setup, { "publication.autocreate.mode": "filtered" });
  const { reading, run } = trial;
  await reading.start();
  await run("CREATE TABLE late (id int PRIMARY KEY); INSERT INTO late VALUES (7)");
  const published = "SELECT * FROM pg_publication_tables WHERE tablename = 'items'";
  const before = await run(published);
  await reading.stop();
  await reading.start();
  await reading.until(async () => (await run("SELECT FROM pg_publication_tables")).length === 2);
  await run("INSERT INTO late VALUES (8)");
  await reading.until(() => story(reading).includes("c8"));
  expect(reading.warnings.get("published late")).toContain("public.late");
  expect(await run(published)).toEqual(before);
});

test("a table that is made while the task runs, and is not published, is told of", async () => {
  await using trial = await trialOf(subject, items, { "publication.autocreate.mode": "filtered" });
  const { reading, run } = trial;
  await reading.start();
  await run("CREATE TABLE late (id int PRIMARY KEY); INSERT INTO items VALUES (2, 0)");
  await reading.until(() => story(reading).includes("c2"));
  using _aMinuteLater = spyOn(systemWorld, "monotonic").mockImplementation(
    () => performance.now() + 60_000,
  );
  await run("INSERT INTO items VALUES (3, 0)");
  await reading.until(() => reading.warnings.has("unpublished"));
  expect(reading.warnings.get("unpublished")).toContain("public.late");
});

// PostgreSQL 18 waits for the lock to list a publication; 15 does not.
test("a lock on one published table does not hold up the changes of the others", async () => {
  const setup = `${items}; CREATE TABLE other (id int PRIMARY KEY)`;
  await using trial = await trialOf(subject, setup, { "publication.autocreate.mode": "filtered" });
  const { reading, run, database } = trial;
  await reading.start();
  await run("INSERT INTO items VALUES (2, 0)");
  await reading.until(() => story(reading).includes("c2"));
  const migration = await server.connect(database);
  await using _ended = { [Symbol.asyncDispose]: () => migration.end() };
  await migration.query("BEGIN; LOCK TABLE other");
  using _aMinuteLater = spyOn(systemWorld, "monotonic").mockImplementation(
    () => performance.now() + 60_000,
  );
  for (const id of [3, 4]) {
    await run(`INSERT INTO items VALUES (${id}, 0)`);
    await reading.until(() => story(reading).includes(`c${id}`));
  }
});

test.each([
  ["public.parts", "false", "public.parts"],
  ["public.parts_0", "true", "public.parts_0"],
  ["public.parts.*", "false", undefined],
  ["public.parts.*", "true", undefined],
])(
  "a list with %s, via the root: %s, is warned of if it misses the changes",
  async (listed, viaRoot, named) => {
    await using trial = await trialOf(
      subject,
      `${items}; CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY HASH (id);
     CREATE TABLE parts_0 PARTITION OF parts FOR VALUES WITH (MODULUS 1, REMAINDER 0)`,
      { "table.include.list": `public.items,${listed}`, "publish.via.partition.root": viaRoot },
    );
    const { warnings } = await trial.reading.start();
    expect(warnings.get("partitions")?.match(/public\.\w+/)?.[0]).toBe(named);
  },
);

test("a key that the log does not tell is not made up", async () => {
  await using trial = await trialOf(
    subject,
    `CREATE TABLE items (id int PRIMARY KEY, code int NOT NULL UNIQUE); INSERT INTO items VALUES (1, 1);
     ALTER TABLE items REPLICA IDENTITY USING INDEX items_code_key`,
  );
  const reading = await trial.reading.start();
  await trial.run("UPDATE items SET code = 2; DELETE FROM items; INSERT INTO items VALUES (3, 3)");
  await reading.until(() => story(reading).includes("c3"));
  expect(reading.records.map(({ key }) => key)).toEqual([{ id: 1 }, { id: 1 }, null, { id: 3 }]);
  expect(reading.warnings.get("key of public.items")).toContain("REPLICA IDENTITY FULL");
});

test("a part of a key is no key, and a deferrable one is warned of", async () => {
  await using trial = await trialOf(
    subject,
    `CREATE TABLE items (id int, n int, g int GENERATED ALWAYS AS (n + 1) STORED, PRIMARY KEY (id, g));
     INSERT INTO items VALUES (1, 1); CREATE TABLE late (id int PRIMARY KEY DEFERRABLE)`,
  );
  const reading = await trial.reading.start();
  await trial.run("INSERT INTO items VALUES (1, 2)");
  await reading.until(() => story(reading).includes("c1"));
  expect(reading.records.map(({ key }) => key)).toEqual([null, null]);
  expect(reading.warnings.get("unidentified")).toContain("public.late");
  expect(reading.warnings.get("deferrable")).toContain("lose rows of: public.late.");
  expect(reading.warnings.get("generated key of public.items")).toContain("message.key.columns");
});

test("a column list with a part of the key is refused, but a connector that has begun goes on", async () => {
  await using trial = await trialOf(
    subject,
    "CREATE TABLE items (id int, n int, PRIMARY KEY (id, n)); CREATE PUBLICATION dbz_publication FOR TABLE items (id)",
  );
  const { reading } = trial;
  const { raw } = reading;
  expect(await failureOf(reading.run({ snapshotOnly: true }))).toContain("public.items.n");
  reading.raw = { ...raw, "message.key.columns": ".*:id" };
  await reading.run({ snapshotOnly: true });
  reading.raw = raw;
  await trial.run("INSERT INTO items VALUES (1, 1)");
  await reading.run({ batches: 1 });
  expect(reading.warnings.get("column lists")).toContain("public.items.n");
});

test("a key does without a part that is generated from its rest", async () => {
  await using trial = await trialOf(
    subject,
    `CREATE TABLE items (n int, id int, g int GENERATED ALWAYS AS (id % 4) STORED, PRIMARY KEY (g, id));
     INSERT INTO items VALUES (0, 1)`,
  );
  const reading = await trial.reading.start();
  await trial.run("INSERT INTO items VALUES (0, 2)");
  await reading.until(() => story(reading).includes("c2"));
  expect(reading.records.map(({ key }) => key)).toEqual([{ id: 1 }, { id: 2 }]);
});

test("a role with the documented rights is enough, and one with fewer is told the cure", async () => {
  await using trial = await trialOf(subject, `${items}; CREATE ROLE reader LOGIN REPLICATION`, {
    "database.user": "reader",
  });
  const { reading, run } = trial;
  expect(await failureOf(reading.run())).toContain("made by an administrator");
  await run("GRANT SELECT ON items TO reader; CREATE PUBLICATION dbz_publication FOR TABLE items");
  await reading.start();
  await run("INSERT INTO items VALUES (2, 0)");
  await reading.until(() => story(reading).length === 2);
});

test("the status tells of a list that names no table, and of others that the publication hurts", async () => {
  await using trial = await trialOf(subject, "CREATE TABLE bystander (n int)", {
    "table.include.list": "items",
  });
  const { warnings } = await trial.reading.start();
  expect(warnings.get("tables")).toContain("public.orders");
  expect(warnings.get("unidentified")).toContain("public.bystander");
});

test("the status names what a user would not expect", async () => {
  await using trial = await trialOf(
    subject,
    "CREATE TABLE odd (shape circle, n numeric(5), grid int[]); INSERT INTO odd VALUES ('<(0,0),1>', 'NaN', '{{1},{2}}')",
  );
  const reading = await trial.reading.start();
  expect(reading.events()[0].after).toEqual({ n: null, grid: null });
  const said = [...reading.warnings.values()].join("\n");
  for (const words of [
    "shape (circle)",
    "decimal.handling.mode",
    "one dimension",
    "REPLICA IDENTITY FULL",
  ])
    expect(said).toContain(words);
});

test.each([
  ["numeric(5)", "NaN", "decimal.handling.mode", "string", "NAN"],
  ["int[]", "{{1},{2}}", "event.converting.failure.handling.mode", "warn", null],
])("by fail, the unfit %s %s stops the task, which goes on there by %s", async (...given) => {
  const [type, text, setting, mode, v] = given;
  await using trial = await trialOf(subject, `CREATE TABLE items (id int PRIMARY KEY, v ${type})`, {
    "event.converting.failure.handling.mode": "fail",
  });
  const reading = await trial.reading.start();
  await trial.run(`INSERT INTO items VALUES (1, NULL), (2, '${text}'), (3, NULL)`);
  const ended = () => reading.until(() => story(reading).includes("c3"));
  expect(await failureOf(ended())).toContain(setting);
  reading.raw = { ...reading.raw, [setting]: mode };
  await reading.start().then(ended);
  expect(reading.events().map(({ after }) => after?.v)).toEqual([null, v, null]);
});

const attempt = (at: PostgresServer, config: Record<string, string>) =>
  failureOf(new Reading(postgres, { ...postgresConfig(at, "postgres"), ...config }).run());

test("TLS is used, and verified where that is asked; a server without logical decoding is told the cure", async () => {
  const { folder } = await newPlace("certificate");
  const [cert, key] = [join(folder, "cert.pem"), join(folder, "key.pem")];
  const request =
    "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost -addext subjectAltName=DNS:localhost";
  await $`${[...unprivileged, "openssl", ...request.split(" "), "-out", cert, "-keyout", key]}`.quiet();
  await using secure = await startPostgres(programs, {
    ssl: "on",
    ssl_cert_file: cert,
    ssl_key_file: key,
    wal_level: "replica",
  });
  const trusting = { "database.sslrootcert": cert, "database.sslmode": "verify-full" };
  const connected = "wal_level must be logical, got replica. Run ALTER SYSTEM";
  expect(await attempt(secure, { "database.sslmode": "require" })).toContain(connected);
  const preview = (mode: string) =>
    new Reading(postgres, { ...postgresConfig(secure, "postgres"), "snapshot.mode": mode }).run({
      preview: true,
    });
  expect(await failureOf(preview("initial"))).toContain(connected);
  await preview("initial_only");
  expect(await attempt(secure, { ...trusting, "database.hostname": "localhost" })).toContain(
    connected,
  );
  expect(await attempt(secure, { ...trusting, "database.sslmode": "verify-ca" })).toContain(
    connected,
  );
  expect(await attempt(secure, trusting)).toStartWith("Cannot connect");
  expect(await attempt(secure, { "database.sslmode": "verify-ca" })).toStartWith("Cannot connect");
  expect(await attempt(server, { "database.sslmode": "require" })).toStartWith("Cannot connect");
  await $`rm -r ${folder}`;
});

test("a default of another type is left out unless it fits", async () => {
  const defaults = Object.entries({
    "int DEFAULT 1.5": undefined,
    "smallint DEFAULT -2.5": undefined,
    "bigint DEFAULT 7.0": 7,
    "smallint DEFAULT 99999": undefined,
    "bigint DEFAULT 1e30": undefined,
    "int DEFAULT 'NaN'::real": undefined,
    "timestamp(3) DEFAULT timestamptz '2020-01-01Z'": undefined,
    "time DEFAULT timetz '10:00+02'": undefined,
    "timestamptz DEFAULT date '2020-01-01'": undefined,
    "timestamptz DEFAULT timestamp '2020-01-01 10:00:05'": undefined,
    "timestamptz(0) DEFAULT '2020-01-01Z'": "2020-01-01T00:00:00Z",
  });
  await using trial = await trialOf(subject, items);
  const columns = defaults.map(([column], at) => `c${at} ${column}`);
  await trial.run(`DROP TABLE items; CREATE TABLE items (${columns.join()})`);
  await trial.run(`INSERT INTO items VALUES (${columns.map(() => "NULL").join()})`);
  await trial.reading.run({ batches: 1 });
  const { fields } = trial.reading.records[0].valueSchema!.fields![1].schema;
  expect(fields!.map(({ schema }, at) => [defaults[at][0], schema.default])).toEqual(defaults);
});

const parted = `CREATE TABLE items (id int PRIMARY KEY, version int) PARTITION BY RANGE (id);
  CREATE TABLE part PARTITION OF items DEFAULT; INSERT INTO items VALUES (1, 0)`;
const rewrite = "ALTER TABLE items ALTER version TYPE bigint";

/** The tables are listed once before the view, and once in it. */
function onceInView(act: () => Promise<unknown>): void {
  const tables = spyOn(Catalog.prototype, "tables")
    .mockResolvedValueOnce([])
    .mockImplementationOnce(async function (this: Catalog) {
      tables.mockRestore();
      await act();
      return await this.tables();
    });
}

test.each([
  ["TRUNCATE items; INSERT INTO items VALUES (2, 0)", "c2"],
  ["VACUUM FULL items", "r1"],
])("%s between the view and its lock fails no snapshot", async (sql, told) => {
  await using trial = await trialOf(subject, items);
  onceInView(() => trial.run(sql));
  await trial.reading.run({ batches: 1 });
  expect(story(trial.reading)).toEqual([told]);
});

test("a snapshot without a stream waits for a table that is being loaded anew", async () => {
  await using trial = await trialOf(subject, items, { "snapshot.mode": "initial_only" });
  const loader = await server.connect(trial.database);
  await loader.query("BEGIN; TRUNCATE items; INSERT INTO items VALUES (2, 0)");
  const failure = failureOf(trial.reading.run());
  const waits = () => trial.run("SELECT FROM pg_locks WHERE NOT granted");
  await until(async () => (await waits()).length > 0, "the lock");
  await loader.query("COMMIT");
  await loader.end();
  expect([await failure, story(trial.reading)]).toEqual(["no failure", ["r2"]]);
});

test("a role that may not read pg_settings gets changes", async () => {
  const setup = `${items}; CREATE ROLE narrow LOGIN REPLICATION; GRANT SELECT ON items TO narrow;
    CREATE PUBLICATION dbz_publication FOR TABLE items; REVOKE ALL ON pg_settings FROM PUBLIC`;
  await using trial = await trialOf(subject, setup, { "database.user": "narrow" });
  const reading = await trial.reading.start();
  await trial.run("DELETE FROM items");
  await reading.until(() => story(reading).includes("d1"));
});

test.each([
  ["is rewritten", items, rewrite],
  ["has a partition rewritten", parted, rewrite],
  ["is rewritten to the same type", items, "ALTER TABLE items ALTER version TYPE int USING 7"],
  ["gets a serial column", items, "ALTER TABLE items ADD n serial"],
])(
  "a table that %s between the view and its lock is not taken for empty",
  async (_, setup, sql) => {
    await using trial = await trialOf(subject, setup, {
      "publish.via.partition.root": "true",
      "table.include.list": "public.items",
    });
    const { reading } = trial;
    onceInView(() => trial.run(sql));
    await reading.run({ snapshotOnly: true }).catch(() => reading.run({ snapshotOnly: true }));
    expect(story(reading)).toEqual(["r1"]);
  },
);

test("a server may be silent for as long as its wal_sender_timeout", async () => {
  await using trial = await trialOf(subject, items, { "snapshot.mode": "no_data" });
  await trial.run(`ALTER DATABASE ${trial.database} SET wal_sender_timeout = '7min'`);
  using inbox = spyOn(Connection.prototype, "inbox");
  await (await trial.reading.start()).until(() => inbox.mock.calls.length > 0);
  expect(inbox.mock.calls).toEqual([[420_000]]);
});

test("a table is described only when others see the transaction that made it", async () => {
  // A commit is in the log a moment before it is seen. One that waits for a standby draws that out.
  const settings = { synchronous_standby_names: "away", synchronous_commit: "local" };
  await using waiting = await startPostgres(programs, settings);
  await using trial = await trialOf(subjectOf(waiting), items);
  const reading = await trial.reading.start();
  const release =
    "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
  await trial.run("DELETE FROM items");
  await reading.until(() => story(reading).includes("d1"));
  using query = spyOn(Connection.prototype, "query");
  const made = trial.run(`SET synchronous_commit = on; CREATE TABLE fresh (id int PRIMARY KEY);
    ALTER TABLE fresh REPLICA IDENTITY FULL; INSERT INTO fresh VALUES (2)`);
  await until(() => query.mock.calls.length > 1, "the first look to be answered");
  await until(async () => (await trial.run(release)).length > 0, "the commit to wait");
  await made;
  await reading.until(() => story(reading).includes("c2"));
  expect(reading.records.at(-1)!.key).toEqual({ id: 2 });
});
