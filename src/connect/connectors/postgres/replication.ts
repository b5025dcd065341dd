// A running replication stream: its messages, and the position that the server is told.
//
// Promise: the server hears only of positions that are committed in the log, for it forgets what lies before them.

import { Buffer } from "node:buffer";
import type { Submittable } from "pg";
import type { Timer } from "../../../world.ts";
import { GapError } from "../capture/capture.ts";
import type { Inbox } from "../capture/inbox.ts";
import { explained, quoteName, quoteText, type Connection } from "./connection.ts";
import { lsnText, parseMessage, type Message } from "./pgoutput.ts";
import type { PostgresContext } from "./settings.ts";

/** Each status asks for an answer, and there are at least two in this time. */
const silenceMsMax = 60_000;

/** An error or a notice. `routine`: the server's function that sent it; its text may be in any language. */
interface Told {
  readonly routine?: string | undefined;
}

export interface ReplicationStart {
  /** Transactions whose commit lies before it do not come. */
  readonly lsn: number;
  /** server_version_num */
  readonly version: number;
  /** wal_sender_timeout. While the server passes over changes, it answers only after half of that. */
  readonly senderTimeoutMs: number;
}

export class Replication {
  readonly messages: Inbox<Message>;
  readonly #context: PostgresContext;
  readonly #connection: Connection;
  /** 0 tells the server nothing. */
  #committedLsn = 0;
  #timer: Timer | null = null;
  #isClosed = false;

  /** Starts the stream, and owns the connection. */
  constructor(
    context: PostgresContext,
    connection: Connection,
    { lsn, version, senderTimeoutMs }: ReplicationStart,
  ) {
    this.#context = context;
    this.#connection = connection;
    this.messages = connection.inbox(Math.max(silenceMsMax, senderTimeoutMs));
    const { config } = context;
    const options = [
      "proto_version '1'",
      `publication_names ${quoteText(quoteName(config["publication.name"]))}`,
    ];
    if (version >= 140_000) options.push("messages 'true'");
    const start = `START_REPLICATION SLOT ${quoteName(config["slot.name"])} LOGICAL ${lsnText(lsn)} (${options.join(", ")})`;
    connection.client.connection.once("replicationStart", () => this.#keepAlive());
    connection.client.on("notice", (notice: Told) => this.#endIfUnpublished(notice));
    connection.client.query(this.#command(start));
  }

  /** All before `lsn` is in the log. */
  acknowledge(lsn: number): void {
    this.#committedLsn = lsn;
    this.#sendStatus("plain");
  }

  /** For a keepalive that wants a reply. */
  answer(): void {
    this.#sendStatus("plain");
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#connection.close();
  }

  /** The driver's form of a command that reads its own answers. */
  #command(text: string): Submittable {
    const fail = (cause: unknown): void =>
      this.messages.end(explained("follow PostgreSQL's log", cause));
    const ended = (): void => fail(new Error("the server has ended the stream"));
    const command = {
      submit: (wire: { query(text: string): void }) => wire.query(text),
      handleCopyData: ({ chunk }: { chunk: Buffer }) => {
        try {
          const parsed = parseMessage(chunk);
          if (Array.isArray(parsed)) for (const message of parsed) this.messages.push(message, 100);
          else this.messages.push(parsed, chunk.length + 100);
        } catch (cause) {
          fail(cause);
        }
      },
      handleError: (error: Told) => {
        this.#endIfUnpublished(error);
        fail(error);
      },
      handleCommandComplete: ended,
      handleReadyForQuery: ended,
    };
    return command;
  }

  /** The server has met a change from a time without the publication. From 18 on it only warns, and passes over it. */
  #endIfUnpublished({ routine }: Told): void {
    if (routine !== "get_publication_oid" && routine !== "LoadPublications") return;
    const name = this.#context.config["publication.name"];
    this.messages.end(new GapError(`Changes were made while there was no publication ${name}`));
  }

  /** By a timer, so that the server keeps the stream also while the log takes nothing. */
  #keepAlive(): void {
    const { world, config } = this.#context;
    this.#sendStatus("asking");
    if (!this.#isClosed)
      this.#timer = world.setTimer(config["status.update.interval.ms"], () => this.#keepAlive());
  }

  #sendStatus(kind: "plain" | "asking"): void {
    if (this.#isClosed) return;
    const status = Buffer.alloc(34);
    status.write("r");
    // Written, flushed, applied.
    for (const at of [1, 9, 17]) status.writeBigUInt64BE(BigInt(this.#committedLsn), at);
    status.writeBigInt64BE(BigInt(this.#context.world.now() - Date.UTC(2_000)) * 1_000n, 25);
    status[33] = kind === "asking" ? 1 : 0;
    const wire = this.#connection.client.connection as unknown as {
      sendCopyFromChunk(chunk: Buffer): void;
    };
    wire.sendCopyFromChunk(status);
  }
}
