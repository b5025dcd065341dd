// What a MySQL or MariaDB server says of itself and of its binary log.

import { GapError, RewindError } from "../capture/capture.ts";
import { quoteTable, type Connection } from "./connection.ts";
import { isBefore, type Offset } from "./offset.ts";
import type { TableName } from "./settings.ts";

/** A variable, the value that it must have where the server knows it, and the cure. */
const needs: readonly (readonly [name: string, value: string, cure?: string])[] = [
  ["log_bin", "ON", "Start the server with --log-bin"],
  ["binlog_format", "ROW"],
  ["binlog_row_image", "FULL"],
  ["binlog_row_metadata", "FULL"],
  ["binlog_row_value_options", ""],
  ["binlog_transaction_compression", "OFF"],
];

export class Server {
  readonly flavor: "mysql" | "mariadb";
  readonly id: number;
  readonly #connection: Connection;
  readonly #variables: ReadonlyMap<string, string>;

  private constructor(connection: Connection, variables: ReadonlyMap<string, string>) {
    this.flavor = variables.get("version")!.includes("MariaDB") ? "mariadb" : "mysql";
    this.id = Number(variables.get("server_id"));
    this.#connection = connection;
    this.#variables = variables;
  }

  static async of(connection: Connection): Promise<Server> {
    const names = [
      "version",
      "server_id",
      "server_uuid",
      "wsrep_on",
      "gtid_mode",
      "gtid_slave_pos",
      "log_replica_updates",
      "log_slave_updates",
      "lower_case_table_names",
      ...needs.map(([name]) => name),
    ];
    const rows = await connection.query(
      `SHOW GLOBAL VARIABLES WHERE variable_name IN ('${names.join("', '")}')`,
    );
    return new Server(connection, new Map(rows.map((row) => [row.Variable_name, row.Value])));
  }

  /** The name of a database or table in a statement, as the server keeps it. */
  storedName(name: string): string {
    return this.#variables.get("lower_case_table_names") === "1" ? name.toLowerCase() : name;
  }

  /** Throws unless its log holds what change events need. */
  checkSettings(): void {
    if (!this.#variables.has("binlog_row_metadata"))
      throw new Error(
        `Cannot capture changes: the server must be MySQL 8 or MariaDB 10.5 or newer, got ${this.#variables.get("version")}`,
      );
    const faults = needs.flatMap(([name, value, cure]) => {
      const found = this.#variables.get(name) ?? value;
      const setting = `Run SET GLOBAL ${name} = '${value}', and put it into the server's configuration`;
      return found === value
        ? []
        : `${name} must be '${value}', got '${found}'. ${cure ?? setting}`;
    });
    if (faults.length > 0) throw new Error(`Cannot capture changes: ${faults.join(". ")}`);
  }

  /** Throws GapError if the offset is not of this server's history. That its log is purged shows when it is asked for. */
  async checkOffset(offset: Offset): Promise<void> {
    const { gtids, serverId, transaction } = offset;
    if (gtids === null) {
      if (serverId !== null && serverId !== this.id)
        throw new GapError(
          `The offset is a place in the log of server ${serverId}, and this is server ${this.id}: only with gtid_mode=ON does an offset outlive a failover`,
        );
      return await this.#checkPlace(offset);
    }
    const sent = [gtids, transaction].filter((part) => part && !part.startsWith("file=")).join();
    const lacking = await (this.flavor === "mysql"
      ? this.#lackingInMysql(sent)
      : this.#lackingInMariadb(sent));
    if (lacking !== "") {
      const message = `The server lacks the transactions ${lacking}, which are in the topics: a failover or a restored backup has lost them`;
      // Those of another server may still come.
      throw this.#madeSomeOf(lacking) ? new RewindError(message) : new GapError(message);
    }
    // A restored server may have given these GTIDs to other transactions by now.
    if (serverId === this.id && this.#madeSomeOf(sent)) await this.#checkPlace(offset);
  }

  async #checkPlace({ gtids, file, pos }: Offset): Promise<void> {
    const ends = (await this.#connection.query("SHOW BINARY LOGS"))
      .map((log) => ({ file: log.Log_name, pos: Number(log.File_size) }))
      .filter((end) => end.file.startsWith(file.replace(/\d+$/, "")));
    if (ends.some((end) => end.file === file && end.pos >= pos)) return;
    const message = `The server no longer has ${file} up to ${pos}`;
    // A purge takes whole files, the oldest first.
    if (ends.some((end) => isBefore(end, { file, pos })))
      throw new RewindError(`${message}: a restored backup, a crash or a reset has cut its log`);
    if (gtids === null) throw new GapError(`${message}: see binlog_expire_logs_seconds`);
  }

  async #lackingInMysql(gtids: string): Promise<string> {
    // A transaction is sent before it counts as executed: long before, while it waits for a replica's answer.
    const [{ owned }] = await this.#connection.query("SELECT @@GLOBAL.gtid_owned AS owned");
    const [{ lacking }] = await this.#connection.query(
      "SELECT CONVERT(GTID_SUBTRACT(GTID_SUBTRACT(?, ?), @@GLOBAL.gtid_executed) USING utf8mb4) AS lacking",
      [gtids, owned.replaceAll(/#\d+/g, "")],
    );
    return lacking;
  }

  /** Like the server, it passes over a domain that the log does not know: one may be deleted. */
  async #lackingInMariadb(gtids: string): Promise<string> {
    const [state] = await this.#connection.query(
      "SELECT @@gtid_binlog_state AS logged, @@gtid_slave_pos AS applied",
    );
    const had = `${state.logged},${state.applied}`.split(",").map((gtid) => gtid.split("-"));
    const isLacking = ([domain, server, number]: string[]): boolean =>
      `,${state.logged}`.includes(`,${domain}-`) &&
      !had.some(([d, s, last]) => d === domain && s === server && BigInt(last) >= BigInt(number));
    return (gtids.match(/\d+-\d+-\d+/g) ?? []).filter((gtid) => isLacking(gtid.split("-"))).join();
  }

  /** The nodes of Galera may share an id. */
  #madeSomeOf(gtids: string): boolean {
    if (this.flavor === "mysql") return gtids.includes(this.#variables.get("server_uuid")!);
    return gtids.includes(`-${this.id}-`) && this.#variables.get("wsrep_on") !== "ON";
  }

  /** Opens on `reader` a transaction that sees exactly the commits before the offset. `lockSeconds`: how long to wait for the lock. */
  async beginView(
    reader: Connection,
    tables: readonly TableName[],
    lockSeconds: number,
  ): Promise<Offset> {
    if (this.flavor === "mariadb") {
      await beginReading(reader);
      const status = await reader.query("SHOW STATUS LIKE 'binlog_snapshot_%'");
      const [file, pos] = ["file", "position"].map(
        (part) => status.find((row) => row.Variable_name.endsWith(part))!.Value,
      );
      return await this.#offsetAt({ File: file, Position: pos });
    }
    // MySQL does not tell where a view stands, so nothing may commit meanwhile. Hosted servers refuse the first lock.
    await this.#connection.query(`SET lock_wait_timeout = ${lockSeconds}`);
    await this.#connection
      .query("FLUSH TABLES WITH READ LOCK")
      .catch(async (error: { code: string }) => {
        if (!error.code.includes("ACCESS_DENIED")) throw error;
        if (tables.length > 0)
          await this.#connection.query(
            `LOCK TABLES ${tables.map((table) => `${quoteTable(table)} READ`).join(", ")}`,
          );
      });
    await beginReading(reader);
    const end = await this.end();
    await this.#connection.query("UNLOCK TABLES");
    return end;
  }

  /** Of its log, now. */
  async end(): Promise<Offset> {
    return await this.#offsetAt(await this.#status());
  }

  /** The databases of these tables whose changes it does not log. */
  async unlogged(tables: readonly TableName[]): Promise<string[]> {
    const { Binlog_Do_DB: only, Binlog_Ignore_DB: ignored } = await this.#status();
    return [...new Set(tables.map(({ database }) => database))].filter((name) =>
      only ? !only.split(",").includes(name) : ignored.split(",").includes(name),
    );
  }

  /** It may be a replica, and does not log what it replicates. */
  async hidesReplicated(): Promise<boolean> {
    const variables = this.#variables;
    if ((variables.get("log_replica_updates") ?? variables.get("log_slave_updates")) !== "OFF")
      return false;
    // Only in MariaDB is that the default, and there SHOW SLAVE STATUS takes one more privilege.
    if (this.flavor === "mysql" || variables.get("gtid_slave_pos")) return true;
    const rows = await this.#connection.query("SHOW GLOBAL STATUS LIKE 'Slaves_running'");
    return rows.some((row) => row.Value !== "0");
  }

  async #status(): Promise<Record<string, string>> {
    const [status] = await this.#connection
      .query("SHOW BINARY LOG STATUS")
      .catch((error: { code: string }) =>
        // Its name before MySQL 8.2, and in MariaDB.
        error.code === "ER_PARSE_ERROR"
          ? this.#connection.query("SHOW MASTER STATUS")
          : Promise.reject(error),
      );
    return status;
  }

  async #offsetAt(status: Readonly<Record<string, string>>): Promise<Offset> {
    const place = {
      serverId: this.id,
      file: status.File,
      pos: Number(status.Position),
      transaction: null,
      rows: 0,
    };
    if (this.flavor === "mysql")
      return {
        ...place,
        gtids:
          this.#variables.get("gtid_mode") === "ON"
            ? status.Executed_Gtid_Set.replaceAll(/\s/g, "")
            : null,
      };
    const [{ gtids }] = await this.#connection.query(
      `SELECT BINLOG_GTID_POS(?, ${place.pos}) AS gtids`,
      [place.file],
    );
    // Asked for all behind no GTID, the server would begin at its oldest log.
    return { ...place, gtids: gtids || null };
  }
}

export async function beginReading(reader: Connection): Promise<void> {
  await reader.query("SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
  await reader.query("START TRANSACTION WITH CONSISTENT SNAPSHOT, READ ONLY");
}
