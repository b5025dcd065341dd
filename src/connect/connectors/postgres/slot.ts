// The replication slot, by which PostgreSQL keeps its log until the changes are in the topics.
//
// Promise: a slot is made only for a task without an offset, since a new slot begins at the present and would hide a
// gap. None is dropped but one that the server has given up.

import { pause } from "../../plugin.ts";
import { GapError } from "../capture/capture.ts";
import { applicationName, quoteName, quoteText, type Connection } from "./connection.ts";
import { isStandby } from "./history.ts";
import type { Offset } from "./offset.ts";
import { lsnOf, lsnText } from "./pgoutput.ts";
import type { PostgresContext } from "./settings.ts";

/** Of pg_replication_slots, and of the connection that holds it. */
interface SlotRow {
  readonly plugin: string | null;
  readonly database: string | null;
  readonly active_pid: string | null;
  readonly confirmed_flush_lsn: string | null;
  readonly wal_status?: string | null;
  readonly invalidation_reason?: string | null;
  readonly holder: string | null;
  readonly held_bytes: string | null;
}

const releaseTriesMax = 100;

export class Slot {
  readonly #context: PostgresContext;
  readonly #connection: Connection;
  readonly #name: string;

  constructor(context: PostgresContext, connection: Connection) {
    this.#context = context;
    this.#connection = connection;
    this.#name = context.config["slot.name"];
  }

  /** Makes it if need be; the LSN from which it has changes. `version`: server_version_num. */
  async ensure(replication: Connection, version: number): Promise<number> {
    const found = await this.release();
    if (found !== undefined && !isLost(found)) return lsnOf(found.confirmed_flush_lsn!);
    if (found !== undefined)
      await replication.query(`DROP_REPLICATION_SLOT ${quoteName(this.#name)}`);
    const failsOver =
      this.#context.config["slot.failover"] &&
      version >= 170_000 &&
      !(await isStandby(this.#connection));
    const options = failsOver ? "(SNAPSHOT 'nothing', FAILOVER)" : "NOEXPORT_SNAPSHOT";
    this.#context.log(
      "info",
      `Making the slot ${this.#name}, which waits for open transactions to end`,
    );
    const [made] = await replication.query(
      `CREATE_REPLICATION_SLOT ${quoteName(this.#name)} LOGICAL pgoutput ${options}`,
    );
    return lsnOf(made.consistent_point);
  }

  /** Throws GapError unless it has all changes behind the offset. */
  async check({ lsn }: Offset): Promise<void> {
    const found = await this.release();
    const slot = `The replication slot ${this.#name}`;
    if (found === undefined)
      throw new GapError(
        `${slot} is gone, and with it the changes since ${lsnText(lsn)}: it was dropped, or a failover or an upgrade left it behind`,
      );
    if (isLost(found))
      throw new GapError(
        `${slot} was given up by the server (${found.invalidation_reason ?? "wal_removed"}), as when it holds more than max_slot_wal_keep_size`,
      );
    if (lsnOf(found.confirmed_flush_lsn!) > lsn)
      throw new GapError(
        `${slot} is at ${found.confirmed_flush_lsn}, beyond this connector's ${lsnText(lsn)}: it was made anew, somebody else reads it, or this cluster was recovered or restored`,
      );
  }

  /** Ends the connection of this connector's former task, which the server may take a minute to find dead. */
  async release(): Promise<SlotRow | undefined> {
    for (let tries = 0; ; tries += 1) {
      const found = await this.#find();
      if (found === undefined) return undefined;
      if (found.plugin !== "pgoutput" || found.database !== this.#context.config["database.dbname"])
        throw new Error(
          `The replication slot ${this.#name} is of another database or decoder. Choose another slot.name`,
        );
      if (found.active_pid === null) return found;
      // A holder without a name is just ending.
      const isStranger = found.holder !== null && found.holder !== applicationName(this.#context);
      if (isStranger || tries === releaseTriesMax)
        throw new Error(
          `The replication slot ${this.#name} is in use by "${found.holder}" (process ${found.active_pid}). Give each connector its own slot.name`,
        );
      this.#context.signal.throwIfAborted();
      if (found.holder !== null)
        await this.#connection.query(`SELECT pg_terminate_backend(${found.active_pid})`);
      await pause(this.#context, 100);
    }
  }

  /** Reports how much of the server's log it holds, and warns when that is much. */
  async watch(): Promise<void> {
    const bytes = Number((await this.#find())?.held_bytes ?? 0);
    const warning = `The replication slot ${this.#name} holds ${Math.round(bytes / 2 ** 20)} MiB of the server's log: the connector is behind, or a transaction has long been open. max_slot_wal_keep_size bounds it`;
    this.#context.report({ slotBytes: bytes });
    this.#context.warn("slot", bytes > this.#context.config["slot.warning.bytes"] ? warning : null);
  }

  async #find(): Promise<SlotRow | undefined> {
    const [found] = await this.#connection.query<SlotRow>(`
      SELECT s.*, a.application_name AS holder,
        CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END - s.restart_lsn AS held_bytes
      FROM pg_replication_slots s LEFT JOIN pg_stat_activity a ON a.pid = s.active_pid
      WHERE s.slot_name = ${quoteText(this.#name)}`);
    return found;
  }
}

const isLost = (slot: SlotRow): boolean =>
  slot.wal_status === "lost" || Boolean(slot.invalidation_reason);
