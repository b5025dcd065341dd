// The URL of a subscription: one signed request, and what came of it.
//
// Left to others: which addresses may be called (outbound.ts), what an answer means (verdict.ts).

import { membersIn } from "../bytes/numeric-names.ts";
import { encodeUtf8 } from "../bytes/unicode.ts";
import { OutboundError, type Outbound } from "../outbound.ts";
import { unseal } from "../sealed-secrets.ts";
import { version } from "../version.ts";
import type { World } from "../world.ts";
import { messageId, signedHeaders } from "./signature.ts";
import type { Subscription } from "./subscription.ts";
import { isSuccess, retryAfterMs, type Place } from "./verdict.ts";

/** One request, as GET .../attempts shows it. */
export interface Attempt {
  /** Its webhook-id. */
  readonly id: string;
  /** When it began, ms since the Unix epoch. */
  readonly time: number;
  readonly tookMs: number;
  /** From 1. */
  readonly attempt: number;
  readonly records: number;
  readonly first: Place | null;
  /** null: there was no answer. */
  readonly status: number | null;
  /** Why there was no answer, or the beginning of one that is no success. */
  readonly error: string | null;
}

export interface Outcome {
  readonly attempt: Attempt;
  /** The answer's body. */
  readonly text: string;
  readonly retryAfterMs: number;
}

export interface TargetParts {
  readonly world: World;
  readonly outbound: Outbound;
  /** The folder of seal.key. */
  readonly secrets: string | null;
}

const errorCharsMax = 200;
const statusSuffices = (status: number): boolean => status !== 207;

export class Target {
  readonly #parts: TargetParts;
  readonly #subscription: Subscription;
  readonly #url: URL;
  readonly #secrets: readonly { readonly secret: string; readonly until: number }[];

  /** Throws where this node cannot unseal it. */
  constructor(parts: TargetParts, subscription: Subscription) {
    const { url, secret, previous } = subscription;
    this.#parts = parts;
    this.#subscription = subscription;
    this.#url = new URL(unseal(url, parts.secrets));
    this.#secrets = [{ secret, until: Infinity }, ...(previous === null ? [] : [previous])].map(
      (one) => ({ ...one, secret: unseal(one.secret, parts.secrets) }),
    );
  }

  /** The same records give the same webhook-id and the same bytes. Never rejects. */
  deliver(records: readonly (Place & { readonly text: string })[], attempt: number) {
    const { id, name, settings } = this.#subscription;
    const texts = records.map(({ text }) => text).join(",");
    const [{ topic, partition, offset }] = records;
    return this.#post(
      `{"subscription":"${name}","ordered":"${settings.ordered}","records":[${texts}]}`,
      {
        // With the texts: a topic that was made anew has the same places.
        id: messageId(id, texts),
        attempt,
        records: records.length,
        first: { topic, partition, offset },
      },
    );
  }

  /** A delivery without records. Never rejects. */
  test(): Promise<Outcome> {
    const { name, settings } = this.#subscription;
    const body = { subscription: name, ordered: settings.ordered, test: true, records: [] };
    const id = messageId(this.#parts.world.randomBytes(16).join());
    return this.#post(JSON.stringify(body), { id, attempt: 1, records: 0, first: null });
  }

  async #post(
    text: string,
    about: Pick<Attempt, "id" | "attempt" | "records" | "first">,
  ): Promise<Outcome> {
    const { world, outbound } = this.#parts;
    const [time, began, body] = [world.now(), world.monotonic(), encodeUtf8(text)];
    const secrets = this.#secrets.filter(({ until }) => time < until).map(({ secret }) => secret);
    const headers = {
      ...signedHeaders({ id: about.id, body }, secrets, time),
      "content-type": "application/json",
      "user-agent": `Rivulet/${version}`,
      "rivulet-attempt": String(about.attempt),
    };
    const { timeoutMs } = this.#subscription.settings;
    const answer = await outbound
      .send(this.#url, { method: "POST", headers, body, timeoutMs, statusSuffices })
      .catch((thrown: unknown) => thrown as OutboundError);
    const made = { ...about, time, tookMs: Math.round(world.monotonic() - began) };
    if (answer instanceof OutboundError)
      return {
        attempt: { ...made, status: null, error: answer.message },
        text: "",
        retryAfterMs: 0,
      };
    const { status } = answer;
    const error = isSuccess(status) ? null : errorIn(answer);
    return {
      attempt: { ...made, status, error },
      text: answer.text,
      retryAfterMs: retryAfterMs(answer.headers["retry-after"], world.now()),
    };
  }
}

function errorIn({ status, text }: { readonly status: number; readonly text: string }): string {
  if (status >= 300 && status < 400) return "Redirects are not followed";
  const { error } = membersIn(text);
  const told = typeof error === "string" ? error : text;
  // Through bytes: a slice would keep the whole answer alive.
  return new TextDecoder().decode(encodeUtf8(told.slice(0, errorCharsMax)));
}
