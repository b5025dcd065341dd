// POST /streams/{stream}/records: one batch as JSON or Protocol Buffers, or a session of many.

import { Buffer } from "node:buffer";
import { renewGrace } from "../../../../src/leaving.ts";
import type { Stream } from "../../../../src/s2/catalog.ts";
import { s2Error } from "../../../../src/s2/errors.ts";
import { batchLimits, checked, commandOf, hasCommand } from "../../../../src/s2/records.ts";
import type { AppendAck, AppendInput } from "../../../../src/s2/records.ts";
import type { Append } from "../../../../src/s2/sequencing.ts";
import { rowOf } from "../../../../src/s2/streams.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { forCaller } from "../../leaving.ts";
import { objectBytes, objectsIn } from "../../object-turn.ts";
import { endTurn } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import { stepBytesMin } from "../../steps.ts";
import { isProxied } from "../../streamed.ts";
import { payDebt } from "../../throttling.ts";
import { bodyOf, jsonOf, streamFor, type Call } from "./call.ts";
import { appendShape, type AppendJson } from "./shapes.ts";
import { answerSession, formatOf, isProto, Lingering, streamOf } from "./stream-call.ts";
import { protoType, sessionType } from "./stream-call.ts";
import { ackAsProto, frameBytesOf, frameOf, inputOfJson, inputOfProto } from "./wire.ts";
import { messageOf, terminalFrameOf } from "./wire.ts";

/** Of a session, so many are under way at once. */
const framesMax = 256;
/** What a frame takes beside its records: its promises. */
const frameObjects = 8;
const mayBeCut =
  "A proxy may drop parts of an append session over HTTP/1.1: append batch by batch, or use HTTP/2 and a User-Agent that begins with s2-";

export async function append(call: Call): Promise<HttpAnswer> {
  const { http } = call;
  if (http.mediaType === sessionType) {
    const { headers } = http.context;
    // S2's own clients reach a proxy by HTTP/2, of which it drops nothing.
    if (isProxied(headers) && !headers["user-agent"]?.startsWith("s2-"))
      throw s2Error("bad_header", mayBeCut);
    const acks = appendSession(call, await streamOf(call, "write"));
    return answerSession(call, acks, { type: sessionType, failure: terminalFrameOf });
  }
  streamFor(call, "write");
  const input = checked(
    isProto(http.mediaType)
      ? inputOfProto(await bodyOf(call))
      : inputOfJson((await jsonOf(call, appendShape)) as AppendJson, formatOf(call)),
  );
  http.context.place.add(objectsIn(input.records) * objectBytes);
  const stream = await streamOf(call, "write");
  const ack = await submit(call, stream, { input, session: { hasFailed: false } });
  if (!isProto(http.context.headers["accept"])) return http.json(200, ack);
  return respond(http.context, { status: 200, type: protoType }, ackAsProto(ack));
}

/** Takes its place among the stream's appends before it returns, or throws. */
function submit(
  call: Call,
  stream: Stream,
  { input, session }: Pick<Append, "input" | "session">,
): Promise<AppendAck> {
  const { s2, http } = call;
  if (trims(input)) streamFor(call, "delete");
  const { timestamping } = (rowOf(s2.catalog.recent(), stream) ?? stream).config;
  const append = () => s2.streams.open(stream).appender.append({ input, session, timestamping });
  const command = () => {
    // A session may be hours old.
    if (!http.context.request.signal.aborted) renewGrace(http.services.world.monotonic());
    return append();
  };
  return (hasCommand(input) ? forCaller(http, command) : append()).then((ack) => {
    http.services.metrics.recordsWritten += input.records.length;
    return ack;
  });
}

const trims = ({ records }: AppendInput): boolean =>
  records.some((record) => commandOf(record)?.kind === "trim");

/** Acknowledgements in order, up to the first failure. The frames that are there are appended together. */
async function* appendSession(call: Call, stream: Stream): AsyncGenerator<Uint8Array, void> {
  const { http } = call;
  const session = { hasFailed: false };
  const frames = new Frames(call, new Lingering(call, "write", stream));
  while (await frames.wait()) {
    const acks: Promise<AppendAck>[] = [];
    const place = http.context.place.another();
    try {
      for (let bytes = 0; acks.length < framesMax && bytes < batchLimits.bytesMax;) {
        const frame = frames.take();
        if (frame === null) break;
        const message = await messageOf(frame);
        bytes += message.length;
        http.charge("producer_byte_rate", message.length);
        if (bytes > stepBytesMin) await takeTurn(call, message.length);
        const input = checked(inputOfProto(message));
        const weight = (frameObjects + objectsIn(input.records)) * objectBytes;
        bytes += weight;
        // Turns bound those that have one.
        if (http.context.turn === null && !place.take(message.length + weight))
          throw s2Error("unavailable", "Too many appends of this address are under way");
        acks.push(submit(call, stream, { input, session }));
        acks.at(-1)!.catch(() => undefined);
      }
    } catch (thrown) {
      // Those before it are acknowledged first.
      acks.push(Promise.reject(thrown));
    }
    await Promise.allSettled(acks);
    place.end();
    endTurn(http.context);
    for (const ack of acks) yield frameOf(ackAsProto(await ack));
    await payDebt(http, "producer_byte_rate");
  }
}

/** As a large body does. The turn is for all frames that are appended together. */
async function takeTurn({ http }: Call, heldBytes: number): Promise<void> {
  const { services, context } = http;
  if (context.turn !== null && heldBytes <= stepBytesMin) return;
  const size = { bytes: batchLimits.bytesMax, heldBytes };
  context.turn ??= await services.turns.take(context.request.address, size);
  if (context.turn === null) throw s2Error("unavailable", "Too many large appends wait");
  await http.step();
}

/** The frames of a request's body. */
class Frames {
  readonly #body: Call["http"]["context"]["request"]["body"];
  readonly #lingering: Lingering;
  #bytes: Uint8Array = new Uint8Array();

  constructor({ http }: Call, lingering: Lingering) {
    this.#body = http.context.request.body;
    this.#lingering = lingering;
  }

  /** Until a whole one is here. False: the body is over. */
  async wait(): Promise<boolean> {
    const cancel = (): void => this.#body?.cancel();
    const { signal } = this.#lingering;
    signal.addEventListener("abort", cancel);
    try {
      return await this.#lingering.during(() => this.#fill());
    } finally {
      signal.removeEventListener("abort", cancel);
    }
  }

  /** null: no whole one is here. */
  take(): Uint8Array | null {
    const length = frameBytesOf(this.#bytes);
    if (this.#bytes.length < length) return null;
    const frame = this.#bytes.subarray(0, length);
    const rest = this.#bytes.subarray(length);
    // A small rest would keep all before it, uncounted.
    this.#bytes = rest.length < rest.buffer.byteLength / 2 ? new Uint8Array(rest) : rest;
    return frame;
  }

  async #fill(): Promise<boolean> {
    this.#lingering.check();
    while (this.#bytes.length < frameBytesOf(this.#bytes)) {
      const pieces = [this.#bytes];
      for (let length = this.#bytes.length; length < frameBytesOf(this.#bytes);) {
        this.#body?.keep(length + pieces.length * pieceCostBytes);
        const piece = await this.#body?.read().catch(() => null);
        this.#lingering.check();
        if (!piece && length === 0) return false;
        if (!piece) throw s2Error("bad_frame", "The body ends within a frame");
        pieces.push(piece);
        length += piece.length;
      }
      this.#bytes = Buffer.concat(pieces);
    }
    this.#body?.keep(this.#bytes.length);
    return true;
  }
}

/** What a piece takes beside its bytes: a caller may send them one by one. */
const pieceCostBytes = 100;
