// The receiving end of a subscription, for any platform whose functions take a Request. An import of its own:
// rivulet/client/push.
//
//   export default { fetch: handler((env) => env.SECRET, (record) => bill(record.json())) };     Workers
//   Deno.serve(handler(secret, (record) => bill(record.json())));                                Deno Deploy
//   export const POST = handler(secret, (record) => bill(record.json()));                        Vercel
//
// Promise: nothing is parsed or handled before its signature and its time are checked (Standard Webhooks 1.0); a record is
// acknowledged when its handler has returned, and only then.

import { fromBase64 } from "./base64.ts";
import { verifiesHmac, wallClock } from "./environment.ts";
import { withJsonAsText } from "./json-as-text.ts";
import { GroupRecord, type GroupRecordJson } from "./group-record.ts";
import { tellError, textOf } from "./on-error.ts";

export type { GroupRecord };

/** "whsec_...", or several while one takes the place of another. undefined, as a variable that is not set gives, is a TypeError. */
export type Secrets = string | undefined | readonly (string | undefined)[];

export interface HandlerOptions {
  /** How far a delivery's time may be from the clock, ms; default 300,000. */
  readonly toleranceMs?: number;
  /** Hears what a handler throws. Default: console.error, which also hears what this throws. */
  readonly onError?: (error: unknown, record: GroupRecord) => void;
}

interface Delivery {
  readonly ordered: string;
  readonly records: readonly GroupRecordJson[];
}

/** Calls `handle` with one record after the other, and with what the platform passes beside the request (a Worker's `env` and
 *  `ctx`; in TypeScript `handler<[Env, ExecutionContext]>`). Answers 204; 207 with the records that are done, when `handle` has
 *  thrown; 401 for a wrong signature. Rejects with TypeError when a secret is none. */
export function handler<Context extends unknown[]>(
  secrets: Secrets | ((...context: Context) => Secrets),
  handle: (record: GroupRecord, ...context: Context) => unknown,
  options: HandlerOptions = {},
): (request: Request, ...context: Context) => Promise<Response> {
  return async (request, ...context) => {
    if (request.method !== "POST")
      return new Response(null, { status: 405, headers: { allow: "POST" } });
    const keys = [typeof secrets === "function" ? secrets(...context) : secrets].flat().map(keyOf);
    const body = await verified(request, keys, options.toleranceMs ?? 300_000);
    if (typeof body === "string") return Response.json({ error: body }, { status: 401 });
    const { ordered, records } = JSON.parse(
      withJsonAsText(new TextDecoder().decode(body)),
    ) as Delivery;
    const ack = [];
    const stopped = new Set<string>();
    let error: string | undefined;
    for (const json of records) {
      const { topic, partition, offset } = json;
      if (stopped.has(`${topic}/${partition}`)) continue;
      const record = new GroupRecord(json);
      try {
        await handle(record, ...context);
        ack.push({ topic, partition, offset });
      } catch (thrown) {
        if (ordered === "partition") stopped.add(`${topic}/${partition}`);
        error ??= textOf(thrown).slice(0, 1_000);
        tellError(options, thrown, record);
      }
    }
    if (error === undefined) return new Response(null, { status: 204 });
    return Response.json({ error, ack }, { status: 207 });
  };
}

/** The body, or why it is not believed. */
async function verified(
  request: Request,
  keys: readonly Uint8Array[],
  toleranceMs: number,
): Promise<Uint8Array | string> {
  const [id, timestamp, signatures] = ["id", "timestamp", "signature"].map((name) =>
    request.headers.get(`webhook-${name}`),
  );
  if (!id || !timestamp || !signatures) return "It has no signature";
  if (!(Math.abs(wallClock() - Number(timestamp) * 1_000) <= toleranceMs))
    return "Its webhook-timestamp is too far from the clock";
  const body = new Uint8Array(await request.arrayBuffer());
  const head = new TextEncoder().encode(`${id}.${timestamp}.`);
  const signed = new Uint8Array(head.length + body.length);
  signed.set(head);
  signed.set(body, head.length);
  // Each costs a pass over the body; a node sends two at most.
  for (const [, signature] of [...signatures.matchAll(/v1,([A-Za-z0-9+/]{43}=)/g)].slice(0, 4))
    for (const key of keys) if (await verifiesHmac(key, fromBase64(signature), signed)) return body;
  return "Its signature is not made with this secret";
}

function keyOf(secret: string | undefined): Uint8Array {
  if (secret === undefined || !/^whsec_[A-Za-z0-9+/]{32,}={0,2}$/.test(secret))
    throw new TypeError(
      "Cannot check deliveries: the secret must be the subscription's, whsec_...",
    );
  return fromBase64(secret.slice("whsec_".length));
}
