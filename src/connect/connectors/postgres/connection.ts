// A connection to PostgreSQL, on which every value comes as text in one known form.

import { readFile } from "node:fs/promises";
import type { ConnectionOptions } from "node:tls";
import type { Client } from "pg";
import { driver } from "../../plugin.ts";
import { Inbox } from "../capture/inbox.ts";
import { weightOf, type Row } from "../capture/table-events.ts";
import { clientOf } from "./client.ts";
import type { PostgresContext, TableName } from "./settings.ts";

/** Poolers keep these for each client. Any other would reach the application that gets the server's session next. */
const session = "SET DateStyle = ISO; SET TimeZone = UTC; SET standard_conforming_strings = on";

/** The forms that types.ts reads; no time limit on a snapshot; an error in place of rows that a policy would hide.
 *  Money is stored as a count of the smallest coins, and only the server's own lc_monetary tells where the point is. */
const settings = (scope: "SESSION" | "LOCAL"): string => `
  SELECT set_config('rivulet.money_scale', scale(0::money::numeric)::text, ${scope === "LOCAL"});
  SET ${scope} lc_monetary = 'C'; SET ${scope} IntervalStyle = postgres; SET ${scope} bytea_output = hex;
  SET ${scope} extra_float_digits = 3; SET ${scope} row_security = off; SET ${scope} client_min_messages = warning;
  SET ${scope} statement_timeout = 0; SET ${scope} idle_in_transaction_session_timeout = 0`;

const connectMsMax = 30_000;

/** What to do about an SQLSTATE. */
const cures: Readonly<Record<string, string>> = {
  "28P01": "See to database.user and database.password",
  "28000": "See to database.user, database.sslmode and the server's pg_hba.conf",
  "3D000": "See to database.dbname",
  "42501":
    "The role needs REPLICATION and SELECT on the tables, and BYPASSRLS if they have row security; a publication that it may not make can be made by an administrator beforehand",
  "53400":
    "Drop a replication slot that nobody uses, or raise max_replication_slots: a snapshot needs a second slot for a moment",
  "53300": "Raise max_connections or max_wal_senders",
};

export const quoteName = (name: string): string => `"${name.replaceAll('"', '""')}"`;
export const quoteText = (text: string): string => `'${text.replaceAll("'", "''")}'`;
export const quoteTable = ({ schema, name }: TableName): string =>
  `${quoteName(schema)}.${quoteName(name)}`;

/** By which the server shows this connector's connections. */
export const applicationName = ({ name }: PostgresContext): string =>
  `rivulet ${name}`.replaceAll(/[^ -~]/g, "?").slice(0, 63);

export class Connection {
  readonly client: Client;
  readonly #context: PostgresContext;
  readonly #pg: typeof import("pg");
  /** They hold until it is closed: it is for replication, which no pooler shares, or in a transaction. */
  #hasSettings = false;

  private constructor(context: PostgresContext, pg: typeof import("pg"), client: Client) {
    this.#context = context;
    this.#pg = pg;
    this.client = client;
  }

  static async open(
    context: PostgresContext,
    kind: "queries" | "replication",
  ): Promise<Connection> {
    const pg = await driver("pg", () => import("pg"));
    const { config } = context;
    const attempt = async (ssl: ConnectionOptions | false): Promise<Connection> => {
      const client = clientOf(pg, {
        host: config["database.hostname"],
        port: config["database.port"],
        user: config["database.user"],
        password: config["database.password"] ?? "",
        database: config["database.dbname"],
        application_name: applicationName(context),
        ssl,
        connectionTimeoutMillis: connectMsMax,
        ...(kind === "replication" ? { replication: "database" } : {}),
      });
      const connection = new Connection(context, pg, client);
      try {
        await client.connect();
        connection.#hasSettings = kind === "replication";
        // For replication, old minor releases such as 12.3 take one statement at a time.
        const steps =
          kind === "queries" ? [session] : `${session};${settings("SESSION")}`.split(";");
        for (const sql of steps) await connection.run(sql.trim());
        return connection;
      } catch (error) {
        connection.close();
        throw error;
      }
    };
    try {
      return await attempt(await tlsOptions(context)).catch((error: { code?: string }) => {
        // The driver gives no code when the server declines TLS; 28000 is pg_hba.conf's refusal.
        const mayBePlain =
          config["database.sslmode"] === "prefer" && (error.code ?? "28000") === "28000";
        if (!mayBePlain) throw error;
        return attempt(false);
      });
    } catch (cause) {
      throw explained(
        `connect to PostgreSQL at ${config["database.hostname"]}:${config["database.port"]}`,
        cause,
        kind === "replication" && (cause as { code?: string }).code === "08P01"
          ? "If this is a pooler, name the server itself in database.hostname and database.port"
          : "See that it runs, and to database.hostname, database.port and database.sslmode",
      );
    }
  }

  /** `sql` begins a transaction that lasts as long as the connection. */
  async begin(sql: string): Promise<void> {
    await this.run(`${sql}; ${settings("LOCAL")}`);
    this.#hasSettings = true;
  }

  /** The rows of the last statement; every value is text or null. */
  query<Result = Record<string, string>>(sql: string): Promise<Result[]> {
    return this.run(sql, this.#hasSettings ? "" : `${settings("LOCAL")}; `);
  }

  /** Without the settings, and so also what cannot run in a transaction. */
  async run<Result>(sql: string, prefix = ""): Promise<Result[]> {
    const { world, config } = this.#context;
    const timer = world.setTimer(config["database.query.timeout.ms"], () =>
      this.client.connection.stream.destroy(
        new Error("no answer within database.query.timeout.ms"),
      ),
    );
    try {
      return [await this.client.query(prefix + sql)].flat().at(-1)!.rows as Result[];
    } catch (cause) {
      throw explained(`run ${sql.split(/\s+/, 3).join(" ")} …`, cause);
    } finally {
      timer.cancel();
    }
  }

  /** A result of any size, as it comes. After begin(). */
  rows(sql: string): Inbox<Row> {
    const inbox = this.inbox<Row>(this.#context.config["database.query.timeout.ms"]);
    const query = new this.#pg.Query({ text: sql, rowMode: "array" } as { text: string });
    query.on("row", (row: Row) => inbox.push(row, weightOf(row)));
    query.on("error", (cause) => inbox.end(explained("read a table", cause)));
    query.on("end", () => inbox.end());
    this.client.query(query);
    return inbox;
  }

  inbox<Item>(silenceMsMax: number): Inbox<Item> {
    return new Inbox({
      world: this.#context.world,
      socket: this.client.connection.stream,
      silenceMsMax,
    });
  }

  /** At once; what is under way fails. */
  close(): void {
    this.client.end().catch(() => {});
    this.client.connection.stream.destroy();
  }
}

/** With the server's words, the cure if there is one, and the same `code`. */
export function explained(action: string, cause: unknown, usualCure = ""): Error {
  const {
    message,
    code = "",
    detail,
  } = cause as { message: string; code?: string; detail?: string };
  const sentences = [
    `Cannot ${action}: ${message || code}`,
    detail?.replace(/\.$/, ""),
    cures[code] ?? usualCure,
  ];
  return Object.assign(new Error(sentences.filter(Boolean).join(". "), { cause }), { code });
}

async function tlsOptions(context: PostgresContext): Promise<ConnectionOptions | false> {
  const { config } = context;
  const mode = config["database.sslmode"];
  if (mode === "disable") return false;
  const read = async (path: string | null) =>
    path === null ? undefined : await readFile(context.file(path), "utf8");
  const ca = await read(config["database.sslrootcert"]);
  return {
    ca,
    cert: await read(config["database.sslcert"]),
    key: await read(config["database.sslkey"]),
    rejectUnauthorized: mode.startsWith("verify") || (mode === "require" && ca !== undefined),
    ...(mode === "verify-full" ? {} : { checkServerIdentity: () => undefined }),
  };
}
