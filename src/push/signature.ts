// Secrets and signatures as Standard Webhooks 1.0 has them (standardwebhooks.com), the symmetric kind.

import { Buffer } from "node:buffer";
import { createHash, createHmac } from "node:crypto";
import type { World } from "../world.ts";

const prefix = "whsec_";

export const newSecret = (world: World): string =>
  prefix + Buffer.from(world.randomBytes(32)).toString("base64");

/** The same parts give the same id, at every node. */
export const messageId = (...parts: readonly string[]): string =>
  `msg_${createHash("sha256").update(parts.join("\n")).digest("base64url").slice(0, 27)}`;

/** The three headers of one attempt, with a signature for each secret. `now`: ms since the Unix epoch. */
export function signedHeaders(
  { id, body }: { readonly id: string; readonly body: Uint8Array },
  secrets: readonly string[],
  now: number,
): Record<string, string> {
  const timestamp = String(Math.floor(now / 1_000));
  const signatures = secrets.map((secret) => {
    const hmac = createHmac("sha256", Buffer.from(secret.slice(prefix.length), "base64"));
    return `v1,${hmac.update(`${id}.${timestamp}.`).update(body).digest("base64")}`;
  });
  return {
    "webhook-id": id,
    "webhook-timestamp": timestamp,
    "webhook-signature": signatures.join(" "),
  };
}
