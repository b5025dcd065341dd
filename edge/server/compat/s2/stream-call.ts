// What appends and reads have in common: the stream that they find or make, the forms that they speak, and sessions.

import type { Action } from "../../../../src/authorize.ts";
import { granted } from "../../../../src/errors.ts";
import type { Stream } from "../../../../src/s2/catalog.ts";
import { s2Error, s2ErrorOf, type S2Error } from "../../../../src/s2/errors.ts";
import { topicOf } from "../../../../src/s2/names.ts";
import { unknownStream } from "../../../../src/s2/streams.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { LongPoll } from "../../long-poll.ts";
import { respond } from "../../response-headers.ts";
import { readableOf } from "../../streamed.ts";
import { headerJsonOf, payForMutation, streamFor, type Call } from "./call.ts";
import { streamConfigShape, supported } from "./shapes.ts";
import type { Format } from "./wire.ts";

export const sessionType = "s2s/proto";
export const protoType = "application/protobuf";

export const isProto = (types = ""): boolean => /^application\/(?:x-)?protobuf/i.test(types);

/** The call's stream, made now if its basin says so and the caller may. */
export async function streamOf(call: Call, action: "write" | "read" | "describe"): Promise<Stream> {
  const { s2, http } = call;
  const name = streamFor(call, action);
  if (http.context.headers["s2-encryption-key"] !== undefined)
    throw s2Error("invalid", "s2-encryption-key is not supported: encrypt the bodies yourself");
  const found = await s2.streams.recent(name);
  if (found !== null) return found;
  const { config } = s2.catalog.known().activeBasin(name.basin);
  if (!(action === "write" ? config.create_stream_on_append : config.create_stream_on_read))
    throw unknownStream(name);
  streamFor(call, "create");
  const given = supported(headerJsonOf(call, "s2-stream-config", streamConfigShape));
  await payForMutation(call);
  return (await s2.streams.provision(name, { mode: "keep", config: given, requestHash: null })).row;
}

export function formatOf({ http }: Call): Format {
  const format = http.context.headers["s2-format"] ?? "raw";
  if (format === "raw" || format === "base64") return format === "raw" ? "utf8" : format;
  throw s2Error("bad_header", "s2-format must be raw or base64");
}

/** A call that stays open: it is one of those who wait, and ends with its caller's right or the node. */
export class Lingering {
  /** Aborted: it is to end. */
  readonly signal: AbortSignal;
  readonly #call: Call;
  readonly #poll: LongPoll;
  readonly #action: Action;
  readonly #topic: string;

  constructor(call: Call, action: Action, { basin, name }: Stream) {
    this.#call = call;
    this.#poll = new LongPoll(call.http, Infinity);
    this.#action = action;
    this.#topic = topicOf(basin, name);
    this.signal = this.#poll.signal;
  }

  /** What `wait` gives, if the caller still may have it. */
  async during<T>(wait: () => Promise<T>): Promise<T> {
    const outcome = await this.#poll.during(wait, () => this.#forbidden());
    granted(this.#call.http.lapsed() ?? this.#forbidden());
    return outcome;
  }

  /** Throws if it is to end. */
  check(): void {
    if (this.#call.http.context.request.signal.aborted)
      throw s2Error("client_hangup", "The caller has left");
    if (this.signal.aborted)
      throw s2Error("unavailable", "The node stops or is crowded; connect anew");
  }

  #forbidden() {
    const { http } = this.#call;
    const topic = { type: "topic", name: this.#topic } as const;
    return http.may(this.#action, topic) ? null : http.forbidden(this.#action, topic);
  }
}

/** An answer whose pieces are made as the caller takes them. What they throw becomes the last piece. */
export function answerSession(
  { http }: Call,
  pieces: AsyncGenerator<Uint8Array, void>,
  form: { readonly type: string; failure(error: S2Error): Uint8Array },
): HttpAnswer {
  async function* all() {
    try {
      yield* pieces;
    } catch (thrown) {
      yield form.failure(s2ErrorOf(thrown));
    }
  }
  http.setHeader("cache-control", "no-cache, no-transform");
  http.setHeader("x-accel-buffering", "no");
  return respond(http.context, { status: 200, type: form.type }, readableOf(all()));
}
