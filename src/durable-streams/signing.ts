// What the cluster's one seed signs: webhooks, with Ed25519, and the tokens by which a woken worker answers.

import { Buffer } from "node:buffer";
import { createHash, createHmac, createPrivateKey, sign, timingSafeEqual } from "node:crypto";
import { nodeKeyOf, type NodeKey } from "../node-key.ts";
import type { Subscription } from "./catalog-table.ts";

/** An Ed25519 key in PKCS #8 is these bytes and its 32 own (RFC 8410, section 7). */
const pkcs8Head = Buffer.from("302e020100300506032b657004220420", "hex");

export class Signer {
  /** The public key (RFC 8037). */
  readonly jwk: Readonly<Record<"kty" | "crv" | "x" | "kid" | "use" | "alg", string>>;
  readonly #seed: string;
  readonly #key: NodeKey;

  constructor(seed: string) {
    this.#seed = seed;
    const key = Buffer.concat([pkcs8Head, this.#digest("webhooks")]);
    this.#key = nodeKeyOf(createPrivateKey({ key, format: "der", type: "pkcs8" }));
    // Members in the order of a thumbprint (RFC 7638).
    const members = { crv: "Ed25519", kty: "OKP", x: this.#key.publicKey };
    const thumbprint = createHash("sha256").update(JSON.stringify(members)).digest("base64url");
    this.jwk = { ...members, kid: `ds_${thumbprint}`, use: "sig", alg: "EdDSA" };
  }

  /** The header Webhook-Signature. `now`: ms since the epoch. */
  signature(body: string, now: number): string {
    const seconds = Math.floor(now / 1_000);
    const signed = sign(null, Buffer.from(`${seconds}.${body}`), this.#key.privateKey);
    return `t=${seconds},kid=${this.jwk.kid},ed25519=${signed.toString("base64url")}`;
  }

  token({ nonce, generation }: Pick<Subscription, "nonce" | "generation">): string {
    return `${generation}.${this.#digest(`token ${nonce} ${generation}`).toString("base64url")}`;
  }

  /** For which wake of the subscription the token was made; null: for none. */
  generationOf(token: string, { nonce }: Subscription): number | null {
    const generation = Number(token.split(".")[0]);
    const [given, wanted] = [Buffer.from(token), Buffer.from(this.token({ nonce, generation }))];
    return given.length === wanted.length && timingSafeEqual(given, wanted) ? generation : null;
  }

  #digest(text: string): Buffer {
    return createHmac("sha256", this.#seed).update(text).digest();
  }
}
