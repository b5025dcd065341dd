// How senders of webhooks sign: each an HMAC-SHA256 of the body, most with the time before it.
//
// Sources: GitHub, "Validating webhook deliveries"; Stripe, "Verify webhook signatures manually"; Slack, "Verifying requests
// from Slack"; Standard Webhooks 1.0.0, whose headers Svix calls svix-*. Left to others: whose secret, and the clock
// (webhook-delivery.ts).

import { Buffer } from "node:buffer";
import { createHmac, hash, timingSafeEqual } from "node:crypto";
import { parseKnownNames } from "../../src/bytes/numeric-names.ts";
import type { WebhookScheme } from "../contract/webhook-schemas.ts";
import type { HeaderTable } from "../http/message.ts";

/** What a request's headers claim. */
export interface Claim {
  /** One of them must be right. */
  readonly signatures: readonly string[];
  /** Signed before the body. */
  readonly prefix: string;
  /** Seconds since the epoch, as sent; left out: the scheme signs no time. */
  readonly time?: string;
  /** The same in each delivery of one event. */
  readonly id?: string | undefined;
}

interface Scheme {
  readonly encoding: "hex" | "base64";
  /** The member of a JSON body that names the event, where no header does. */
  readonly idMember?: string;
  claimOf(headers: HeaderTable): Claim;
}

const schemes: Readonly<Record<WebhookScheme, Scheme>> = {
  github: {
    encoding: "hex",
    claimOf: (headers) => ({
      signatures: valuesOf("sha256=", headers["x-hub-signature-256"], ","),
      prefix: "",
      id: headers["x-github-delivery"],
    }),
  },
  stripe: {
    encoding: "hex",
    idMember: "id",
    claimOf({ "stripe-signature": header }) {
      const [time = ""] = valuesOf("t=", header, ",");
      return { signatures: valuesOf("v1=", header, ","), prefix: `${time}.`, time };
    },
  },
  slack: {
    encoding: "hex",
    idMember: "event_id",
    claimOf({ "x-slack-signature": header, "x-slack-request-timestamp": time = "" }) {
      return { signatures: valuesOf("v0=", header, ","), prefix: `v0:${time}:`, time };
    },
  },
  standard: {
    encoding: "base64",
    claimOf(headers) {
      const [id, time, header] = ["id", "timestamp", "signature"].map(
        (name) => headers[`webhook-${name}`] ?? headers[`svix-${name}`] ?? "",
      );
      return { signatures: valuesOf("v1,", header, " "), prefix: `${id}.${time}.`, time, id };
    },
  },
};

export const claimOf = (scheme: WebhookScheme, headers: HeaderTable): Claim =>
  schemes[scheme].claimOf(headers);

/** Slips that would show only when each delivery is refused; null: none. */
export function slipIn(scheme: WebhookScheme, secret: string): string | null {
  if (secret !== secret.trim()) return "begins or ends with a space or a line end";
  const isApiKey = scheme === "stripe" && /^[prs]k_/.test(secret);
  return isApiKey ? "is an API key; the endpoint's signing secret begins with whsec_" : null;
}

/** The key that a secret stands for, as its sender shows it; null: it is none. */
export function keyOf(scheme: WebhookScheme, secret: string): Uint8Array | null {
  if (scheme !== "standard") return Buffer.from(secret);
  const base64 = /^(?:whsec_)?([A-Za-z0-9+/]{16,}={0,2})$/.exec(secret)?.[1];
  return base64 === undefined ? null : Buffer.from(base64, "base64");
}

interface Delivery {
  readonly claim: Claim;
  readonly body: Uint8Array;
}

/** In a time that tells nothing of the right signature. */
export function isSigned(scheme: WebhookScheme, { claim, body }: Delivery, key: Uint8Array) {
  const hmac = createHmac("sha256", key).update(claim.prefix, "latin1").update(body);
  const right = Buffer.from(hmac.digest(schemes[scheme].encoding));
  return claim.signatures
    .map((signature) => Buffer.from(signature))
    .some((sent) => sent.length === right.length && timingSafeEqual(sent, right));
}

/** The same for each delivery of one event. Without an id, only the very same request is taken for the same event. */
export function eventOf(scheme: WebhookScheme, { claim, body }: Delivery): string {
  const { idMember } = schemes[scheme];
  const id = claim.id || (idMember && memberOf(body, idMember));
  return hash("sha256", id || Buffer.concat([Buffer.from(claim.prefix), body]), "base64url");
}

function memberOf(body: Uint8Array, name: string): string | undefined {
  try {
    const found = (parseKnownNames(new TextDecoder().decode(body)) as Record<string, unknown>)[
      name
    ];
    return typeof found === "string" ? found : undefined;
  } catch {
    return undefined;
  }
}

function valuesOf(start: string, header: string | undefined, separator: string): string[] {
  return (header ?? "")
    .split(separator)
    .map((part) => part.trim())
    .filter((part) => part.startsWith(start))
    .map((part) => part.slice(start.length));
}
