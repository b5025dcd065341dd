// The other cluster: questions to one of its nodes, and to the next when that fails.
//
// Promise: every answer is bounded in time and size; the token goes to the given URLs alone, and into no message.

import { Buffer } from "node:buffer";
import { pack } from "msgpackr/pack";
import { bodyOf } from "../bytes/answer-body.ts";
import { parseKnownNames } from "../bytes/numeric-names.ts";
import { Fault, fetchMessageOf, messageOf } from "../errors.ts";
import { withPlainAnswer } from "../plain-answers.ts";
import { isSealed, seal, unseal } from "../sealed-secrets.ts";
import { fetchTrusting } from "../tls/trust.ts";
import { unpackFromStranger } from "../bytes/message-pack.ts";
import {
  exchanges,
  protocolVersion,
  type Answer,
  type Question,
  type RouteName,
  type Verb,
} from "./protocol.ts";
import type { MirrorParts } from "./site.ts";
import type { Endpoint } from "./tables.ts";

/** Rejects with a Fault where a node has refused, and with anything else where none has answered. */
type Send = (
  to: { url: string; route: RouteName; signal: AbortSignal; progressed: () => void },
  body: Uint8Array,
) => Promise<Uint8Array>;
export type Connect = (endpoint: Endpoint) => Send;

const answerMsMax = 30_000;
/** With each so many bytes an answer gets its time anew: on a slow link a full page would never arrive. */
const progressBytes = 65_536;
const answerBytesMax = 64 * 2 ** 20;
/** A committed offset has nine. */
const answerValuesMax = 4_000_000;

export class Remote {
  readonly #parts: MirrorParts;
  /** Its token may be sealed. */
  readonly #from: Endpoint;
  readonly #clusterId: string | null;
  /** Made by the first question, so that a token which cannot be unsealed is told like any other failure. */
  #line: { readonly token: string | null; readonly send: Send } | null = null;
  readonly #stopped: AbortSignal;
  #current = 0;

  constructor(
    parts: MirrorParts,
    { from, clusterId }: { from: Endpoint; clusterId: string | null },
    stopped: AbortSignal,
  ) {
    this.#parts = parts;
    this.#from = from;
    this.#clusterId = clusterId;
    this.#stopped = stopped;
  }

  /** Throws Fault mirror_source_failed. `timeoutMs` holds for each URL. */
  async ask<V extends Verb>(
    verb: V,
    question: Question<V>,
    timeoutMs = answerMsMax,
  ): Promise<Answer<V>> {
    const { urls } = this.#from;
    const { token, send } = (this.#line ??= this.#connect());
    const { route, answer } = exchanges[verb];
    const body = pack({ version: protocolVersion, clusterId: this.#clusterId, verb, question });
    const first = this.#current;
    let why = "";
    for (let tries = 0; tries < urls.length; tries += 1) {
      this.#current = (first + tries) % urls.length;
      const url = urls[this.#current];
      try {
        const read = unpackFromStranger(
          await this.#within(timeoutMs, (signal, progressed) =>
            send({ url, route, signal, progressed }, body),
          ),
          answerValuesMax,
        );
        if (!read.ok)
          throw new Fault(
            "mirror_source_failed",
            `Its answer to ${verb} is no MessagePack of at most ${answerValuesMax} values`,
          );
        return answer(read.value, verb) as Answer<V>;
      } catch (thrown) {
        const message = fetchMessageOf(thrown);
        // A refusal says more than the silence of another node.
        if (thrown instanceof Fault && thrown.code === "node_unreachable") why ||= message;
        else if (thrown instanceof Fault) why = `${url}: ${message}`;
        else why ||= `No answer from ${url} (${message})`;
      }
    }
    this.#current = first;
    throw new Fault(
      "mirror_source_failed",
      (token ? why.replaceAll(token, "...") : why).slice(0, 600),
    );
  }

  #connect() {
    const from = unsealed(this.#parts, this.#from);
    return { token: from.token, send: (this.#parts.connect ?? overHttp)(from) };
  }

  async #within<T>(
    ms: number,
    work: (signal: AbortSignal, progressed: () => void) => Promise<T>,
  ): Promise<T> {
    this.#stopped.throwIfAborted();
    const own = new AbortController();
    const abort = (): void => own.abort(new Error("it is silent"));
    let timer = this.#parts.world.setTimer(ms, abort);
    this.#stopped.addEventListener("abort", abort);
    try {
      return await work(own.signal, () => {
        timer.cancel();
        timer = this.#parts.world.setTimer(ms, abort);
      });
    } finally {
      timer.cancel();
      this.#stopped.removeEventListener("abort", abort);
    }
  }
}

/** As a row holds it. Throws invalid_config for a seal.key that is too short. */
export function sealed({ secrets = null, warn }: MirrorParts, endpoint: Endpoint): Endpoint {
  if (endpoint.token === null) return endpoint;
  try {
    const token = seal(endpoint.token, secrets);
    if (!isSealed(token))
      warn("A mirror's key is stored unencrypted: give all nodes a seal.key in --secrets", {});
    return { ...endpoint, token };
  } catch (thrown) {
    throw new Fault("invalid_config", `Cannot seal the mirror's key: ${messageOf(thrown)}`);
  }
}

/** Throws mirror_source_failed where this node lacks the seal.key. */
export function unsealed({ secrets = null }: MirrorParts, endpoint: Endpoint): Endpoint {
  try {
    return { ...endpoint, token: endpoint.token && unseal(endpoint.token, secrets) };
  } catch (thrown) {
    const detail = `Cannot use the mirror's key: ${messageOf(thrown)}`;
    throw new Fault("mirror_source_failed", detail);
  }
}

/** Throws invalid_request, without repeating what may be a secret. */
export function checkEndpoint({ urls, token, ca }: Endpoint): void {
  if (urls.length === 0 || urls.length > 16 || !urls.every(isOrigin))
    throw invalid("1 to 16 URLs like https://host:7480 are wanted, without user or path");
  if (token !== null && !/^[!-~]{1,4096}$/.test(token))
    throw invalid("a token is one word of at most 4,096 characters");
  // It would be unsealed, and sent wherever the caller says.
  if (token !== null && isSealed(token)) throw invalid("a token is given as it is, not sealed");
  if (token !== null && !urls.every(isPrivate))
    throw invalid("a token leaves this machine by https only");
  if (ca !== null && (ca.length > 16_384 || !/^(sha256:|-----BEGIN CERTIFICATE-----)/.test(ca)))
    throw invalid("its authority must be sha256:HEX, or at most 16 KB of PEM");
  // It is stored unsealed.
  if (ca?.includes("PRIVATE KEY") === true) throw invalid("its authority holds a private key");
}

const invalid = (what: string) =>
  new Fault("invalid_request", `Cannot reach the other cluster: ${what}`);
const isOrigin = (url: string) => /^https?:\/\/[^/\\@?#\s]{1,255}$/.test(url) && URL.canParse(url);
const isPrivate = (url: string) =>
  /^https:|^http:\/\/(localhost|127(\.\d+){3}|\[::1\])(:\d+)?$/.test(url);

const overHttp: Connect = ({ token, ca }) => {
  let request: ReturnType<typeof fetchTrusting> | undefined;
  const headers = {
    "content-type": "application/vnd.msgpack",
    ...(token !== null && { authorization: `Bearer ${token}` }),
  };
  return async ({ url, route, signal, progressed }, bytes) => {
    request ??= ca === null ? fetch : fetchTrusting(ca);
    const body = new Uint8Array(bytes);
    const init = withPlainAnswer({ method: "POST", headers, body, signal, redirect: "error" });
    const response = await request(`${url}/v1/mirroring/${route}`, init);
    const answer = await bodyOf(response, answerBytesMax, (at, length) => {
      if ((at % progressBytes) + length >= progressBytes) progressed();
    });
    if (response.ok) return answer;
    const isProblem = response.headers.get("content-type")?.includes("problem+json") === true;
    if (!isProblem) throw new Error(`status ${response.status}; is a Rivulet node there?`);
    const { detail, code } = parseKnownNames(Buffer.from(answer).toString()) as Record<
      string,
      string
    >;
    throw new Fault(
      "mirror_source_failed",
      code === "mirror_source_failed" ? detail : `${detail} (${code})`,
    );
  };
};
