// Users of OIDC providers: by a bearer JWT, or by the authorization code flow with PKCE.
//
// Promise: a login stores nothing at a node. The browser keeps one random secret, from which state, nonce and code verifier
// are derived. Left to others: cookies and redirects (the HTTP door).

import { hash } from "node:crypto";
import { refuse, type Refusal } from "../errors.ts";
import { tokenTimes } from "../token-times.ts";
import { badToken, keyUnknownYet, peekJwt, verifyJwt, wrongToken, type Verified } from "./jwt.ts";
import { lacksKey, OidcClient } from "./oidc-client.ts";
import { revocationCheck } from "./origins.ts";
import { isSubject } from "./principals.ts";
import { providers, secretVariableOf, type Provider } from "./providers.ts";
import type { Authenticated, Security } from "./security.ts";

/** One browser's attempt. */
export interface Login {
  readonly provider: string;
  readonly secret: string;
  readonly redirectUrl: string;
}

/** What the provider sends the browser back with. */
type Callback = { readonly [Name in "code" | "state" | "iss"]?: string | undefined };

export class Oidc {
  readonly #security: Security;
  readonly #secretOf: (provider: string) => string | undefined;
  /** By issuer. */
  readonly #clients = new Map<string, OidcClient>();

  constructor(security: Security, clientSecretOf: (provider: string) => string | undefined) {
    this.#security = security;
    this.#secretOf = clientSecretOf;
  }

  async checkBearer(provider: Provider, text: string): Promise<Authenticated> {
    if (provider.audience === undefined) return wrongToken;
    const verified = await this.#verify(provider, text, provider.audience);
    if (!verified.ok) return verified;
    const { isWithdrawn, claims } = verified;
    // RFC 7800: only for who proves a key, which is not checked here. RFC 8417: news about a user, as of a logout.
    if (claims["cnf"] !== undefined || claims["events"] !== undefined)
      return badToken("one with cnf or events is no bearer token");
    const user = this.#userOf(provider, verified);
    return "ok" in user ? user : { ...user, isRevoked: () => user.isRevoked() || isWithdrawn() };
  }

  /** Where the browser goes to log in. */
  async authorizationUrl(login: Login): Promise<string | Refusal> {
    const provider = this.#security.rows(providers).get(login.provider);
    if (provider?.clientId === undefined) return noLogin;
    const found = await this.#clientOf(provider).discover();
    if (!found.ok) return found;
    if (found.authorizationUrl === null) return noLogin;
    const url = new URL(found.authorizationUrl);
    const query = {
      response_type: "code",
      client_id: provider.clientId,
      redirect_uri: login.redirectUrl,
      scope:
        provider.claim === "sub"
          ? "openid"
          : `openid ${provider.claim === "email" ? "email" : "profile"}`,
      state: derived(login, "state"),
      nonce: derived(login, "nonce"),
      code_challenge: hash("sha256", derived(login, "verifier"), "base64url"),
      code_challenge_method: "S256",
    };
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    return url.href;
  }

  /** Who has logged in. It does not expire with the ID token, which only tells of that moment. */
  async finish(login: Login, { code, state, iss }: Callback): Promise<Authenticated> {
    const provider = this.#security.rows(providers).get(login.provider);
    if (provider?.clientId === undefined) return noLogin;
    // RFC 9207: the code of one provider must not be sent to another.
    if (state !== derived(login, "state") || (iss ?? provider.issuer) !== provider.issuer)
      return otherLogin;
    if (code === undefined)
      return refuse("authentication_failed", `${provider.name} has refused the login`);
    const { clientId } = provider;
    const form = {
      code,
      client_id: clientId,
      redirect_uri: login.redirectUrl,
      code_verifier: derived(login, "verifier"),
    };
    const text = await this.#clientOf(provider).exchange(form, {
      secret: this.#secretOf(provider.name),
      secretVariable: secretVariableOf(provider.name),
    });
    if (typeof text !== "string") return text;
    const verified = await this.#verify(provider, text, clientId);
    if (!verified.ok) return verified;
    const { nonce, azp = clientId } = verified.claims;
    if (nonce !== derived(login, "nonce") || azp !== clientId) return otherLogin;
    const user = this.#userOf(provider, { ...verified, expiresAt: Infinity });
    return "ok" in user || !user.isRevoked() ? user : badToken("it was revoked");
  }

  async #verify(
    provider: Provider,
    text: string,
    audience: string,
  ): Promise<(Verified & { readonly isWithdrawn: () => boolean }) | Refusal> {
    const client = this.#clientOf(provider);
    const { keyId, issuedAt = 0 } = peekJwt(text);
    const found = await client.discover(keyId);
    if (!found.ok) return found;
    // Clients give up at a failed login. A token of a withdrawn key is older, and gets one, to be renewed.
    if (lacksKey(found, keyId) && issuedAt + tokenTimes.skewMs > found.fetchedAt)
      return keyUnknownYet;
    const verified = await verifyJwt(text, {
      key: found.keys,
      issuer: provider.issuer,
      audience,
      ttlMsMax: tokenTimes.ttlMsMax,
      world: this.#security.world,
    });
    return verified.ok
      ? { ...verified, isWithdrawn: client.withdrawalCheck(found, keyId) }
      : verified;
  }

  #userOf({ name, id, claim }: Provider, { claims, issuedAt, expiresAt }: Verified): Authenticated {
    const user = claims[claim];
    // By OpenID Connect Core 5.4 a provider may tell it at its UserInfo endpoint alone.
    if (user === undefined)
      return badToken(`it has no ${claim}: set ${name} up to put that claim into its tokens`);
    if (!isSubject(user)) return badToken(`its ${claim} must be a text of 1 to 255 characters`);
    if (claim === "email" && claims["email_verified"] !== true)
      return badToken("its email is not verified");
    const origin = { kind: "provider", id, issuer: name, subject: user, issuedAt } as const;
    const who = { principal: `User:${user}@${name}`, subject: null, clientId: user };
    const isRevoked = revocationCheck(this.#security, origin);
    return { ...who, mechanism: "oidc", narrowed: null, expiresAt, isRevoked, origin };
  }

  #clientOf({ issuer }: Provider): OidcClient {
    if (!this.#clients.has(issuer))
      this.#clients.set(issuer, new OidcClient(issuer, this.#security.world));
    return this.#clients.get(issuer)!;
  }
}

const derived = ({ provider, secret }: Login, purpose: "state" | "nonce" | "verifier"): string =>
  hash("sha256", JSON.stringify([purpose, provider, secret]), "base64url");

const noLogin = refuse("resource_not_found", "No OIDC provider of this name is set up for logins");
export const otherLogin = refuse(
  "authentication_failed",
  "This login was not begun in this browser, or took too long. Try again",
);
