// Debezium beside our connectors, on the same database and under the same random transactions: each event must be equal
// in topic, key, value, schemas and headers, but for what `excused` lists.
//
//   bun test/connect/capture/beside-debezium.ts [--seed N] [--transactions N] [postgres] [mysql] [mariadb] [mongodb]

import { parseArgs } from "node:util";
import type { RawConfig } from "../../../src/connect/config.ts";
import { programClasses } from "../../clients/java-programs.ts";
import { Stream } from "../../world/random.ts";
import { mongodbPrograms, startMongodb } from "../servers/mongodb.ts";
import { mariadbPrograms, mysqlPrograms, startMariadb, startMysql } from "../servers/mysql.ts";
import { isFound, type Found } from "../servers/packages.ts";
import { postgresPrograms, startPostgres } from "../servers/postgres.ts";
import { Debezium, differences, linesOf, parseExactly } from "./debezium.ts";
import { Reading } from "./reading.ts";
import { mongodbSite, mysqlSite, postgresSite, type Site } from "./sites.ts";

const { values: options, positionals } = parseArgs({
  options: {
    seed: { type: "string", default: "1" },
    transactions: { type: "string", default: "100" },
  },
  allowPositionals: true,
});

/** Matched against "DATABASE ROUND OP PATH". */
const excused: readonly (readonly [place: RegExp, reason: string])[] = [
  [/payload\.source\.version$/, "each names itself"],
  [/ [crudtm] \.value\.payload\.ts_[mun]s$/, "when the event was made"],
  [/ r \.value\.payload\.source\.(ts_[mun]s|lsn|txId|sequence)$/, "each has a snapshot of its own"],
  [/^(mysql|mariadb) .*default_it_s_/, "Debezium leaves the quote in a default doubled"],
  [
    /^(mysql|mariadb) \w+ r .*_timestamp_6_null$/,
    "in a snapshot alone, Debezium leaves out the last zeros",
  ],
  [/^mysql .*payload\.(source\.)?ts_[mun]s$/, "the log's reader tells whole seconds"],
  [
    /^mariadb \w+ - \.value\.payload\.ts_ms$/,
    "Debezium gives a BEGIN the time of the event before",
  ],
  [
    /^mongodb \w+ r .*source\.snapshot$/,
    "Debezium reads in the order on disk, so another document is the last",
  ],
  [/_mood_\.items\.optional$/, "an array of an enum may hold null, as every other array"],
  [
    /^postgres other_modes u \.value\.payload\.after\.y$/,
    "where binary is text, Debezium has null for an unchanged large value",
  ],
];

const otherModes = {
  "decimal.handling.mode": "string",
  "time.precision.mode": "connect",
  "binary.handling.mode": "base64-url-safe",
  "provide.transaction.metadata": "true",
  "skipped.operations": "none",
  "tombstones.on.delete": "false",
  "column.exclude.list": ".*\\.c1_int",
};
const postgresModes = {
  ...otherModes,
  "interval.handling.mode": "string",
  "hstore.handling.mode": "map",
};
const mysqlModes = { ...otherModes, "bigint.unsigned.handling.mode": "precise" };
const mongodbModes = {
  "capture.mode": "change_streams_update_full_with_pre_image",
  "field.exclude.list": "*.things.b",
};
const rowMetadata = ["--binlog-row-metadata=FULL"];

let hasFailed = false;
await trial("postgres", {
  programs: postgresPrograms,
  start: startPostgres,
  site: postgresSite,
  modes: postgresModes,
});
await trial("mysql", {
  programs: mysqlPrograms,
  start: (at) => startMysql(at, rowMetadata),
  site: mysqlSite,
  modes: mysqlModes,
});
await trial("mariadb", {
  programs: mariadbPrograms,
  start: (at) => startMariadb(at, rowMetadata),
  site: mysqlSite,
  modes: mysqlModes,
});
await trial("mongodb", {
  programs: mongodbPrograms,
  start: startMongodb,
  site: mongodbSite,
  modes: mongodbModes,
});
process.exit(hasFailed ? 1 : 0);

interface Trial<Server> {
  programs(): Promise<Found>;
  start(programs: string): Promise<Server>;
  site(server: Server, database: string, random: Stream): Promise<Site>;
  /** For a second round. */
  readonly modes: RawConfig;
}

async function trial<Server extends AsyncDisposable>(
  name: string,
  of: Trial<Server>,
): Promise<void> {
  if (positionals.length > 0 && !positionals.includes(name)) return;
  const classes = programClasses(name === "mongodb" ? "debezium-mongodb" : "debezium-engine");
  const programs = await of.programs();
  if (!isFound(name, classes) || !isFound(name, programs)) return;
  await using server = await of.start(programs);
  for (const [round, modes] of [
    ["defaults", {}],
    ["other_modes", of.modes],
  ] as const) {
    const site = await of.site(server, round, new Stream(Number(options.seed), round));
    const config = { ...site.config, ...modes };
    await using theirs = new Debezium(classes, { ...config, ...site.theirs }, "compare");
    await using ours = await new Reading(site.source, config).start();
    await theirs.untilSaid(site.streaming);
    await site.change(Number(options.transactions));
    await theirs.until((lines) => lines.some(isEnd));
    await ours.until(() => ours.records.some(({ topic }) => topic.endsWith("the_end")));
    compare(`${name} ${round}`, {
      theirs: upToEnd(theirs.lines()),
      ours: upToEnd(await linesOf(ours.records)),
    });
  }
}

function isEnd(line: string): boolean {
  return /^\{"topic":"[\w.]*the_end"/.test(line);
}

function upToEnd(lines: readonly string[]): string[] {
  const all = lines.slice(0, lines.findIndex(isEnd) + 1);
  const snapshot = all.filter((line) => line.includes('"op":"r"'));
  // The order within a snapshot is nobody's promise.
  return [...snapshot.sort(), ...all.slice(snapshot.length)];
}

function show(value: unknown): string {
  return Bun.inspect(value, { compact: true }).slice(0, 200);
}

function compare(
  name: string,
  { theirs, ours }: Record<"theirs" | "ours", readonly string[]>,
): void {
  const found = new Map<string, string>();
  for (let at = 0; at < Math.max(theirs.length, ours.length) && found.size < 60; at += 1) {
    const [one, other] = [theirs[at], ours[at]].map((line) => parseExactly(line ?? "null"));
    const op = (one as { value?: { payload?: { op?: string } } } | null)?.value?.payload?.op ?? "-";
    for (const [path, their, our] of differences(one, other)) {
      const kind = `${path.replace(/\.(before|after)\./, ".row.")}  ${op === "r"} ${show(our).startsWith("-")}`;
      if (found.has(kind) || excused.some(([place]) => place.test(`${name} ${op} ${path}`)))
        continue;
      found.set(kind, `  event ${at} ${op} ${path}: Debezium ${show(their)}, ours ${show(our)}`);
    }
  }
  console.log(
    `${name}: ${theirs.length} events of Debezium's, ${ours.length} of ours, ${found.size} kinds of difference`,
  );
  for (const line of found.values()) console.log(line);
  hasFailed ||= found.size > 0;
}
