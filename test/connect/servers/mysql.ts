// A real MySQL or MariaDB with a binary log of rows. The user is "root", without a password.

import { join } from "node:path";
import { $ } from "bun";
import mysql from "mysql2/promise";
import { fromConda, fromDebian, type Found } from "./packages.ts";
import { newPlace, ServerProcess, unprivileged, type ServerOptions } from "./server-process.ts";

export const mysqlPrograms = (): Promise<Found> => fromConda("mysql-server=9");

export const mariadbPrograms = (): Promise<Found> =>
  fromDebian([
    "mariadb-server-core",
    "mariadb-client-core",
    "liburing2",
    "libaio1",
    "libpmem1",
    "libndctl6",
    "libdaxctl1",
    "libkmod2",
    "libnuma1",
  ]);

export class MysqlServer extends ServerProcess {
  constructor(options: Omit<ServerOptions, "probe">) {
    super({ ...options, probe: () => this.query("SELECT 1") });
  }

  url(database = ""): string {
    return `mysql://root@${this.host}:${this.port}/${database}`;
  }

  /** A connection that takes several statements at once, which the caller ends. */
  async connect(database = ""): Promise<mysql.Connection> {
    const client = await mysql.createConnection({
      uri: this.url(database),
      multipleStatements: true,
    });
    return client.on("error", () => {});
  }

  /** Runs statements on a connection of their own; the rows, if it is one query. */
  async query<Row = Record<string, unknown>>(sql: string, database = ""): Promise<Row[]> {
    const client = await this.connect(database);
    try {
      return (await client.query(sql))[0] as Row[];
    } finally {
      await client.end();
    }
  }
}

/** With GTIDs. `options`: more of mysqld's. */
export async function startMysql(
  programs: string,
  options: readonly string[] = [],
): Promise<MysqlServer> {
  const place = await newPlace("mysql");
  const program = [...unprivileged, join(programs, "mysqld"), ...shared(place.folder)];
  await $`${[...program, "--initialize-insecure"]}`.cwd(place.folder).quiet();
  const own = ["--mysqlx=OFF", "--gtid-mode=ON", "--enforce-gtid-consistency=ON"];
  const command = [...program, ...serving(place.port), ...own, ...options];
  return await new MysqlServer({ ...place, command }).start();
}

/** `options`: more of mariadbd's. */
export async function startMariadb(
  root: string,
  options: readonly string[] = [],
): Promise<MysqlServer> {
  const place = await newPlace("mariadb");
  const libraries = await $`ls -d ${root}/usr/lib/*-linux-gnu`.text();
  const env = { LD_LIBRARY_PATH: libraries.trim() };
  const install = [join(root, "usr/bin/mariadb-install-db"), ...shared(place.folder)];
  install.push(
    `--basedir=${root}/usr`,
    "--auth-root-authentication-method=normal",
    "--skip-test-db",
  );
  await $`${[...unprivileged, ...install]}`
    .env({ ...process.env, ...env })
    .cwd(place.folder)
    .quiet();
  const command = [...unprivileged, join(root, "usr/sbin/mariadbd"), ...shared(place.folder)];
  command.push(`--basedir=${root}/usr`, "--binlog-format=ROW", "--character-set-server=utf8mb4");
  command.push(...serving(place.port), ...options);
  return await new MysqlServer({ ...place, command, env }).start();
}

const shared = (folder: string): string[] => [
  "--no-defaults",
  `--datadir=${folder}/data`,
  // A server that starts deletes the temporary tables that it finds, also those of another.
  `--tmpdir=${folder}`,
  "--innodb-flush-log-at-trx-commit=2",
];

const serving = (port: number): string[] => [
  "--bind-address=127.0.0.1",
  `--port=${port}`,
  "--socket=socket",
  "--server-id=1",
  "--log-bin=binlog",
  "--sync-binlog=0",
  "--performance-schema=OFF",
];
