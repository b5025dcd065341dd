// How the messages of a tail of many topics travel: over a WebSocket, with credits and pings, or as server-sent events.

import { Buffer } from "node:buffer";
import { codes, Fault, granted, type Refusal } from "../../../src/errors.ts";
import { retryLine, tailTimes } from "../../contract/names.ts";
import type { HttpAnswer, LiveLine, LiveSource } from "../../http/message.ts";
import {
  acceptWebSocket,
  closeCodes,
  ServerWebSocket,
  wantsWebSocket,
} from "../../http/websocket.ts";
import type { Deadline } from "../deadlines.ts";
import { respond } from "../response-headers.ts";
import { respondWithEvents } from "../tail.ts";
import { TopicChoice } from "./choice.ts";
import { creditMax, type ManyTopicsCall } from "./route.ts";
import { Tails, type Beginning, type Channel, type Message } from "./tails.ts";

/** Pings in a row that may go unanswered. */
const unansweredMax = 2;
const creditMessage = /^\s*\{\s*"credit"\s*:\s*(\d{1,7})\s*\}\s*$/;
/** What client libraries send to see whether the line lives, as a browser has no ping frames. */
const heartbeatMessage = /^(|"?(ping|heartbeat)"?|\{\s*"\w+"\s*:\s*"(ping|heartbeat)".*\})$/is;
/** Between answers to heartbeats, at least: a cursor may be a thousand times as long as they are. */
const heartbeatGapMs = 250;

/** Throws a Fault for what cannot be followed. */
export async function answerManyTopics(call: ManyTopicsCall): Promise<HttpAnswer> {
  const { context } = call;
  const accepted = wantsWebSocket(context.headers) ? acceptWebSocket(context.request) : null;
  if (typeof accepted === "string") {
    call.setHeader("sec-websocket-version", "13");
    throw new Fault("invalid_request", accepted);
  }
  const choice = new TopicChoice(call);
  if (accepted === null && call.query.credit !== undefined)
    throw new Fault("invalid_request", "credit is for WebSockets");
  const beginning = { choice, ...(await choice.begin()) };
  granted(call.lapsed());
  if (accepted === null) return respondWithEvents(call, (line) => asEvents(call, line, beginning));
  Object.assign(context.ownHeaders, accepted);
  return respond(context, { status: 101, type: null }, (line) =>
    new SocketChannel(call, line, beginning.choice).begin(beginning),
  );
}

function asEvents(call: ManyTopicsCall, line: LiveLine, beginning: Beginning): LiveSource {
  let before = retryLine();
  const channel = {
    hasRoom: true,
    send({ members, records, cursor }: Message) {
      const start = Buffer.from(`${before}id: ${cursor}\ndata: `);
      before = "";
      channel.hasRoom = line.write(Buffer.concat([start, ...jsonOf(members, records), eventEnd]));
    },
    end: () => line.end(),
  };
  const tails = new Tails(call, beginning.choice, channel);
  tails.begin(beginning);
  return {
    drained() {
      channel.hasRoom = true;
      tails.resume();
    },
    left: () => tails.left(),
  };
}

class SocketChannel implements Channel {
  readonly #call: ManyTopicsCall;
  readonly #socket: ServerWebSocket;
  readonly #tails: Tails;
  readonly #nextPing: Deadline = { dueAt: 0, expire: () => this.#ping() };
  /** Messages of records that may still be sent. */
  #credit: number;
  #unanswered = 0;
  /** Of the last message. */
  #cursor: string | null = null;
  #heartbeatAnsweredAt = -Infinity;

  constructor(call: ManyTopicsCall, line: LiveLine, choice: TopicChoice) {
    this.#call = call;
    this.#credit = call.query.credit ?? Infinity;
    this.#tails = new Tails(call, choice, this);
    this.#socket = new ServerWebSocket(line, {
      message: (text) => this.#heed(text),
      drained: () => this.#tails.resume(),
      closed: () => {
        call.services.deadlines.remove(this.#nextPing);
        this.#tails.left();
      },
    });
  }

  begin(beginning: Beginning): LiveSource {
    this.#awaitPing();
    this.#tails.begin(beginning);
    return this.#socket;
  }

  get hasRoom(): boolean {
    return this.#credit > 0 && this.#socket.hasRoom;
  }

  send({ members, records, cursor }: Message): void {
    if (records !== undefined) this.#credit -= 1;
    this.#cursor = cursor;
    this.#socket.send(jsonOf({ ...members, cursor }, records));
  }

  end(why: Refusal | null): void {
    const { serviceRestart, tryAgainLater, policyViolation, internalError } = closeCodes;
    if (this.#call.services.closing.aborted) this.#socket.close(serviceRestart, "shutting_down");
    else if (why === null) this.#socket.close(tryAgainLater, "overloaded");
    else if (codes[why.code].retryable) this.#socket.close(tryAgainLater, why.code);
    else this.#socket.close(codes[why.code].http < 500 ? policyViolation : internalError, why.code);
  }

  #heed(text: string): void {
    if (heartbeatMessage.test(text.trim())) return this.#answerHeartbeat();
    const more = Number(creditMessage.exec(text)?.[1]);
    if (!(more <= creditMax) || this.#credit === Infinity) {
      const reason = `The only messages are ping, and {"credit": 0 to ${creditMax}}, where the URL has credit=`;
      return this.#socket.close(closeCodes.policyViolation, reason);
    }
    const wasSpent = this.#credit === 0;
    this.#credit += more;
    if (wasSpent) this.#tails.resume();
  }

  #answerHeartbeat(): void {
    const [now, cursor] = [this.#call.services.world.monotonic(), this.#cursor];
    if (cursor === null || !this.#socket.hasRoom) return;
    if (now - this.#heartbeatAnsweredAt < heartbeatGapMs) return;
    this.#heartbeatAnsweredAt = now;
    this.#socket.send(jsonOf({ type: "checkpoint", cursor }, undefined));
  }

  #ping(): void {
    this.#unanswered = this.#socket.isHeard ? 0 : this.#unanswered + 1;
    if (this.#unanswered === unansweredMax)
      return this.#socket.close(closeCodes.internalError, "Pings were not answered");
    this.#socket.isHeard = false;
    this.#awaitPing();
    this.#socket.ping();
  }

  #awaitPing(): void {
    const { deadlines, world } = this.#call.services;
    this.#nextPing.dueAt = world.monotonic() + tailTimes.commentMs;
    deadlines.add(this.#nextPing);
  }
}

function jsonOf(members: object, records: Uint8Array | undefined): readonly Uint8Array[] {
  const text = JSON.stringify(members);
  if (records === undefined) return [Buffer.from(text)];
  return [Buffer.from(`${text.slice(0, -1)},"records":[`), records, listEnd];
}

const [listEnd, eventEnd] = [Buffer.from("]}"), Buffer.from("\n\n")];
