// The security of one node, which both doors ask: who is this, and may they?
//
//   credential -> authenticate() -> Caller -> authorize(): the principal's ACLs allow it, and the token's rows cover it
//                                                     \-> audit log
//
// Promise: decided by what this node knows, without a question to another; with auth off a question costs one
// comparison. Left to others: taking a credential out of a request (each door), putting it together (node/security.ts).

import {
  anonymous,
  callerOf,
  type Action,
  type Caller,
  type Credential,
  type Resource,
  type ResourceType,
} from "../authorize.ts";
import { sizeRefusal, type RowChange, type Table } from "../cluster/security-state.ts";
import { auditTopic } from "../cluster/topic-names.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { World } from "../world.ts";
import { AclMatcher, type Decision } from "./acl-matcher.ts";
import { aclTable, type Acl } from "./acls.ts";
import { apiKeyPrefix, checkApiKey, digestOf, newKeyText } from "./api-keys.ts";
import { Audit, changesSomething, type AuditSink, type FailedLogin } from "./audit.ts";
import { facts, isWeaker, type AuthMode, type AuthOptions } from "./auth-mode.ts";
import type { DiskHold } from "./disk-hold.ts";
import { FailedLogins, type Attempt } from "./failed-logins.ts";
import type { Freshness } from "./freshness.ts";
import { keyUnknownYet, wrongToken } from "./jwt.ts";
import { localUser, theNode } from "./principals.ts";
import { quotaTable, withOurSpellings, type Quota } from "./quota-table.ts";
import { Quotas } from "./quotas.ts";
import { covers, coversAny } from "./rights.ts";
import { memoryStore, type Changed, type SecurityStore } from "./store.ts";
import type { Tokens, TokenUse } from "./tokens.ts";
import { Watches } from "./watches.ts";

export interface SecurityParts {
  readonly world: World;
  /** Left out: off. */
  readonly auth?: AuthOptions;
  /** Left out: in memory. */
  readonly store?: SecurityStore;
  /** Left out: events are dropped. */
  readonly sink?: AuditSink;
}

export type Authenticated = Credential | Refusal;

export class Security {
  readonly world: World;
  readonly audit: Audit;
  readonly failures: FailedLogins;
  readonly quotas: Quotas;
  /** The API key of User:local, at this node until it stops. */
  readonly localKey: string;
  /** null: auth is off. */
  tokens: Tokens | null = null;
  /** null: the node is alone, or auth is off. */
  freshness: Freshness | null = null;
  /** null: the node is alone. */
  diskHold: DiskHold | null = null;
  /** About the certificates of --secure; null: all is well. */
  tlsWarning: () => string | null = () => null;
  /** While it is, no row is removed for its age. */
  isClockOff: () => boolean = () => false;

  readonly #auth: AuthOptions;
  readonly #store: SecurityStore;
  readonly #sink: AuditSink | null;
  readonly #watches: Watches;
  readonly #localDigest: string;
  readonly #listeners = new Set<() => void>();
  readonly #granted = new Map<string, Credential>();
  #mode: AuthMode = "off";
  /** Both of this epoch, to spare each question the look-ups of derived(). */
  #quotaRows: ReadonlyMap<string, Quota> | null = null;
  #matcher: AclMatcher | null = null;

  constructor({ world, auth = { mode: "off" }, store = memoryStore(), sink }: SecurityParts) {
    this.world = world;
    this.#auth = auth;
    this.#store = store;
    this.#sink = sink ?? null;
    this.audit = new Audit(world, {
      add: (event) => {
        // The change that ends auth is told when it has taken effect.
        if (this.#mode !== "off" || event.subject === "auth.mode") sink?.add(event);
      },
      shareOf: (principal) => sink?.shareOf(principal) ?? 0,
    });
    this.failures = new FailedLogins(world);
    this.quotas = new Quotas(
      world,
      () => (this.#quotaRows ??= this.derived(quotaTable, withOurSpellings)),
    );
    this.#watches = new Watches(world, () => this.#mode === "on");
    this.localKey = newKeyText(world, "local");
    this.#localDigest = digestOf(this.localKey);
    this.#follow();
    store.onChange(() => this.changed());
  }

  /** The stricter of this node's and the cluster's. */
  get mode(): AuthMode {
    return this.#mode;
  }

  get clusterMode(): AuthMode {
    return (this.rows(facts).get("auth") ?? "off") as AuthMode;
  }

  /** Why this node serves nobody for now, with auth or without (disk-hold.ts); null: it serves. */
  get held(): Refusal | null {
    return this.diskHold?.isOn === true ? heldByDisk : null;
  }

  /** Random, and the same at every node once the cluster has a mode; until then this node's own. */
  get secret(): string {
    return this.rows(facts).get("secret") ?? this.#localDigest;
  }

  /** Moves with every change of any table. */
  get epoch(): number {
    return this.#store.state().epoch;
  }

  /** Borrowed, valid until the next await. */
  rows<Row>(table: Table<Row>): ReadonlyMap<string, Row> {
    return this.#store.state().rows(table);
  }

  /** As SecurityState.derived(). */
  derived<Row, Made>(table: Table<Row>, make: (rows: ReadonlyMap<string, Row>) => Made): Made {
    return this.#store.state().derived(table, make);
  }

  /** Commits all of them or none. Refuses invalid_request (too large), policy_violation (a table is full), as
   *  Table.replace() says, and as elections do. Never rejects. */
  async change(changes: readonly RowChange[]): Promise<Changed> {
    if (changes.length === 0) return { ok: true, unheard: [] };
    return sizeRefusal(changes) ?? (await this.#store.change(changes));
  }

  /** Comes before a change that depends on rows(): a node that lags would call a key unknown, and leave it valid. null: rows()
   *  has all that was committed before the call. */
  catchUp(): Promise<Refusal | null> {
    return this.#store.catchUp();
  }

  /** A table has, or `held`. */
  changed(): void {
    this.#follow();
    for (const listener of this.#listeners) listener();
    // Not while the controller applies entries.
    this.world.defer(() => this.#watches.sweep());
  }

  /** Hears of each new epoch and each change of `held`, until the answer is called. The listener must not throw. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** What an API key or a token proves; no promise for a key or a token that was seen before. A failure is counted
   *  and audited. */
  authenticate(
    text: string,
    host: string,
    request?: Caller["request"],
    use: TokenUse = "bearer",
  ): Authenticated | Promise<Authenticated> {
    const isKey = use === "bearer" && text.startsWith(apiKeyPrefix);
    // Clients give up at a 401. An expired token still gets one, to be renewed, and so does a cookie, for the login.
    const isBehind = this.held !== null || this.freshness?.mayLackCredentials === true;
    const mayBeNew = use === "bearer" && isBehind;
    const noted = (outcome: Authenticated): Authenticated => {
      if (
        outcome === keyUnknownYet ||
        ("ok" in outcome && outcome.code === "authentication_failed")
      )
        this.loginFailed({ host, mechanism: isKey ? "api_key" : "token", request });
      return mayBeNew && outcome === wrongToken ? unknownYet : outcome;
    };
    const checked = isKey ? this.#checkKey(text, host) : this.checkToken(text, host, use);
    return checked instanceof Promise ? checked.then(noted) : noted(checked);
  }

  /** A key with the principal's rights for a task of a job: it works at this node alone, until it is revoked. */
  grant(holder: Pick<Credential, "principal" | "clientId" | "narrowed" | "actsFrom" | "subject">): {
    readonly key: string;
    revoke(): void;
  } {
    const key = newKeyText(this.world, "task");
    const digest = digestOf(key);
    const isRevoked = (): boolean => !this.#granted.has(digest);
    this.#granted.set(digest, { ...theNode, ...holder, mechanism: "task", isRevoked });
    return { key, revoke: () => void this.#granted.delete(digest) };
  }

  /** What is no API key. Failures are not counted here. */
  checkToken(text: string, host: string, use: TokenUse): Authenticated | Promise<Authenticated> {
    return this.tokens?.check(text, host, use) ?? wrongToken;
  }

  loginFailed(login: FailedLogin, attempt?: Attempt): void {
    this.failures.count(login.host, attempt);
    this.audit.loginFailed(login);
  }

  /** Whether a denial takes effect. Also while auth is observed, for changes of the cluster and others' delegation tokens:
   *  a key, ACL or quota that a stranger added would still be there when auth is on. */
  enforces(action: Action, { type }: Pick<Resource, "type">): boolean {
    if (this.#mode !== "observe") return this.#mode === "on";
    return (
      (type === "cluster" || type === "user") && action !== "create" && changesSomething(action)
    );
  }

  /** Whether the caller may do what it is about to do. Audited. */
  authorize(caller: Caller, action: Action, resource: Resource): boolean {
    if (this.#mode === "off" || resource.type === "public") return true;
    const describesCluster = action === "describe" && resource.type === "cluster";
    const unavailable = this.unavailable(caller, describesCluster);
    const byRights = this.#decide(caller, action, resource);
    const decision = unavailable !== null && byRights.allowed ? denial(unavailable.code) : byRights;
    const enforced = this.enforces(action, resource) || decision === auditLogStays;
    if (!this.audit.has(decision))
      this.audit.decided(caller, { action, resource, enforced }, decision);
    return decision.allowed || !enforced;
  }

  /** For filtering lists, and for the first of two ways, once a caller was let in. Not audited. It does not ask
   *  unavailable(): a list that was under way would come back empty, as a success. */
  allows(caller: Caller, action: Action, resource: Resource): boolean {
    if (!this.enforces(action, resource) || resource.type === "public") return true;
    return this.#decide(caller, action, resource).allowed;
  }

  /** Whether a caller without a credential may, from whichever address. Not audited. */
  allowsEverybody(action: Action, resource: Resource): boolean {
    // "" stands for all that no ACL names.
    const hosts = ["", ...this.#acls.hostsOf(anonymous.principal)];
    return hosts.every((host) => this.allows(callerOf(anonymous, host), action, resource));
  }

  /** Whether the caller may do it to some resource of the type. Audited. */
  authorizeAny(caller: Caller, action: Action, type: ResourceType): boolean {
    if (this.#mode === "off") return true;
    const isCovered = caller.narrowed === null || coversAny(caller.narrowed, action, type);
    const allowed =
      isCovered && this.unavailable(caller) === null && this.#acls.allowsAny(caller, action, type);
    const enforced = this.#mode === "on";
    const decision = { allowed, rule: `any ${type}`, auditedIn: -1 };
    this.audit.decided(caller, { action, resource: { type }, enforced }, decision);
    return allowed || !enforced;
  }

  /** Why this node allows the caller nothing for now, whatever its rights; null: it decides as usual. */
  unavailable({ principal }: Credential, describesCluster = false): Refusal | null {
    if (principal === localUser) return null;
    // Only its own /metrics raise the alert of a bad disk.
    if (this.held !== null && !describesCluster) return this.held;
    if (this.freshness?.isStale === true) return stale;
    return this.#auth.auditRequired === true && this.#sink?.isFull === true ? unaudited : null;
  }

  /** Why a caller that was let in is not served any more; null: it is. */
  ended(caller: Credential): Refusal | null {
    if (this.held !== null || this.#mode !== "on") return this.held;
    if (this.world.now() >= caller.expiresAt) return expired;
    return caller.isRevoked() ? revoked : this.unavailable(caller);
  }

  /** Calls `end` once, within a second of the caller having ended() or `check` refusing; not after the answer was
   *  called. */
  watch(caller: Caller, check: () => Refusal | null, end: (why: Refusal) => void): () => void {
    return this.#watches.add({ check: () => this.ended(caller) ?? check(), end });
  }

  /** What an operator should know, in words. */
  warnings(): readonly string[] {
    const audit = this.#sink?.failure && `the audit log cannot be written: ${this.#sink.failure}`;
    return [this.freshness?.warning() ?? [], audit ?? [], this.tlsWarning() ?? []].flat();
  }

  /** Under the names that /metrics shows. */
  metrics(): Readonly<Record<string, number>> {
    return {
      rivulet_auth_denials_total: this.audit.counts.denials,
      rivulet_auth_failed_logins_total: this.audit.counts.failedLogins,
      rivulet_auth_stale: Number(Boolean(this.freshness?.warning())),
      rivulet_throttled_seconds_total: this.quotas.throttledSeconds,
      rivulet_audit_events_total: this.#sink?.counts.written ?? 0,
      rivulet_audit_events_lost_total: this.#sink?.counts.lost ?? 0,
    };
  }

  /** After the doors and before the broker: the last events are written. */
  async close(): Promise<void> {
    this.freshness?.close();
    this.diskHold?.close();
    this.audit.flush();
    await this.#sink?.close();
  }

  get #acls(): AclMatcher {
    return (this.#matcher ??= this.derived(aclTable, matcherOf));
  }

  #follow(): void {
    const [own, { clusterMode }] = [this.#auth.mode, this];
    this.#mode = isWeaker(own, clusterMode) ? clusterMode : own;
    this.#matcher = null;
    this.#quotaRows = null;
  }

  /** A right key passes from an address that is limited: it costs one hash, and cannot be guessed. */
  #checkKey(key: string, host: string): Authenticated {
    const digest = digestOf(key);
    if (digest === this.#localDigest) return localCredential;
    const found = this.#granted.get(digest) ?? checkApiKey(this, key, digest);
    return found ?? this.failures.refusal(host) ?? wrongToken;
  }

  #decide(
    caller: Caller,
    action: Action,
    resource: Exclude<Resource, { type: "public" }>,
  ): Decision {
    if (resource.type === "topic" && resource.name === auditTopic && changesSomething(action))
      return auditLogStays;
    if (this.audit.wouldFlood(caller, action)) return tooManyChanges;
    // With auth on, ended() has stopped such a caller before.
    if (this.#mode === "observe" && (caller.isRevoked() || this.world.now() >= caller.expiresAt))
      return denial("the credential was revoked or has expired");
    if (caller.narrowed !== null && !covers(caller.narrowed, action, resource)) return notCovered;
    const decision = this.#acls.decide(caller, action, resource);
    if (decision.allowed || action !== "create") return decision;
    // As in Kafka, CREATE on the cluster allows any topic.
    const onCluster = this.#acls.decide(caller, action, { type: "cluster" });
    return onCluster.allowed ? onCluster : decision;
  }
}

const matcherOf = (acls: ReadonlyMap<string, Acl>) => new AclMatcher(acls.values());

const denial = (rule: string): Decision => ({ allowed: false, rule, auditedIn: -1 });
const notCovered = denial("no row of the token covers it");
const tooManyChanges = denial("too many of its changes wait for the audit log");
const auditLogStays = denial("nobody changes the audit log");

const localCredential: Credential = { ...theNode, clientId: "local", mechanism: "local_key" };

const unknownYet = refuse(
  "security_metadata_stale",
  "The credential is wrong, or too new for this node, which has not caught up with the controller. Ask another node",
  { retryAfterMs: 1_000 },
);
const expired = refuse("authentication_failed", "The credential has expired");
const revoked = refuse("authentication_failed", "The credential was revoked");
const stale = refuse(
  "security_metadata_stale",
  "This node has not heard the controller for longer than --auth-stale-max, so it may not know of a revocation. Ask another node",
  { retryAfterMs: 1_000 },
);
const heldByDisk = refuse(
  "shutting_down",
  "This node has missed a change of the cluster's metadata because its disk took none, and has not caught up: ask another node",
  { retryAfterMs: 1_000 },
);
const unaudited = refuse(
  "audit_log_unavailable",
  "The audit log cannot be written, and this node runs with --audit-required",
  { retryAfterMs: 1_000 },
);
