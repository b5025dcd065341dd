// Headers and coding of answers.
//
// The broker's status, of which the headers tell, is asked ten times a second and not for every answer.

import type { Broker } from "../../src/broker/broker.ts";
import type { World } from "../../src/world.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { HeaderTable, HttpAnswer } from "../http/message.ts";
import { encodeText, encodingOf } from "./content-encoding.ts";
import type { RequestContext } from "./request-context.ts";

const statusMs = 100;

export class ResponseHeaders {
  readonly #broker: Broker;
  readonly #world: World;
  #status = { version: "", node: "", term: "", region: "" };
  #readAt = -Infinity;

  constructor(broker: Broker, world: World) {
    this.#broker = broker;
    this.#world = world;
  }

  /** Headers of an answer: the common ones, the context's own, and the media type (null: no body). */
  of(context: RequestContext, type: string | null): HeaderTable {
    const { requestId, ownHeaders, startedAt } = context;
    const now = this.#world.monotonic();
    if (now - this.#readAt >= statusMs) this.#refresh(now);
    const { version, node, term, region } = this.#status;
    const headers: Record<string, string> = {
      "cache-control": "no-cache",
      vary: "Origin, Authorization, Cookie, Accept, Accept-Encoding",
      "x-content-type-options": "nosniff",
      [headerNames.version]: version,
      [headerNames.node]: node,
      [headerNames.term]: term,
      [headerNames.requestId]: requestId,
    };
    if (region !== "") {
      headers[headerNames.region] = region;
      headers[headerNames.tookMs] = String(Math.floor(now - startedAt));
    }
    if (type !== null) headers["content-type"] = labelled(type, context.headers);
    return Object.assign(headers, ownHeaders);
  }

  #refresh(now: number): void {
    this.#readAt = now;
    const { version, nodeId, term, region } = this.#broker.status();
    this.#status = {
      version,
      node: String(nodeId),
      term: String(term),
      region: encodeURIComponent(region ?? ""),
    };
  }
}

/** By media type, the User-Agent that reads it as Latin-1 unless a charset is named. */
const latin1Readers: ReadonlyMap<string, string> = new Map([
  [mediaTypes.events, "python-requests"],
  [mediaTypes.json, "WindowsPowerShell"],
]);

/** Not for all callers: the manual of Microsoft's fetch-event-source has its users compare the whole type. */
function labelled(type: string, asked: HeaderTable): string {
  const reader = latin1Readers.get(type);
  const readsLatin1 = reader !== undefined && asked["user-agent"]?.includes(reader);
  return readsLatin1 ? `${type}; charset=utf-8` : type;
}

/** The answer to a context: the common headers, then the context's own. A text that is worth it is encoded as the
 *  caller likes. */
export function respond(
  context: RequestContext,
  {
    status,
    type,
    isText = false,
  }: { readonly status: number; readonly type: string | null; readonly isText?: boolean },
  body: HttpAnswer["body"],
): HttpAnswer {
  // Not Basic: a browser would ask for a password, and send it unasked from then on.
  if (status === 401) context.ownHeaders["www-authenticate"] ??= 'Bearer realm="rivulet"';
  const isEncodable = typeof body === "string" || (isText && body instanceof Uint8Array);
  // What answers HEAD is never read.
  if (isEncodable && context.request.method !== "HEAD") {
    const encoding = encodingOf(body, context.headers["accept-encoding"]);
    if (encoding !== null) {
      // Not among the context's own: another answer may take this one's place.
      const headers = { ...context.heads.of(context, type), "content-encoding": encoding };
      // The text of a large answer is counted nowhere while it waits for a thread, so the turn lasts until then.
      const { turn } = context;
      context.turn = null;
      return { status, headers, body: encodeText(body, encoding, () => turn?.end()) };
    }
  }
  return { status, headers: context.heads.of(context, type), body };
}
