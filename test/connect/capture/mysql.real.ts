// The MySQL source against real servers: MySQL with and without GTIDs, and MariaDB.

import { afterAll, describe, expect, spyOn, test } from "bun:test";
import { Inbox } from "../../../src/connect/connectors/capture/inbox.ts";
import { mysql } from "../../../src/connect/connectors/mysql/mysql.ts";
import { sqlSource } from "../../../src/connect/connectors/sql/source.ts";
import {
  mariadbPrograms,
  mysqlPrograms,
  startMariadb,
  startMysql,
  type MysqlServer,
} from "../servers/mysql.ts";
import { isFound } from "../servers/packages.ts";
import { Reading } from "./reading.ts";
import { mysqlConfig } from "./sites.ts";
import { failureOf, items, story, tableSuite, trialOf, type Subject } from "./table-suite.ts";

// Each commit is written at once, so that a kill loses none.
const options = [
  "--binlog-row-metadata=FULL",
  "--innodb-flush-log-at-trx-commit=1",
  "--sync-binlog=1",
];
const kinds = [
  ["MySQL", mysqlPrograms, (at: string) => startMysql(at, options)],
  [
    "MySQL without GTIDs",
    mysqlPrograms,
    (at: string) => startMysql(at, [...options, "--gtid-mode=OFF"]),
  ],
  ["MariaDB", mariadbPrograms, (at: string) => startMariadb(at, options)],
] as const;

for (const [name, find, start] of kinds) {
  const programs = await find();
  if (!isFound(name, programs)) continue;
  const server = await start(programs);
  describe(name, () => {
    afterAll(() => server.stop());
    tableSuite(subjectOf(server));
    unfitTests(subjectOf(server));
    logSuite(subjectOf(server), name);
    charsetTest(subjectOf(server));
    signTests(subjectOf(server));
    limitTest(server);
    oddEventTests(subjectOf(server), name);
    keyTests(subjectOf(server));
    if (name !== "MySQL without GTIDs") gtidTest(subjectOf(server));
    if (name === "MariaDB") oldTimeTests(subjectOf(server));
    if (name === "MariaDB") versioningTests(subjectOf(server));
    else partialJsonTest(subjectOf(server));
    if (name === "MySQL") vectorTest(subjectOf(server));
  });
}

function subjectOf(server: MysqlServer): Subject {
  return {
    source: mysql,
    server,
    config: (database) => mysqlConfig(server, database),
    numbers: (count) =>
      `(WITH RECURSIVE s(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < ${count}) SELECT n FROM s) s`,
    collatedText: "varchar(9) COLLATE utf8mb4_general_ci",
  };
}

function oddEventTests(subject: Subject, name: string): void {
  /** A reading that has passed these statements. */
  async function past(...statements: string[]): Promise<Reading> {
    const config = { "table.exclude.list": ".*other", "skipped.operations": "none" };
    await using trial = await trialOf(
      subject,
      `${items}; CREATE TABLE other (t text) ENGINE MyISAM`,
      config,
    );
    const { reading, run } = trial;
    await reading.run({ snapshotOnly: true });
    for (const sql of [...statements, "INSERT INTO items VALUES (9, 0)"]) await failureOf(run(sql));
    await (await reading.start()).until(() => story(reading).includes("c9"));
    return reading;
  }
  const bulk = `INSERT INTO other SELECT repeat('x', 9000) FROM ${subject.numbers(50)}`;

  test("a truncate is known behind comments and in any quotes", async () => {
    const reading = await past(
      "-- it's old\nTRUNCATE items",
      "# old\nTRUNCATE/**/TABLE`items`",
      'SET sql_mode = ANSI_QUOTES; TRUNCATE "items"',
    );
    const truncates = reading.events().filter(({ op }) => op === "t");
    expect(truncates.map(({ source }) => source.table)).toEqual(["items", "items", "items"]);
  });

  test.each([
    ["NONE", "CRC32"],
    ["CRC32", "NONE"],
  ])("files with the checksum %s are read from a server that has %s now", async (then, now) => {
    const steps = [then, now].flatMap((kind, at) => [
      `SET GLOBAL binlog_checksum = ${kind}`,
      `INSERT INTO items VALUES (${at + 2}, 0)`,
    ]);
    await using trial = await trialOf(subject, items);
    await trial.reading.run({ snapshotOnly: true });
    try {
      await trial.run(steps.join(";"));
      await trial.reading.start();
      await trial.reading.until(() => story(trial.reading).length >= 3);
    } finally {
      await trial.run("SET GLOBAL binlog_checksum = CRC32");
    }
    expect(story(trial.reading)).toEqual(["r1", "c2", "c3"]);
  });

  test("the rows of other tables are signs of life", async () => {
    using hear = spyOn(Inbox.prototype, "hear");
    await past(bulk);
    expect(hear.mock.calls.length).toBeGreaterThan(50);
  });

  test("changes that the server could not log are warned of, and leave no hole in the GTIDs", async () => {
    const limit = "SET GLOBAL max_binlog_stmt_cache_size =";
    const reading = await past(`${limit} 32768`, bulk, `${limit} DEFAULT`);
    expect(reading.warnings.get("incident")).toContain("could not log");
    expect(String(reading.offset!.gtids)).not.toMatch(/:.*:/);
  });

  test.if(name === "MariaDB")("a rollback in the log is warned of", async () => {
    const reading =
      await past(`BEGIN; DELETE FROM items; SAVEPOINT a; INSERT INTO items VALUES (2, 0);
      INSERT INTO other VALUES (''); ROLLBACK TO a; COMMIT`);
    expect(reading.warnings.get("rollback")).toContain("items may tell");
  });

  test.if(name !== "MariaDB")("a session's compressed transaction is a gap", async () => {
    const sql = "SET binlog_transaction_compression = ON; DELETE FROM items";
    expect(await failureOf(past(sql))).toContain("To read the tables anew");
  });
}

function partialJsonTest(subject: Subject): void {
  test("partial JSON is a gap in a captured table alone", async () => {
    const setup = `CREATE TABLE items (id int, j json); INSERT INTO items VALUES (1, json_array(1, repeat('x', 99)));
      CREATE TABLE other LIKE items; INSERT INTO other SELECT * FROM items`;
    await using trial = await trialOf(subject, setup, { "table.exclude.list": ".*other" });
    await trial.reading.run({ snapshotOnly: true });
    await trial.run(`SET binlog_row_value_options = PARTIAL_JSON; UPDATE other SET j = json_set(j, '$[0]', 2);
      INSERT INTO items VALUES (2, NULL); UPDATE items SET j = json_set(j, '$[0]', 2)`);
    expect(await failureOf(trial.reading.run())).toContain("To read the tables anew");
    expect(story(trial.reading)).toEqual(["r1", "c2"]);
  });
}

function vectorTest(subject: Subject): void {
  test("a vector is left out of the log's rows as of a snapshot's", async () => {
    const values = "string_to_vector('[1,2]'), 'é', x'ff', 'é'";
    const setup = `CREATE TABLE items (id int PRIMARY KEY, v vector(2), t varchar(5) CHARSET latin1, b blob, u text);
      INSERT INTO items VALUES (1, ${values})`;
    await using trial = await trialOf(subject, setup);
    const { reading, run } = trial;
    await reading.start();
    await run(`INSERT INTO items VALUES (2, ${values})`);
    await reading.until(() => story(reading).length === 2);
    const [read, logged] = reading.events().map(({ after }) => after);
    expect(Object.keys(read!)).toEqual(["id", "t", "b", "u"]);
    expect(logged).toEqual({ ...read, id: 2 });
  });
}

function keyTests(subject: Subject): void {
  test.each(["PRIMARY KEY (h)", "UNIQUE (id, h)"])(
    "a grant that hides %s is refused",
    async (key) => {
      await using trial = await trialOf(
        subject,
        `CREATE TABLE items (id int NOT NULL, h int NOT NULL, ${key})`,
      );
      const { reading, run, database } = trial;
      const user = `${database}@localhost`;
      await run(`CREATE USER ${user}; GRANT SELECT (id) ON items TO ${user};
      GRANT RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO ${user}`);
      reading.raw = { ...reading.raw, "database.user": database };
      expect(await failureOf(reading.run({ snapshotOnly: true }))).toContain("Grant SELECT");
      reading.raw = { ...reading.raw, "message.key.columns": ".*:id" };
      await reading.start();
    },
  );

  test.each([
    "UNIQUE (t(3))",
    "KEY Primary_t (t)",
    "UNIQUE z (t, id), UNIQUE a (id)",
    "UNIQUE z (t, id), UNIQUE a (id, t)",
    `d decimal(6,2) ZEROFILL DEFAULT 1.5 PRIMARY KEY, e decimal(65,30) DEFAULT -${"9".repeat(35)}.${"9".repeat(30)}`,
  ])("a row has the same key and values in snapshot and log: %s", async (rest) => {
    await using trial = await trialOf(
      subject,
      `CREATE TABLE items (id int NOT NULL, t varchar(9) NOT NULL, ${rest}); INSERT INTO items (id, t) VALUES (1, 'text')`,
    );
    const reading = await trial.reading.start();
    await trial.run("DELETE FROM items");
    await reading.until(() => story(reading).length === 2);
    const [read, deleted] = reading
      .events()
      .map(({ before, after }, at) => JSON.stringify([reading.records[at].key, after ?? before]));
    expect(read).toBe(deleted);
  });
}

const withoutOverlaps = `id int, n int, a date DEFAULT '2020-01-01', b date DEFAULT '2021-01-01', PERIOD FOR p (a, b),
  PRIMARY KEY (id, p WITHOUT OVERLAPS)`;

const hex = (text: string): string => Buffer.from(text).toString("hex");

const versioned = (columns: string): string =>
  `CREATE TABLE items (${columns}) WITH SYSTEM VERSIONING; INSERT INTO items (id, n) VALUES (1, 0), (2, 0)`;

function oldTimeTests(subject: Subject): void {
  /** The row of a table with times in the format before 10.1, read from the log after `change`. */
  async function readAfter(change: string): Promise<unknown> {
    await using trial = await trialOf(
      subject,
      `SET GLOBAL mysql56_temporal_format = OFF;
       CREATE TABLE items (id int PRIMARY KEY, a int, b int, t datetime(3), e enum('é', 'y') CHARSET latin1);
       SET GLOBAL mysql56_temporal_format = ON`,
    );
    const { reading, run } = trial;
    await (await reading.start()).stop();
    await run(`INSERT INTO items VALUES (1, 2, 3, '1970-01-01 00:00:04.005', 'é'); ${change}`);
    await (await reading.start()).until(() => story(reading).length === 1);
    return reading.events()[0].after;
  }

  test.each([
    "MODIFY b int AFTER id",
    "ADD c int FIRST",
    "DROP a",
    "MODIFY e enum('y', 'é')",
    "RENAME COLUMN t TO u",
  ])("a change of a table with old times has the columns of its time after %s", async (change) => {
    const row = { id: 1, a: 2, b: 3, t: 4_005, e: "é" };
    expect(await readAfter(`ALTER TABLE items ${change}`)).toEqual(row);
  });

  test("an old time whose column is gone is a gap", async () => {
    expect(await failureOf(readAfter("ALTER TABLE items DROP t"))).toContain("old format");
  });
}

function versioningTests(subject: Subject): void {
  test.each([
    "id int PRIMARY KEY, n int",
    "id int NOT NULL UNIQUE, n int",
    "id int, n int",
    "id int PRIMARY KEY, n int, t text UNIQUE",
    withoutOverlaps,
    "id int PRIMARY KEY, n int, s timestamp(6) AS ROW START, e timestamp(6) AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)",
  ])("a versioned row has the same key and schemas in snapshot and log: %s", async (columns) => {
    await using trial = await trialOf(subject, versioned(columns));
    const reading = await trial.reading.start();
    await trial.run("UPDATE items SET n = 1 WHERE id = 1");
    await reading.until(() => story(reading).length === 4);
    const shapes = reading.records.map((one) => [one.key, one.keySchema, one.valueSchema]);
    expect(shapes[0]).toEqual(shapes[2]);
  });

  test("a table that is versioned by transaction ids is refused", async () => {
    const period =
      "s bigint unsigned AS ROW START, e bigint unsigned AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)";
    await using trial = await trialOf(subject, versioned(`id int, n int, ${period}`));
    expect(await failureOf(trial.reading.run({ snapshotOnly: true }))).toContain("transaction ids");
  });

  test("a versioned table is read by its index", async () => {
    await using trial = await trialOf(subject, versioned("id int PRIMARY KEY, n int"));
    await trial.run("INSERT INTO items SELECT seq, 0 FROM seq_3_to_500");
    const sorted = async () =>
      Number((await trial.run("SHOW GLOBAL STATUS LIKE 'Sort_rows'"))[0].Value);
    const before = await sorted();
    await trial.reading.run({ snapshotOnly: true });
    expect((await sorted()) - before).toBeLessThan(500);
  });

  test.each([
    [["1"], "id int PRIMARY KEY, n int"],
    [["1", hex("2038-01-19 03:14:07.999999")], "id int PRIMARY KEY, n int"],
    [["1", hex("2021-01-01"), hex("2020-01-01")], withoutOverlaps],
  ])("a versioned table's snapshot goes on behind %j", async (key, columns) => {
    await using trial = await trialOf(subject, versioned(columns));
    const { reading, run } = trial;
    await (await reading.start()).stop();
    const [{ id }] = await run("SELECT CONCAT(DATABASE(), '.items') AS id");
    reading.offset = {
      ...reading.offset,
      snapshotTable: String(id),
      snapshotKey: JSON.stringify(key),
    };
    await run("UPDATE items SET n = 1");
    await (await reading.start()).until(() => story(reading).includes("r2", 2));
    expect(story(reading).slice(2)).toEqual(["u1", "c1", "r2"]);
  });
}

function logSuite(subject: Subject, name: string): void {
  test("a log that is purged stops the task, until the tables may be read anew", async () => {
    await using trial = await trialOf(subject, items);
    const { reading, run } = trial;
    await (await reading.start()).stop();
    await run("INSERT INTO items VALUES (2, 0); FLUSH BINARY LOGS");
    await reading.until(async () => {
      await run(
        `PURGE BINARY LOGS TO '${String((await run("SHOW BINARY LOGS")).at(-1)!.Log_name)}'`,
      );
      return (await run("SHOW BINARY LOGS")).length === 1;
    });
    expect(await failureOf(reading.run())).toContain("snapshot.mode=when_needed");
    reading.raw = { ...reading.raw, "snapshot.mode": "when_needed" };
    await (await reading.start()).until(() => story(reading).length === 3);
    expect(story(reading)).toEqual(["r1", "r1", "r2"]);
  });

  test("an offset from a history that this server lacks stops the task", async () => {
    await using trial = await trialOf(subject, items);
    const { reading } = trial;
    await (await reading.start()).stop();
    const { gtids } = reading.offset!;
    reading.offset = {
      ...reading.offset,
      serverId: 2,
      gtids: gtids === null ? null : `${gtids}000`,
    };
    expect(await failureOf(reading.run())).toContain("snapshot.mode=when_needed");
  });

  test.each(["RELOAD", "LOCK TABLES"])(
    "a user with %s and the rights of a replica is enough",
    async (right) => {
      const user = { "database.user": `with ${right}`, "database.password": "secret" };
      await using trial = await trialOf(
        subject,
        `${items}; CREATE USER 'with ${right}'@localhost IDENTIFIED BY 'secret';
       GRANT SELECT, ${right}, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO 'with ${right}'@localhost`,
        user,
      );
      const reading = await trial.reading.start();
      await trial.run("INSERT INTO items VALUES (2, 0)");
      await reading.until(() => story(reading).length === 2);
    },
  );

  test("a preview names the right to follow the log, where the server tells of it", async () => {
    await using trial = await trialOf(
      subject,
      `${items}; CREATE USER viewer@localhost IDENTIFIED BY 'secret';
       GRANT SELECT, REPLICATION CLIENT ON *.* TO viewer@localhost`,
      { "database.user": "viewer", "database.password": "secret" },
    );
    const failure = await failureOf(trial.reading.run({ preview: true }));
    expect(failure).toMatch(name === "MariaDB" ? /^no failure/ : /REPLICATION SLAVE privilege/);
  });

  test("a second reader of the same server id is named, and is no gap", async () => {
    await using trial = await trialOf(subject, items);
    const first = await trial.reading.start();
    await trial.run("INSERT INTO items VALUES (2, 0)");
    await first.until(() => story(first).length === 2);
    await using _ = await new Reading(mysql, first.raw).start();
    expect(await failureOf(first.until(() => false))).toContain("own database.server.id");
  });

  test("a log that lacks columns or their names is told the cure", async () => {
    await using trial = await trialOf(subject, items);
    const { reading, run } = trial;
    await run("SET GLOBAL binlog_row_metadata = MINIMAL, binlog_row_image = MINIMAL");
    const failure = await failureOf(reading.run());
    const previewed = await failureOf(reading.run({ preview: true }));
    await run("SET GLOBAL binlog_row_metadata = FULL, binlog_row_image = FULL");
    expect(previewed).toBe(failure);
    expect(failure).toMatch(/binlog_row_image = 'FULL'.*SET GLOBAL binlog_row_metadata = 'FULL'/);
    await reading.start();
    await run("SET binlog_row_image = MINIMAL; UPDATE items SET version = 1");
    expect(await failureOf(reading.until(() => false))).toContain("binlog_row_image");
  });

  test("the log gives the values that a snapshot gives, also those that Debezium is not asked about", async () => {
    const members = Array.from({ length: 64 }, (_, at) => `'m${at}'`).join();
    const row = `'0000-00-00', 0, 'm31,m63', 18446744073709551615, 1.2345678, '-00:00:01.000001', '-00:00:00.1', '-12:00:00.001', 4.9e-324, 1e-40,
      '-08:00:00', '-00:30:00', x'c381809d9fff', x'8d8f90', '€'`;
    await using trial = await trialOf(
      subject,
      `SET sql_mode = ''; CREATE TABLE items (id int PRIMARY KEY, d date, y year, s set(${members}), u bigint unsigned, f float,
         t6 time(6), t1 time(1), t3 time(3), tiny double, small float, hours time, minutes time(6),
         v varchar(9), t text, e enum('€')) CHARACTER SET latin1;
       INSERT INTO items VALUES (1, ${row})`,
    );
    const reading = await trial.reading.start();
    await trial.run(`SET sql_mode = ''; INSERT INTO items VALUES (2, ${row})`);
    await reading.until(() => story(reading).length === 2);
    const [read, logged] = reading.events().map(({ after }) => after);
    expect(read).toMatchObject({
      d: null,
      y: 0,
      s: "m31,m63",
      u: -1,
      f: 1.2345678,
      t6: -1_000_001,
    });
    expect(logged).toEqual({ ...read, id: 2 });
  });
}

function gtidTest(subject: Subject): void {
  test("the GTIDs do not make up for a file that is cut, or for a lost transaction that was sent in part", async () => {
    await using trial = await trialOf(subject, items);
    const { reading, run } = trial;
    await reading.run({ snapshotOnly: true });
    await run("INSERT INTO items VALUES (2, 0)");
    const offset = reading.offset!;
    const transaction = `${offset.gtids}000`.replace(":1-", ":");
    for (const lost of [{ pos: 2 ** 31 }, { transaction, rows: 1 }]) {
      reading.offset = Object.assign({}, offset, lost);
      expect(await failureOf(reading.run({ batches: 1 }))).toContain("restored backup");
    }
  });
}

function unfitTests(subject: Subject): void {
  test("the 30th of February in a key is neither changed nor null", async () => {
    await using trial = await trialOf(
      subject,
      `SET sql_mode = ALLOW_INVALID_DATES; CREATE TABLE items (id date PRIMARY KEY); INSERT INTO items VALUES ('2026-02-30')`,
      { "snapshot.mode": "initial_only" },
    );
    expect(await failureOf(trial.reading.run())).toContain("items.id");
  });
}

function charsetTest(subject: Subject): void {
  test("the log's texts and bytes are right behind a geometry, and in each collation", async () => {
    await using trial = await trialOf(subject, items);
    const { reading, run } = trial;
    const collations = await run(
      `SELECT * FROM information_schema.collation_character_set_applicability
       WHERE character_set_name RLIKE '^(latin1|ucs2|utf)' AND collation_name RLIKE 'bin|croatian_ci|1400_ai_ci'`,
    );
    const texts = collations.map(
      (one, at) =>
        `t${at} varchar(1) COLLATE ${String(one.FULL_COLLATION_NAME ?? one.COLLATION_NAME)} DEFAULT 'ü'`,
    );
    await run(
      `ALTER TABLE items ADD (p point, v varchar(1) DEFAULT 'ü', b binary(1) DEFAULT x'ff', ${texts.join()})`,
    );
    await reading.start();
    await run("INSERT INTO items (id, version) VALUES (2, 0)");
    await reading.until(() => story(reading).length === 2);
    const [read, logged] = reading.events().map(({ after }) => after);
    expect(logged).toEqual({ ...read, id: 2, v: "ü", t0: "ü" });
  });
}

function signTests(subject: Subject): void {
  test("the log gives each sign of each character set as a snapshot does", async () => {
    await using trial = await trialOf(subject, items);
    const { reading, run } = trial;
    const names = (await run("SHOW CHARSET WHERE Charset <> 'binary'")).map(({ Charset }) =>
      String(Charset),
    );
    const signs = Array.from({ length: 0x10100 }, (_, at) => String.fromCodePoint(at));
    // The library, which decodes gb18030, takes it for a blank.
    signs[0xe5e5] = "";
    await run(`ALTER TABLE items ADD (${names.map((name) => `${name} mediumtext CHARSET ${name}`).join()});
      SET sql_mode = '', @signs = _utf8mb4 x'${Buffer.from(signs.join("")).toHex()}';
      UPDATE items SET ${names.map((name) => `${name} = CONVERT(@signs USING ${name})`).join()}`);
    await reading.start();
    await run("UPDATE items SET version = 1");
    await reading.until(() => story(reading).length === 2);
    const [{ after: read }, { before, after }] = reading.events();
    for (const logged of [before, after])
      expect(names.filter((name) => logged![name] !== read![name]).join()).toBe("");
  });

  test.each([
    ["char(2) CHARSET ujis", "x'8fb0a18eb1'"],
    ["char(1) CHARSET dec8", "'ä'"],
    ["char(1) CHARSET swe7", "'ä'"],
    ["char(3) CHARSET sjis", "x'8740815f41'"],
    ["enum('a','ä') CHARSET hp8", "2"],
    ["set('〜','表''') CHARSET sjis", "3"],
    ["enum(x'c381') CHARSET latin1", "1"],
    ["enum('a','ä') CHARSET binary", "2"],
    ["set('','a')", "3"],
    ["set('a','','b')", "7"],
    ["set('a','')", "3"],
  ])("the log gives a key of %s as a snapshot does", async (type, value) => {
    await using trial = await trialOf(
      subject,
      `CREATE TABLE items (id ${type} PRIMARY KEY); INSERT INTO items VALUES (${value})`,
    );
    const reading = await trial.reading.start();
    await trial.run("DELETE FROM items");
    await reading.until(() => reading.events().length === 2);
    const [read, logged] = reading.records;
    expect([logged.key, logged.keySchema]).toEqual([read.key, read.keySchema]);
  });
}

function limitTest(server: MysqlServer): void {
  test("the server's sql_select_limit cuts neither a snapshot nor a poll short", async () => {
    const subject = subjectOf(server);
    await using trial = await trialOf(
      subject,
      `${items}; INSERT INTO items SELECT n + 1, 0 FROM ${subject.numbers(50)}`,
    );
    const poll = new Reading(sqlSource, {
      "connection.url": server.url(trial.database),
      mode: "bulk",
      "table.whitelist": "items",
    });
    await trial.run("SET GLOBAL sql_select_limit = 50");
    try {
      await trial.reading.run({ snapshotOnly: true });
      await poll.run({ batches: 1 });
    } finally {
      await trial.run("SET GLOBAL sql_select_limit = DEFAULT");
    }
    expect([trial.reading.records.length, poll.records.length]).toEqual([51, 51]);
  });
}
