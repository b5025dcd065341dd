// Tokens: JWTs that any node checks without asking another.
//
//   kind      signed by          iss              comes as
//   token     a signing key      the key's name   Authorization: Bearer, OAUTHBEARER
//   oidc      an OIDC provider   its URL          the same
//   session   a node             session:NODE     a cookie
//   ticket    a node             ticket:NODE      ?ticket= of a tail
//
// Promise: none is taken in the place of another kind; a session or a ticket is stored nowhere, and ends with what it was
// made from and with its node's membership. Left to others: counting failures (whoever asks).

import type { Credential, Origin, Right } from "../authorize.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { NodeKey } from "../node-key.ts";
import { tokenTimes } from "../token-times.ts";
import { badToken, loadJose, peekJwt, verifyJwt, wrongToken } from "./jwt.ts";
import { Oidc } from "./oidc.ts";
import { originOf, revocationCheck } from "./origins.ts";
import { isSubject } from "./principals.ts";
import { providerOfIssuer } from "./providers.ts";
import { rightsFault } from "./rights.ts";
import type { Authenticated, Security } from "./security.ts";
import { signingKeysOf } from "./signing-keys.ts";
import { TokenCache } from "./token-cache.ts";

/** This node among the others. */
export interface TokenParts {
  readonly nodeId: number;
  readonly key: NodeKey;
  clusterId(): string;
  /** NodeKey.publicKey; null: it is no member. */
  publicKeyOf(nodeId: number): string | null;
  readonly clientSecretOf: (provider: string) => string | undefined;
}

type NodeTokenKind = "session" | "ticket";
export type TokenUse = NodeTokenKind | "bearer";

export interface Issued {
  readonly ok: true;
  readonly text: string;
  /** Ms since the Unix epoch. */
  readonly expiresAt: number;
}

/** What a session or a ticket says of its holder. */
type Holder = Pick<Credential, "principal" | "subject" | "clientId" | "narrowed"> & {
  readonly origin: Origin;
};

const tokenCharsMax = 16_384;
/** Browsers keep cookies of 4,096 bytes, with their name. */
const issuedCharsMax = 3_900;
/** Failed checks for all addresses together that fail too often, at 0.16 ms each. A token cannot be guessed, so their
 *  limit only saves time, and one bad client behind a NAT should not lock out the others. */
const spareChecksPerSecond = 300;
/** A longer token counts as several: 15 KB of brackets took 5 ms. */
const charsPerCheck = 1_024;
const compactForm = /^[\w-]+\.[\w-]+\.[\w-]+$/;

export class Tokens {
  readonly oidc: Oidc;
  readonly #security: Security;
  readonly #parts: TokenParts;
  readonly #cache = new TokenCache();
  /** A thousand functions may bring the same new token at once. */
  readonly #pending = new Map<string, Promise<Authenticated>>();
  #spare = { second: -1, left: 0 };

  constructor(security: Security, parts: TokenParts) {
    this.#security = security;
    this.#parts = parts;
    this.oidc = new Oidc(security, parts.clientSecretOf);
  }

  /** The `aud` of this cluster's tokens. */
  get audience(): string {
    return this.#parts.clusterId();
  }

  /** No promise for a token that was seen before, which passes even from an address that fails too often. Never rejects. */
  check(text: string, host: string, use: TokenUse): Authenticated | Promise<Authenticated> {
    const { world, failures } = this.#security;
    const known = this.#cache.get(text, world.now());
    if (known !== undefined) return useOf(known) === use ? known : wrongToken;
    const limited = failures.refusal(host);
    const spare = limited && this.#spareNow();
    if (limited !== null && spare!.left <= 0) return limited;
    if (text.length > tokenCharsMax)
      return limited ?? badToken(`it may have ${tokenCharsMax} characters`);
    if (!compactForm.test(text)) return limited ?? wrongToken;
    const checks = Math.ceil(text.length / charsPerCheck);
    if (spare !== null) spare.left -= checks;
    const pending = this.#pending.get(text) ?? this.#learn(text);
    return pending.then((found) => {
      if ("ok" in found) return limited ?? found;
      if (spare !== null) spare.left += checks;
      return useOf(found) === use ? found : wrongToken;
    });
  }

  /** A session or a ticket with the credential's rights, for ttlMs or until the credential expires. Refuses invalid_request. */
  async issue(kind: NodeTokenKind, from: Credential, ttlMs: number): Promise<Issued | Refusal> {
    const origin = originOf(this.#security, from);
    if (origin === null || from.mechanism === kind)
      return refuse("invalid_request", `A ${kind} is made from an API key or a token`);
    const { principal, subject, clientId, narrowed } = from;
    const holder: Holder = { principal, subject, clientId, narrowed, origin };
    const now = this.#security.world.now();
    const [iat, exp] = [now, Math.min(now + ttlMs, from.expiresAt)].map((ms) =>
      Math.floor(ms / 1_000),
    );
    const { SignJWT } = await loadJose(this.#security.world);
    const text = await new SignJWT({
      iss: `${kind}:${this.#parts.nodeId}`,
      aud: this.audience,
      iat,
      exp,
      holder,
    })
      .setProtectedHeader({ alg: "EdDSA" })
      .sign(this.#parts.key.privateKey.export({ format: "jwk" }));
    if (text.length <= issuedCharsMax) return { ok: true, text, expiresAt: exp * 1_000 };
    return refuse("invalid_request", `The token has too many rights for a ${kind}`);
  }

  #spareNow(): { left: number } {
    const second = Math.floor(this.#security.world.monotonic() / 1_000);
    if (second !== this.#spare.second) this.#spare = { second, left: spareChecksPerSecond };
    return this.#spare;
  }

  #learn(text: string): Promise<Authenticated> {
    const pending = this.#verify(text).then((found) => {
      this.#pending.delete(text);
      if ("ok" in found) return found;
      if (found.isRevoked()) return badToken("it was revoked");
      this.#cache.add(text, found, this.#security.world.now());
      return found;
    });
    this.#pending.set(text, pending);
    return pending;
  }

  async #verify(text: string): Promise<Authenticated> {
    const { issuer = "" } = peekJwt(text);
    if (/^(?:session|ticket):\d+$/.test(issuer)) return await this.#ofNode(text, issuer);
    const provider = providerOfIssuer(this.#security, issuer);
    return await (provider
      ? this.oidc.checkBearer(provider, text)
      : this.#ofSigningKey(text, issuer));
  }

  async #ofSigningKey(text: string, issuer: string): Promise<Authenticated> {
    const wanted = { issuer, audience: this.audience, world: this.#security.world };
    for (const { id, x, maxTtlMs } of signingKeysOf(this.#security, issuer)) {
      const verified = await verifyJwt(text, { ...wanted, key: x, ttlMsMax: maxTtlMs });
      if (verified === wrongToken) continue;
      if (!verified.ok) return verified;
      const { claims, issuedAt, expiresAt } = verified;
      const { sub: subject, may } = claims;
      if (!isSubject(subject)) return badToken("its sub must be a text of 1 to 255 characters");
      const fault = rightsFault(may);
      if (fault !== null) return badToken(fault);
      const origin = { kind: "signing_key", id, issuer, subject, issuedAt } as const;
      const who = { principal: `User:${issuer}`, subject, clientId: subject, mechanism: "token" };
      const isRevoked = revocationCheck(this.#security, origin);
      return { ...who, narrowed: may as readonly Right[], expiresAt, isRevoked, origin };
    }
    return wrongToken;
  }

  async #ofNode(text: string, issuer: string): Promise<Authenticated> {
    const [mechanism, node] = issuer.split(":");
    const keyNow = () => this.#parts.publicKeyOf(Number(node));
    const key = keyNow();
    if (key === null) return wrongToken;
    const wanted = { key, issuer, audience: this.audience, ttlMsMax: tokenTimes.sessionMs };
    const verified = await verifyJwt(text, { ...wanted, world: this.#security.world });
    if (!verified.ok) return verified;
    const holder = verified.claims["holder"] as Holder;
    const isOriginRevoked = revocationCheck(this.#security, holder.origin);
    const isRevoked = () => keyNow() !== key || isOriginRevoked();
    return { ...holder, mechanism, expiresAt: verified.expiresAt, isRevoked };
  }
}

const useOf = ({ mechanism }: Credential): TokenUse =>
  mechanism === "session" || mechanism === "ticket" ? mechanism : "bearer";
