// A node's two doors without sockets, in virtual time. Left to others: framing, TLS, and the limits of connections.

import type { Door } from "../../../edge/server/door.ts";
import { privateSlice } from "../../../src/bytes/slab-pool.ts";
import { Addresses } from "../../../src/kafka/addresses.ts";
import { AnswerRoom } from "../../../src/kafka/answer-room.ts";
import { Budget } from "../../../src/kafka/budget.ts";
import { Dispatcher, readHead, type Client } from "../../../src/kafka/dispatcher.ts";
import { Logins } from "../../../src/kafka/sasl/logins.ts";
import { Session } from "../../../src/kafka/sasl/session.ts";
import { Services } from "../../../src/kafka/services.ts";
import type { RunningNode } from "../../../src/node/node.ts";
import { Crowd } from "../../../src/sockets/crowd.ts";
import type { World } from "../../../src/world.ts";
import { answerOf, requestBytes, type Asked } from "../../kafka/wire-client.ts";

export interface HttpAsked {
  readonly method: "GET" | "POST" | "PUT" | "DELETE";
  readonly headers?: Record<string, string>;
  readonly body?: string;
}

/** Not by Door.fetch(): the streams of a Request do not run in virtual time. */
export async function askHttp(
  door: Pick<Door, "answer">,
  target: string,
  { method, headers = {}, body }: HttpAsked,
) {
  const rest = { read: () => Promise.resolve(null), keep: nothing, onGone: nothing };
  const whole = () => new TextEncoder().encode(body);
  const answer = await door.answer({
    method,
    target,
    headers: { host: "memory", "content-type": "application/json", ...headers },
    body: body === undefined ? null : { ...rest, whole, cancel: nothing },
    ip: "127.0.0.1",
    address: "127.0.0.1",
    signal: new AbortController().signal,
  });
  const text =
    typeof answer.body === "string"
      ? answer.body
      : new TextDecoder().decode(answer.body as Uint8Array);
  return { status: answer.status, headers: answer.headers, text };
}

export class KafkaDoor {
  readonly #services: Services;
  readonly #dispatcher: Dispatcher;

  constructor({ broker, security }: RunningNode, world: World, role: "broker" | "gateway") {
    const place = { host: "memory", port: 9092 };
    const told = role === "gateway" ? { gateway: place } : { advertise: place };
    const addresses = new Addresses(broker, told);
    this.#services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
    this.#dispatcher = new Dispatcher(this.#services, (work) => world.defer(work));
  }

  /** A new connection, which takes further requests while some are under way. `signal`: it has closed. */
  connect(signal = new AbortController().signal): (asked: Asked) => Promise<unknown> {
    const { world, security } = this.#services;
    const session = new Session(new Logins(security, Infinity), { remoteAddress: "" });
    const answerRoom = new AnswerRoom(world, new Crowd(Infinity));
    const client = { budget: new Budget(world), session, signal, answerRoom } as Client;
    return async (asked) => {
      const frame = privateSlice(new Uint8Array(requestBytes(asked).subarray(4)));
      const { parts } = await this.#dispatcher.answer(readHead(frame.bytes), frame, client);
      return answerOf(asked, Buffer.concat(parts).subarray(4));
    };
  }
}

function nothing(): void {}
