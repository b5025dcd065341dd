// A connection to MySQL or MariaDB, on which values come as the binary log's reader gives them: times in UTC, and as
// text whatever a JavaScript value would round.

import { readFile } from "node:fs/promises";
import type { Socket } from "node:net";
import type { Connection as DriverConnection, ConnectionOptions } from "mysql2";
import { driver } from "../../plugin.ts";
import { Inbox } from "../capture/inbox.ts";
import { weightOf, type Row } from "../capture/table-events.ts";
import { session } from "./session.ts";
import type { MysqlContext, TableName } from "./settings.ts";
import { socketTo } from "./socket.ts";

/** The server waits for a reader that is held up, as by a log that takes nothing. */
export const patience = "net_write_timeout = 86400";

/** What to do about the driver's codes. */
const cures: Readonly<Record<string, string>> = {
  ECONNREFUSED: "See that it runs, and to database.hostname and database.port",
  ETIMEDOUT: "See that it runs; if it is only slow, raise connect.timeout.ms",
  ER_ACCESS_DENIED_ERROR: "See to database.user and database.password",
  ER_SPECIFIC_ACCESS_DENIED_ERROR:
    "Run GRANT SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO the user",
  ER_LOCK_WAIT_TIMEOUT: "A long statement is in the snapshot's way; see snapshot.lock.timeout.ms",
};

export const quoteName = (name: string): string => `\`${name.replaceAll("`", "``")}\``;
export const quoteTable = ({ database, name }: TableName): string =>
  `${quoteName(database)}.${quoteName(name)}`;

export class Connection {
  /** With which it was opened. */
  readonly options: ConnectionOptions;
  readonly #context: MysqlContext;
  readonly #client: DriverConnection;
  #rows: Inbox<Row> | null = null;

  private constructor(context: MysqlContext, client: DriverConnection, options: ConnectionOptions) {
    this.options = options;
    this.#context = context;
    this.#client = client;
    client.on("error", (cause) => this.#rows?.end(explained("read a table", cause)));
  }

  static async open(context: MysqlContext): Promise<Connection> {
    const { createConnection } = await driver("mysql2", () => import("mysql2"));
    const attempt = async (options: ConnectionOptions): Promise<Connection> => {
      const connection = new Connection(context, createConnection(options), options);
      try {
        await connection.#ask(
          `SET ${session}, sql_mode = '', sql_big_selects = 1,
           max_sort_length = CAST(GREATEST(@@max_sort_length, 1024) AS UNSIGNED),
           wait_timeout = 2147483, ${patience}`,
        );
        return connection;
      } catch (error) {
        connection.close();
        throw error;
      }
    };
    const options = await optionsOf(context);
    const mayBePlain = context.config["database.ssl.mode"] === "preferred";
    return await attempt(options)
      .catch((error: { code?: string }) =>
        mayBePlain && error.code === "HANDSHAKE_NO_SSL_SUPPORT"
          ? attempt({ ...options, ssl: undefined! })
          : Promise.reject(error),
      )
      .catch((cause: unknown) => {
        throw explained(`connect to MySQL at ${options.host}:${options.port}`, cause);
      });
  }

  /** `values` stand for the question marks. */
  query<Result = Record<string, string>>(
    sql: string,
    values: readonly string[] = [],
  ): Promise<Result[]> {
    return this.#ask<Result>(sql, values).catch((cause: unknown) => {
      throw explained(`run ${sql.trim().split(/\s+/, 3).join(" ")} …`, cause);
    });
  }

  /** A result of any size, as it comes. */
  rows(sql: string): Inbox<Row> {
    const { world, config } = this.#context;
    const inbox = new Inbox<Row>({
      world,
      socket: this.#client,
      silenceMsMax: config["database.query.timeout.ms"],
    });
    this.#rows = inbox;
    this.#client
      .query({ sql, rowsAsArray: true })
      .on("result", (row) => inbox.push(row as unknown as Row, weightOf(row as unknown as Row)))
      .on("error", (cause) => inbox.end(explained("read a table", cause)))
      .on("end", () => inbox.end());
    return inbox;
  }

  /** At once; what is under way fails. */
  close(): void {
    this.#rows?.end(new Error("The connection was closed"));
    (this.#client as unknown as { stream: Socket }).stream.destroy();
  }

  #ask<Result>(sql: string, values: readonly string[] = []): Promise<Result[]> {
    const timeout = this.#context.config["database.query.timeout.ms"];
    return new Promise((resolve, reject) => {
      this.#client.query({ sql, values: [...values], timeout }, (error, rows) =>
        error === null ? resolve(rows as Result[]) : reject(error),
      );
    });
  }
}

/** With the server's words, the cure if there is one, and the same `code` and `errno`. */
export function explained(action: string, cause: unknown): Error {
  const { message, code = "", errno } = cause as { message: string; code?: string; errno?: number };
  const sentences = [`Cannot ${action}: ${(message || code).replace(/\.$/, "")}`, cures[code]];
  return Object.assign(new Error(sentences.filter(Boolean).join(". "), { cause }), { code, errno });
}

async function optionsOf(context: MysqlContext): Promise<ConnectionOptions> {
  const { config } = context;
  const mode = config["database.ssl.mode"];
  const file = async (name: "ca" | "cert" | "key") => {
    const path = config[`database.ssl.${name}`];
    return path === null ? {} : { [name]: await readFile(context.file(path), "utf8") };
  };
  const ssl = {
    ...(await file("ca")),
    ...(await file("cert")),
    ...(await file("key")),
    rejectUnauthorized: mode.startsWith("verify"),
    verifyIdentity: mode === "verify_identity" || mode === "verify-full",
  };
  return {
    host: config["database.hostname"],
    port: config["database.port"],
    stream: () => socketTo(config["database.hostname"], config["database.port"]),
    user: config["database.user"],
    password: config["database.password"] ?? "",
    connectTimeout: config["connect.timeout.ms"],
    ...(mode.startsWith("disable") ? {} : { ssl }),
    charset: "utf8mb4",
    timezone: "Z",
    dateStrings: true,
    jsonStrings: true,
    supportBigNumbers: true,
  };
}
