// Who is at the other end of one connection: a stranger, the subject of a certificate, or whoever logged in by SASL.
//
//   SaslHandshake -> round -> round -> logged in -> (before the session ends) SaslHandshake -> ...        KIP-368
//                      \-> failed: answered after 100 ms, and the connection ends
//
// Promise: no request is served during a login, after a failed one, with a revoked credential, or if it came after the session's end.
// A stranger is served only where an ACL names User:ANONYMOUS. Left to others: what a caller may (src/security).

import { anonymous, callerOf, ownerOf, type Caller, type Credential } from "../../authorize.ts";
import { codes, refuse, type Refusal } from "../../errors.ts";
import { limits } from "../../limits.ts";
import { certificateCredential } from "../../security/principals.ts";
import type { Wire } from "../../sockets/listen.ts";
import { sleep } from "../../world.ts";
import { ConnectionEnd, type Api } from "../api.ts";
import { errorCode } from "../errors.ts";
import type { Logins } from "./logins.ts";
import type { SaslMechanism, SaslRound } from "./mechanism.ts";

/** connection.failed.authentication.delay.ms of Kafka. Counted from the request, it also hides how long the check took. */
const failureDelayMs = 100;
/** From the second login of a connection on. A faster one waits, where Kafka refuses it: in the last seconds of a token,
 *  kafkajs and franz-go log in before every request. */
const loginIntervalMsMin = 100;
/** 24.8 days. A longer timer of Node's fires at once, so @platformatic/kafka would log in again without end. */
const toldLifetimeMsMax = 2 ** 31 - 1;

/** "raw": after SaslHandshake 0 the messages come without Kafka's headers. */
type Framing = "raw" | "wrapped";

interface Round {
  readonly ok: true;
  readonly reply: Uint8Array;
  /** The session that begins with this round lasts at least so long; 0: it has no end, or does not begin yet. */
  readonly lifetimeMs: number;
}

const illegal = (detail: string) => refuse("illegal_sasl_state", detail);

export class Session {
  /** Why the connection ends behind the answer that is under way. */
  failure: Refusal | null = null;
  readonly #logins: Logins;
  readonly #wire: Pick<Wire, "remoteAddress" | "secured">;
  #caller: Caller;
  /** Of its first login. */
  #mechanism: SaslMechanism | null = null;
  #login: { readonly mechanism: SaslMechanism; readonly framing: Framing; next: SaslRound } | null =
    null;
  /** When the login began, the node may have lacked the credentials that were made while it was down or behind. */
  #wasBehind = false;
  /** These three in monotonic ms. */
  readonly #loginDueAt: number;
  #endsAt = Infinity;
  #renewsAt = -Infinity;

  constructor(logins: Logins, wire: Pick<Wire, "remoteAddress" | "secured">) {
    this.#logins = logins;
    this.#wire = wire;
    this.#caller = callerOf(anonymous, wire.remoteAddress);
    this.#loginDueAt = this.#now + limits.kafkaLoginMsMax;
    const certified = certificateCredential(wire.secured, logins.security.world);
    if (certified !== null) this.#become(certified);
  }

  get caller(): Caller {
    return this.#caller;
  }

  /** Auth is on, and it has not proved who it is. */
  get isStranger(): boolean {
    return this.#logins.security.mode === "on" && this.#caller.principal === anonymous.principal;
  }

  /** A stranger who may do nothing but log in. */
  get isShutOut(): boolean {
    return this.isStranger && this.#logins.strangerAccess === "none";
  }

  get isSecured(): boolean {
    return this.#wire.secured !== undefined;
  }

  get isRaw(): boolean {
    return this.#login?.framing === "raw";
  }

  /** That this connection may use. */
  get mechanisms(): readonly SaslMechanism[] {
    const { security, mechanisms } = this.#logins;
    return security.mode === "off"
      ? []
      : mechanisms.filter(({ needsTls }) => this.isSecured || !needsTls);
  }

  /** Of all its requests that are not answered yet. */
  get heldBytesMax(): number {
    return this.isStranger && this.#logins.strangerAccess !== "write"
      ? limits.kafkaStrangerBytesMax
      : Infinity;
  }

  /** Whole ms until it has to log in again. */
  get leftMs(): number {
    return this.#endsAt === Infinity ? Infinity : Math.max(0, Math.ceil(this.#endsAt - this.#now));
  }

  /** It has not logged in in time, or its credential is revoked. A session that has merely ended stays: clients log in again
   *  before their next request. */
  get isOver(): boolean {
    return this.isShutOut ? this.#now >= this.#loginDueAt : this.#caller.isRevoked();
  }

  /** Throws ConnectionEnd unless a request of this API may be served now. `wasHeldBack`: it came before the session
   *  ended and then waited for a quota, so only its credential must still be valid. */
  admit(api: Api, wasHeldBack = false): void {
    const { security } = this.#logins;
    if (security.mode === "off" || api.beforeLogin) return;
    if (this.#login !== null || this.isShutOut)
      throw new ConnectionEnd(
        "The client has not logged in: it needs security.protocol=SASL_SSL and a credential, or a valid client certificate of --client-ca",
      );
    if (this.leftMs === 0 && !wasHeldBack)
      throw new ConnectionEnd("The client did not log in again before its session ended");
    const ended = security.ended(this.#caller);
    if (ended !== null) throw new ConnectionEnd(ended.detail);
  }

  /** Throws ConnectionEnd if the node has begun to send callers away since admit(). It denies every right then, and clients give up
   *  for good at an answer that says so. */
  admitAnswer(api: Api): void {
    const { security } = this.#logins;
    if (security.mode !== "on" || api.beforeLogin) return;
    const unavailable = security.unavailable(this.#caller);
    if (unavailable !== null) throw new ConnectionEnd(unavailable.detail);
  }

  /** Begins a login. Kafka's error code. */
  handshake(name: string, framing: Framing): number {
    const mechanism = this.#refuseHandshake(name, framing) ?? this.#find(name);
    if ("ok" in mechanism) return errorCode((this.failure = mechanism));
    if (this.#mechanism !== null)
      this.#renewsAt = Math.max(this.#now, this.#renewsAt + loginIntervalMsMin);
    this.#wasBehind = this.#logins.security.freshness?.mayLackCredentials === true;
    this.#login = {
      mechanism,
      framing,
      next: (message) => mechanism.begin(message, this.#caller.host),
    };
    return 0;
  }

  /** One at a time. Throws ConnectionEnd where a later login may succeed: clients give up for good at an error code. */
  async authenticate(message: Uint8Array): Promise<Round | Refusal> {
    if (this.#now < this.#renewsAt) await this.#until(this.#renewsAt);
    const failAt = this.#now + failureDelayMs;
    const round = await this.#round(message);
    if (round.ok) return round;
    await this.#until(failAt);
    if (codes[round.code].retryable) throw new ConnectionEnd(round.detail);
    if (this.#wasBehind && round.code === "authentication_failed")
      throw new ConnectionEnd(`${round.detail}, but this node has not caught up`);
    return (this.failure = round);
  }

  async #round(message: Uint8Array): Promise<Round | Refusal> {
    const login = this.#login;
    if (login === null) return illegal("SaslHandshake must come before SaslAuthenticate");
    if (message.length > limits.kafkaStrangerBytesMax)
      return refuse(
        "authentication_failed",
        `A SASL message may have ${limits.kafkaStrangerBytesMax} bytes`,
      );
    const step = await login.next(message);
    if ("ok" in step) return step;
    if ("next" in step) {
      login.next = step.next;
      return { ok: true, reply: step.reply, lifetimeMs: 0 };
    }
    const { credential, reply } = step;
    const { security, sessionMsMax } = this.#logins;
    if (this.#mechanism !== null && ownerOf(credential) !== ownerOf(this.#caller))
      return refuse(
        "authentication_failed",
        `A connection of ${this.#caller.principal} cannot log in as somebody else`,
      );
    const ended = security.ended(credential);
    if (ended !== null) return ended;
    const lifetimeMs = Math.max(
      1,
      Math.min(sessionMsMax, credential.expiresAt - security.world.now()),
    );
    this.#endsAt = this.#now + lifetimeMs;
    this.#mechanism = login.mechanism;
    this.#login = null;
    this.#become(credential);
    const toldMs = lifetimeMs === Infinity ? 0 : Math.min(lifetimeMs, toldLifetimeMsMax);
    return { ok: true, reply, lifetimeMs: toldMs };
  }

  #refuseHandshake(name: string, framing: Framing): Refusal | null {
    if (this.#logins.security.mode === "off")
      return illegal("The client wants SASL, but auth is off at this node");
    if (this.#login !== null) return illegal("A login is under way");
    if (this.#mechanism === null) return null;
    if (name !== this.#mechanism.name || framing === "raw")
      return illegal(
        `A connection logs in again by SaslHandshake 1 and its first mechanism, ${this.#mechanism.name}`,
      );
    return null;
  }

  #find(name: string): SaslMechanism | Refusal {
    const found = this.#logins.mechanisms.find((one) => one.name === name);
    if (found !== undefined && this.mechanisms.includes(found)) return found;
    const unknown =
      name === "GSSAPI" ? "Kerberos (GSSAPI) is not supported" : "The mechanism is unknown";
    const offered = this.mechanisms.map((one) => one.name).join(", ");
    return refuse(
      "unsupported_sasl_mechanism",
      `${found ? `${name} needs TLS` : unknown}: set sasl.mechanism to one of ${offered}`,
    );
  }

  #become(credential: Credential): void {
    this.#caller = callerOf(credential, this.#caller.host);
    this.#logins.security.audit.loggedIn(this.#caller);
  }

  #until(at: number): Promise<void> {
    const { world } = this.#logins.security;
    return sleep(world, Math.max(0, at - this.#now));
  }

  get #now(): number {
    return this.#logins.security.world.monotonic();
  }
}
