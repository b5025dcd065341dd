// This node as a client of one OpenID provider: discovery, its keys, and the exchange of a code (OpenID Connect Core 1.0,
// RFC 7636).
//
// Promise: the provider is asked for its keys at most once in 30 s, whatever strangers send; while it is away the last keys
// are used; each request is bounded in time and size, goes by https (or to loopback) and follows no redirect.

import { Buffer } from "node:buffer";
import type { JSONWebKeySet, JWTVerifyGetKey } from "jose";
import { bodyOf } from "../bytes/answer-body.ts";
import { parseKnownNames } from "../bytes/numeric-names.ts";
import { fetchMessageOf, refuse, type Refusal } from "../errors.ts";
import { withPlainAnswer } from "../plain-answers.ts";
import type { World } from "../world.ts";
import { loadJose } from "./jwt.ts";

const refreshMsMin = 30_000;
/** A key that the provider has withdrawn verifies nothing after this. */
const freshMs = 600_000;
const requestMsMax = 5_000;
const answerBytesMax = 262_144;

export interface Discovered {
  readonly ok: true;
  /** null: the provider serves machines only. */
  readonly authorizationUrl: string | null;
  readonly tokenUrl: string | null;
  /** The id of each key, by its id and public numbers. */
  readonly keyIds: ReadonlyMap<string, unknown>;
  readonly keys: JWTVerifyGetKey;
  /** Ms since the Unix epoch. */
  readonly fetchedAt: number;
}

type Json = Readonly<Record<string, unknown>>;

export class OidcClient {
  readonly #issuer: string;
  readonly #world: World;
  #known: Discovered | null = null;
  #knownAt = -Infinity;
  #asked: Promise<Discovered | Refusal> | null = null;
  #askedAt = -Infinity;

  constructor(issuer: string, world: World) {
    this.#issuer = issuer;
    this.#world = world;
  }

  /** Asks again where what it knows is old, or lacks the key. Never rejects. */
  async discover(keyId?: unknown): Promise<Discovered | Refusal> {
    const now = this.#world.monotonic();
    const known = now - this.#knownAt < freshMs ? this.#known : null;
    if (known !== null && !lacksKey(known, keyId)) return known;
    if (this.#asked === null || now - this.#askedAt >= refreshMsMin) {
      this.#askedAt = now;
      this.#asked = this.#refresh().catch((thrown: unknown) => this.#known ?? this.#failed(thrown));
    }
    return await this.#asked;
  }

  /** Tells whether a key that may have verified a token has since been withdrawn. It goes by the keys known, and fetches
   *  old ones anew in the background. */
  withdrawalCheck({ keyIds }: Discovered, keyId: unknown): () => boolean {
    const used = [...keyIds].filter(([, id]) => keyId === undefined || id === keyId);
    return () => {
      if (this.#world.monotonic() - this.#knownAt >= freshMs) void this.discover();
      return used.some(([key]) => !this.#known?.keyIds.has(key));
    };
  }

  /** The ID token for an authorization code, not verified yet. `secret` undefined: a public client. `secretVariable`: where
   *  the operator gives it. Never rejects. */
  async exchange(
    form: { client_id: string } & Record<string, string>,
    { secret, secretVariable }: { secret: string | undefined; secretVariable: string },
  ): Promise<string | Refusal> {
    const found = await this.discover();
    if (!found.ok) return found;
    const body = new URLSearchParams({ grant_type: "authorization_code", ...form });
    const basic = btoa([form.client_id, secret ?? ""].map(encodeURIComponent).join(":"));
    const headers = secret === undefined ? undefined : { authorization: `Basic ${basic}` };
    // RFC 6749, 5.2: here 401 means invalid_client.
    const adviceAt401 =
      secret === undefined
        ? `it may want a client secret, and this node has no ${secretVariable}`
        : `check the client id, and this node's ${secretVariable}`;
    return await this.#json(found.tokenUrl, { method: "POST", body, headers }, adviceAt401).then(
      (answer) => String(answer["id_token"]),
      (thrown: unknown) => this.#failed(thrown),
    );
  }

  async #refresh(): Promise<Discovered> {
    const about = await this.#json(
      `${this.#issuer.replace(/\/$/, "")}/.well-known/openid-configuration`,
    );
    if (about["issuer"] !== this.#issuer)
      throw new Error("its configuration names another issuer (a slash at the end counts)");
    const set = (await this.#json(safeUrl(about["jwks_uri"]))) as unknown as JSONWebKeySet;
    // RFC 7517, 4.3 allows "sign" beside it, which WebCrypto refuses for a public key.
    for (const key of [set.keys].flat())
      if (key?.key_ops?.includes?.("verify")) key.key_ops = ["verify"];
    this.#known = {
      ok: true,
      authorizationUrl: safeUrl(about["authorization_endpoint"]),
      tokenUrl: safeUrl(about["token_endpoint"]),
      keys: (await loadJose(this.#world)).createLocalJWKSet(set),
      keyIds: new Map(set.keys.map(({ kid, n, x }) => [`${kid} ${n ?? x}`, kid])),
      fetchedAt: this.#world.now(),
    };
    this.#knownAt = this.#world.monotonic();
    return this.#known;
  }

  async #json(url: string | null, init: RequestInit = {}, adviceAt401?: string): Promise<Json> {
    if (url === null) throw new Error("its configuration lacks an https endpoint");
    const over = new AbortController();
    const timer = this.#world.setTimer(requestMsMax, () => over.abort());
    try {
      const options = withPlainAnswer({ ...init, redirect: "manual", signal: over.signal });
      const answer = await fetch(url, options);
      if (answer.status === 401 && adviceAt401 !== undefined)
        throw new Error(`${url} answered 401: ${adviceAt401}`);
      if (answer.status !== 200 || answer.body === null)
        throw new Error(`${url} answered ${answer.status}`);
      const text = Buffer.from(await bodyOf(answer, answerBytesMax)).toString();
      return Object(parseKnownNames(text)) as Json;
    } finally {
      timer.cancel();
      over.abort();
    }
  }

  #failed(thrown: unknown): Refusal {
    // A parser's message quotes what it read.
    const why = thrown instanceof SyntaxError ? "it answered no JSON" : fetchMessageOf(thrown);
    return refuse(
      "identity_provider_unavailable",
      `Cannot use the provider ${this.#issuer}: ${why}`,
    );
  }
}

/** Whether a token names a key that is not among these. */
export const lacksKey = ({ keyIds }: Discovered, keyId: unknown): boolean =>
  keyId !== undefined && ![...keyIds.values()].includes(keyId);

/** The URL if it is https, or on this machine; else null. */
export function safeUrl(text: unknown): string | null {
  if (typeof text !== "string" || !URL.canParse(text)) return null;
  const { protocol, hostname, username, password, hash } = new URL(text);
  const isHere = protocol === "http:" && ["localhost", "127.0.0.1", "[::1]"].includes(hostname);
  return (protocol === "https:" || isHere) && username + password + hash === "" ? text : null;
}
