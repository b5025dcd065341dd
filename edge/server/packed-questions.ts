// Questions in MessagePack, as mirrors and backups ask them: one route for reads, one for changes.
//
// Promise: a caller whose right has ended begins nothing and is shown no read; a change that was made is not told as refused.

import { refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { RouteName } from "../../src/mirror/protocol.ts";
import type { Asker } from "../../src/mirror/source.ts";
import type { HttpAnswer } from "../http/message.ts";
import { recordsInTurn } from "./page.ts";
import { endTurn } from "./request-context.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";

const messagePack = "application/vnd.msgpack";
/** The largest batch, and the words around it. */
const questionBytesMax = limits.requestBodyBytesMax + 1_024;

export const packedRoute = {
  method: "POST",
  resource: "cluster",
  bodies: { [messagePack]: null },
  answers: { 200: { description: "The answer", shape: null, mediaType: messagePack } },
} as const;

interface Answerer {
  answer(name: RouteName, body: Uint8Array, by: Required<Asker>): Promise<Uint8Array>;
}

/** `load`: called when the body is here. */
export async function answerPacked(
  call: RouteContext,
  name: RouteName,
  { load, bytesMax = questionBytesMax }: { load: () => Promise<Answerer>; bytesMax?: number },
): Promise<HttpAnswer> {
  const { caller, context } = call;
  if (call.mediaType !== messagePack)
    return call.refuse(refuse("unsupported_media_type", `The body must be ${messagePack}`));
  const body = await call.body(questionBytesMax);
  if (!(body instanceof Uint8Array)) return call.refuse(body);
  if (body.length > bytesMax)
    return call.refuse(refuse("body_too_large", `A body of this route may have ${bytesMax} bytes`));
  endTurn(context);
  context.request.body?.keep(body.length);
  const answerer = await load();
  const lapsed = call.lapsed();
  if (lapsed !== null) return call.refuse(lapsed);
  const by = { caller, signal: context.request.signal, records: recordsInTurn(call) };
  const answer = await answerer.answer(name, body, by);
  call.charge("consumer_byte_rate", answer.length);
  const ended = name === "reads" ? call.lapsed() : null;
  if (ended !== null) return call.refuse(ended);
  return respond(context, { status: 200, type: messagePack }, answer);
}
