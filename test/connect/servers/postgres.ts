// A real PostgreSQL with logical replication. User and database are "postgres"; any password will do.

import { existsSync } from "node:fs";
import { join } from "node:path";
import { $ } from "bun";
import { Client } from "pg";
import { fromConda, type Found } from "./packages.ts";
import { newPlace, ServerProcess, unprivileged, type Place } from "./server-process.ts";

/** The installed one, else conda-forge's; POSTGRES_VERSION=18 asks for that version of conda-forge's. */
export async function postgresPrograms(): Promise<Found> {
  const version = process.env.POSTGRES_VERSION;
  if (version !== undefined) return await fromConda(`postgresql=${version}`);
  const folder = (await $`pg_config --bindir`.nothrow().quiet().text()).trim();
  return existsSync(join(folder, "initdb")) ? folder : await fromConda("postgresql=18");
}

export class PostgresServer extends ServerProcess {
  readonly programs: string;

  /** Of a folder that holds `data`. `settings`: of postgresql.conf. */
  constructor(programs: string, place: Place, settings: Readonly<Record<string, string>> = {}) {
    const all = { wal_level: "logical", fsync: "off", max_replication_slots: "40", ...settings };
    const command = [...unprivileged, join(programs, "postgres"), "-D", "data", "-k", ""];
    command.push("-h", "127.0.0.1", "-p", String(place.port));
    command.push(...Object.entries(all).flatMap(([name, value]) => ["-c", `${name}=${value}`]));
    super({ ...place, command, probe: () => this.query("SELECT 1") });
    this.programs = programs;
  }

  url(database = "postgres"): string {
    return `postgres://postgres@${this.host}:${this.port}/${database}`;
  }

  /** A connection, which the caller ends. */
  async connect(database = "postgres"): Promise<Client> {
    const client = new Client(this.url(database)).on("error", () => {});
    await client.connect();
    return client;
  }

  /** Runs statements on a connection of their own; the rows of the last. */
  async query<Row = Record<string, unknown>>(sql: string, database = "postgres"): Promise<Row[]> {
    const client = await this.connect(database);
    try {
      return [await client.query(sql)].flat().at(-1)!.rows as Row[];
    } finally {
      await client.end();
    }
  }
}

export async function startPostgres(
  programs: string,
  settings: Readonly<Record<string, string>> = {},
): Promise<PostgresServer> {
  const place = await newPlace("postgres");
  const options = "-D data -U postgres -A trust -E UTF8 --locale C --no-sync".split(" ");
  await $`${[...unprivileged, join(programs, "initdb"), ...options]}`.cwd(place.folder).quiet();
  return await new PostgresServer(programs, place, settings).start();
}
