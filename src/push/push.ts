// Push on one node: subscriptions as the door sees them, and the drivers of this node's share.
//
//   PUT -> __subscriptions -> every node reads it -> one drives it: lease, POST, acknowledge (driver.ts)
//
// Every method rejects with a Fault. Left to others: who may ask (the door).

import { Buffer } from "node:buffer";
import type { Caller } from "../authorize.ts";
import { partitionOfKey, shareStateTopic } from "../broker/coordinators.ts";
import { fullAmong } from "../broker/full-nodes.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { Fault, granted, messageOf } from "../errors.ts";
import { majorityOf } from "../majority.ts";
import { Outbound } from "../outbound.ts";
import { seal, unseal } from "../sealed-secrets.ts";
import { callerFor, ownerFrom } from "../security/owners.ts";
import type { CallResult, IncomingCall } from "../transport/calls.ts";
import { within } from "../world.ts";
import type { DriverParts } from "./driver.ts";
import { Drivers } from "./drivers.ts";
import { History, type Report } from "./history.ts";
import { Load } from "./load.ts";
import { rightsFault } from "./owner.ts";
import { newSecret } from "./signature.ts";
import { SubscriptionLog } from "./subscription-log.ts";
import type { Settings, Subscription } from "./subscription.ts";
import { Target, type Attempt } from "./target.ts";
import { pushVerb } from "./verb.ts";

export interface PushParts extends Pick<
  DriverParts,
  "world" | "security" | "secrets" | "showOf" | "decode"
> {
  readonly broker: LocalBroker;
  /** --push-allow */
  readonly allow: readonly string[];
}

export interface Wanted {
  readonly name: string;
  readonly url: string;
  readonly settings: Settings;
  /** Where a group begins that has never read the topics. Left out: as its configs say, else "earliest". */
  readonly from: "earliest" | "latest" | undefined;
  /** Left out: the one that it has, or a new one. */
  readonly secret: string | undefined;
  readonly caller: Caller;
}

/** Throws if the caller may not change this one. */
export type Guard = (subscription: Subscription) => void;

/** For a report. An older node names no topics. */
type Asked = { readonly name: string; readonly topics?: readonly string[] };

/** A 207 that names 1,000 records of a topic with a long name. */
const answerBytesMax = 512 * 1024;
const keepSecretMs = 24 * 3_600_000;
const askMs = 2_000;

export class Push {
  readonly #parts: DriverParts & PushParts;
  readonly #log: SubscriptionLog;
  readonly #drivers: Drivers;
  readonly #closing = new AbortController();

  constructor(parts: PushParts) {
    const { world, broker, allow } = parts;
    const { signal } = this.#closing;
    const guard = { allowPrivate: allow, allowFlag: "push-allow", answerBytesMax };
    this.#parts = {
      ...parts,
      outbound: new Outbound({ world, signal, timeoutMs: askMs, ...guard }),
      load: new Load(parts.security),
      catchUp: () => this.#log.current(),
      end: (subscription) => this.#end(subscription),
    };
    this.#drivers = new Drivers(this.#parts);
    this.#log = new SubscriptionLog(world, broker, (table) => this.#drivers.follow(table));
    void this.#log.follow(signal);
    void this.#drivers.watchNodes(signal);
  }

  /** By name. */
  async list(): Promise<Subscription[]> {
    return [...(await this.#log.current()).values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  async get(name: string): Promise<Subscription> {
    return found(name, (await this.#log.current()).get(name));
  }

  /** Makes or replaces it, with the caller as its owner. `secret`: of a new one alone. */
  async put(wanted: Wanted, guard: Guard) {
    const { world, broker, security, secrets, outbound, showOf } = this.#parts;
    const { name, settings, caller } = wanted;
    showOf(settings);
    const url = new URL(wanted.url);
    const forbidden = await outbound.forbids(url);
    if (forbidden !== null) throw new Fault("invalid_request", forbidden);
    const all = await this.#log.current();
    const existing = all.get(name);
    if (existing !== undefined) guard(existing);
    checkNoRival(wanted, all.values());
    // A driver of 0.2.0 ignores it: its filter would see the stored bytes, and pass every record over.
    if (settings.decode && !existing?.settings.decode)
      granted(broker.levels.refusal("a subscription that decodes", 4));
    const { group: groupId, topics } = settings;
    const from = wanted.from ?? "earliestUnlessSet";
    granted(await (await broker.shares()).begin({ groupId, topics, from }));
    const id = Buffer.from(world.randomBytes(12)).toString("base64url");
    const secret = wanted.secret ?? newSecret(world);
    const owner = ownerFrom(security, caller);
    const own = { name, settings, owner, url: seal(url.href, secrets), origin: url.origin };
    const subscription = await this.#log.change(name, (before, others): Subscription => {
      // Again: one may have been stored meanwhile.
      checkNoRival(wanted, others);
      if (before === undefined)
        return { ...own, id, state: "active", secret: seal(secret, secrets), previous: null };
      guard(before);
      const kept =
        wanted.secret === undefined ? before : this.#rotated(before, secret, keepSecretMs);
      return { ...kept, ...own, state: before.state === "paused" ? "paused" : "active" };
    });
    return { subscription, secret: subscription.id === id ? secret : null };
  }

  /** Throws non_empty_group if a subscription has its progress there: without it, it would deliver everything again. */
  async checkUnused(group: string): Promise<void> {
    for (const { name, settings } of (await this.#log.current()).values())
      if (settings.group === group)
        throw new Fault(
          "non_empty_group",
          `Group ${group} holds the progress of the subscription ${name}: delete that first`,
        );
  }

  /** Its group stays. */
  async delete(name: string, guard: Guard): Promise<void> {
    await this.#change(name, guard, () => null);
  }

  setState(name: string, state: "active" | "paused", guard: Guard): Promise<Subscription> {
    return this.#change(name, guard, (before) => ({ ...before, state }));
  }

  /** The new secret. The one before signs too for `keepMs`, a day when left out. */
  async rotate(
    name: string,
    wanted: { readonly secret?: string; readonly keepMs?: number },
    guard: Guard,
  ): Promise<string> {
    const { secret = newSecret(this.#parts.world), keepMs = keepSecretMs } = wanted;
    await this.#change(name, guard, (before) => this.#rotated(before, secret, keepMs));
    return secret;
  }

  /** One signed request without records, from this node, whatever the state. */
  async test(subscription: Subscription): Promise<Attempt> {
    const target = unsealing(() => new Target(this.#parts, subscription));
    return (await this.#parts.load.request(subscription, () => target.test())).attempt;
  }

  /** Its origin alone where this node cannot unseal it. */
  urlOf({ url, origin }: Subscription): string {
    try {
      return unseal(url, this.#parts.secrets);
    } catch {
      return origin;
    }
  }

  /** As the node that drives it tells. Never rejects. */
  async report(subscription: Subscription): Promise<Report & { readonly node: number }> {
    const { broker, security } = this.#parts;
    const { name, owner, settings, state } = subscription;
    const { calls, nodeId } = broker.internals;
    const node = this.#drivers.nodeOf(name);
    const asked: Asked = { name, topics: settings.topics };
    const silent = { ...this.#reportHere({ name: "" }), problem: `Node ${node} does not answer` };
    const report =
      node === nodeId
        ? this.#reportHere(asked)
        : await calls.call({ to: node, verb: pushVerb, head: asked, timeoutMs: askMs }).then(
            ({ head }) => head as Report,
            () => silent,
          );
    const denied = rightsFault(security, callerFor(security, owner), settings);
    const problem = state === "active" ? (report.problem ?? this.#noRoom(settings.group)) : null;
    return { ...report, node, problem: denied ?? problem };
  }

  /** Of the active subscriptions that this node drives: for how long each has got nowhere. */
  samples() {
    return this.#drivers.failing().map(([subscription, ms]) => {
      return {
        name: "rivulet_subscription_failing_seconds",
        labels: { subscription },
        value: ms / 1_000,
      };
    });
  }

  /** Of the whole cluster; nobody is asked. */
  readers() {
    return this.#drivers.active.map(({ settings: { group, topics } }) => {
      return { group, reads: (topic: string) => topics.includes(topic) };
    });
  }

  /** Another node asks for a report. */
  answer({ head }: IncomingCall): CallResult {
    return { head: this.#reportHere(head as Asked) };
  }

  /** Requests that are under way have `graceMs` for their answers. */
  async close(graceMs: number): Promise<void> {
    const closed = this.#drivers.close();
    if (graceMs > 0) await within(this.#parts.world, graceMs, closed);
    this.#closing.abort();
    this.#parts.outbound.close();
  }

  /** Its driver meets no fault: what follows a record that is not saved as done is not leased, and a lease just waits. */
  #noRoom(group: string): string | null {
    const { internals } = this.#parts.broker;
    const topic = internals.topics.byName(shareStateTopic);
    if (topic === null) return null;
    const replicas = topic.state.assignments[partitionOfKey(topic, group)];
    const full = fullAmong(internals, replicas);
    if (replicas.length - full.length >= majorityOf(replicas.length)) return null;
    return `Cannot save its progress: the disk of node ${full.join(" and ")} is full`;
  }

  #reportHere({ name, topics }: Asked): Report {
    const { problem, acknowledged, givenUp, attempts } =
      this.#drivers.historyOf(name, topics) ?? new History();
    return { problem, acknowledged, givenUp, attempts };
  }

  #change<After extends Subscription | null>(
    name: string,
    guard: Guard,
    change: (before: Subscription) => After,
  ): Promise<After> {
    return this.#log.change(name, (stored) => {
      const before = found(name, stored);
      guard(before);
      return change(before);
    });
  }

  #rotated(before: Subscription, plain: string, keepMs: number): Subscription {
    const { world, secrets } = this.#parts;
    const secret = seal(plain, secrets);
    if (keepMs === 0) return { ...before, secret, previous: null };
    if (secret === before.secret) return before;
    return { ...before, secret, previous: { secret: before.secret, until: world.now() + keepMs } };
  }

  async #end({ name, id, url }: Subscription): Promise<void> {
    const ended = (now: Subscription): Subscription =>
      now.id === id && now.url === url ? { ...now, state: "ended" } : now;
    await this.#change(name, () => undefined, ended).catch(() => undefined);
  }
}

function found(name: string, subscription: Subscription | undefined): Subscription {
  if (subscription !== undefined) return subscription;
  throw new Fault("subscription_not_found", `There is no subscription ${name.slice(0, 200)}`);
}

function unsealing<T>(open: () => T): T {
  try {
    return open();
  } catch (cause) {
    throw new Fault("invalid_config", `Cannot read the subscription: ${messageOf(cause)}`);
  }
}

/** Each would get a part of the records, and one's filter would pass over the other's. */
function checkNoRival({ name, settings }: Wanted, all: Iterable<Subscription>): void {
  for (const other of all) {
    if (other.settings.group !== settings.group || other.name === name) continue;
    const topic = other.settings.topics.find((one) => settings.topics.includes(one));
    if (topic === undefined) continue;
    const detail = `The subscription ${other.name} reads ${topic} in the group ${settings.group}, and a record goes to one of a group only: give ${name} its own`;
    throw new Fault("duplicate_resource", detail);
  }
}
