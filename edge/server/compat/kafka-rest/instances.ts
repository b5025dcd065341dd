// Consumer instances: what a proxy remembers of a consumer between two requests. They lie in a compacted topic, so any node
// serves any of them, and none is lost with a node.
//
// Promise: of two changes that began with the same revision one is written. Nothing runs while nobody asks: an instance that
// has expired is not found, and a later write takes it away. Left to others: what an instance does (consumer.ts).

import { Buffer } from "node:buffer";
import { FoldedLog, type TextRecord } from "../../../../src/broker/folded-log.ts";
import type { LocalBroker } from "../../../../src/broker/local-broker.ts";
import { instancesTopic } from "../../../../src/cluster/topic-names.ts";
import { Fault, granted } from "../../../../src/errors.ts";
import type { World } from "../../../../src/world.ts";
import type { Place } from "./json-body.ts";

export const instanceLimits = {
  /** Of an instance's name, and of its group's. */
  nameCharsMax: 255,
  /** Of one, as it is stored. */
  charsMax: 200_000,
  /** Every node that is asked has all instances in memory. */
  ofPrincipal: { countMax: 1_000, charsMax: 8_000_000 },
  ofCluster: { countMax: 10_000, charsMax: 32_000_000 },
} as const;

export interface InstanceName {
  readonly api: "upstash" | "rest-proxy";
  /** As ownerOf() names its maker. Others may use the same name, and never meet this instance. */
  readonly owner: string;
  readonly group: string;
  readonly name: string;
}

export interface Settings {
  /** Where it begins in a partition for which its group has committed nothing. */
  readonly from: "earliest" | "latest" | "none";
  readonly autoCommit: boolean;
  /** It ends when it was not used for so long, and so does its membership. */
  readonly idleMsMax: number;
  /** The REST Proxy's alone. */
  readonly format?: string;
  readonly minBytes?: number | undefined;
  readonly waitMs?: number | undefined;
}

/** With topics or a pattern it is a member of its group; partitions are its own choice. */
export type Reads =
  | { readonly kind: "nothing" }
  | { readonly kind: "topics"; readonly topics: readonly string[] }
  | { readonly kind: "pattern"; readonly pattern: string }
  | { readonly kind: "partitions"; readonly partitions: readonly Place[] };

export interface Instance extends InstanceName {
  readonly principal: string;
  readonly settings: Settings;
  readonly reads: Reads;
  /** Its membership and positions (group-token.ts). */
  readonly token: string;
  /** Records are on their way to the caller (consume.ts), or positions to the group. Other requests wait, at whichever node. */
  readonly isHandingOut: boolean;
}

export interface StoredInstance extends Instance {
  /** See placeOf() and lifeOf(). */
  readonly revision: string;
  /** Ms since the epoch. */
  readonly expiresAt: number;
}

/** What the instance is to be; null: gone; undefined: it stays as it is. `offset`: the topic's end. May throw a Fault. */
type Decide = (
  current: StoredInstance | undefined,
  offset: number,
) => StoredInstance | null | undefined;

interface Change {
  readonly key: string;
  readonly decide: Decide;
  readonly done: PromiseWithResolvers<StoredInstance | null | undefined>;
}

const level = 3;
/** A write is full with so many characters. With one more instance, and three bytes a character, it still is one batch. */
const writeCharsMax = 50_000;
const sweepMs = 60_000;
const sweptMax = 100;

class InstanceTable {
  readonly rows = new Map<string, { readonly instance: StoredInstance; readonly chars: number }>();

  apply({ key, value }: TextRecord): void {
    if (value === null) this.rows.delete(key);
    else this.rows.set(key, { instance: JSON.parse(value) as StoredInstance, chars: value.length });
  }
}

/** Every method rejects with a Fault while the topic has no leader. */
export class Instances {
  readonly #world: World;
  readonly #broker: LocalBroker;
  readonly #log: FoldedLog<InstanceTable>;
  /** They wait for the write that is under way, and are written together. */
  readonly #waiting: Change[] = [];
  #isWriting = false;
  /** world.monotonic() */
  #sweptAt = -Infinity;

  constructor(world: World, broker: LocalBroker) {
    this.#world = world;
    this.#broker = broker;
    this.#log = new FoldedLog({ world, broker }, instancesTopic, () => new InstanceTable());
  }

  /** With all that was written before the call, at whichever node. */
  async find(name: InstanceName): Promise<StoredInstance | undefined> {
    return this.#living((await this.#log.current()).state, keyOf(name));
  }

  async list({ api, owner }: Pick<InstanceName, "api" | "owner">): Promise<StoredInstance[]> {
    const { state } = await this.#log.current();
    const all = [...state.rows.keys()].flatMap((key) => this.#living(state, key) ?? []);
    return all.filter((one) => one.api === api && one.owner === owner);
  }

  /** `revision`: that which it must have now; null: there must be none. undefined: it has not, and nothing was written.
   *  Rejects with policy_violation beyond instanceLimits. */
  async put(instance: Instance, revision: string | null): Promise<StoredInstance | undefined> {
    if (this.#broker.topics.named(instancesTopic) === null)
      granted(this.#broker.levels.refusal("consumer instances", level));
    const next = Buffer.from(this.#world.randomBytes(9)).toString("base64url");
    const life = revision === null ? next : lifeOf({ revision });
    const rest = life === null ? next : `${next}.${life}`;
    const stored = await this.#change(instance, (current, offset) =>
      (current?.revision ?? null) === revision
        ? { ...instance, revision: `${offset}.${rest}`, expiresAt: this.#endOf(instance) }
        : undefined,
    );
    return stored ?? undefined;
  }

  /** It was used. That is written once in a tenth of its idle time, and is no new revision. */
  async keepAlive(instance: StoredInstance): Promise<void> {
    if (instance.expiresAt - this.#world.now() > instance.settings.idleMsMax) return;
    await this.#change(instance, (now) => now && { ...now, expiresAt: this.#endOf(now) });
  }

  /** Returns it as it was last. */
  async remove(name: InstanceName): Promise<StoredInstance | undefined> {
    let last: StoredInstance | undefined;
    await this.#change(name, (current) => {
      last = current;
      return current && null;
    });
    return last;
  }

  #endOf({ settings }: Instance): number {
    return this.#world.now() + Math.ceil(1.1 * settings.idleMsMax);
  }

  #living({ rows }: InstanceTable, key: string): StoredInstance | undefined {
    const instance = rows.get(key)?.instance;
    return instance !== undefined && instance.expiresAt > this.#world.now() ? instance : undefined;
  }

  #change(name: InstanceName, decide: Decide): Change["done"]["promise"] {
    const done: Change["done"] = Promise.withResolvers();
    this.#waiting.push({ key: keyOf(name), decide, done });
    if (!this.#isWriting) void this.#writeWaiting();
    return done.promise;
  }

  async #writeWaiting(): Promise<void> {
    this.#isWriting = true;
    while (this.#waiting.length > 0) {
      let answers: readonly (() => void)[] = [];
      try {
        await this.#log.write((state, offset) => {
          const decided = this.#decideSome(state, offset);
          answers = decided.answers;
          return decided.records;
        });
        this.#waiting.splice(0, answers.length);
        for (const answer of answers) answer();
      } catch (thrown) {
        for (const { done } of this.#waiting.splice(0)) done.reject(thrown);
      }
    }
    this.#isWriting = false;
  }

  /** The first of those that wait. `answers` are for when `records` are committed. */
  #decideSome(state: InstanceTable, offset: number) {
    const records = new Map(
      this.#expired(state).map((key): [string, string | null] => [key, null]),
    );
    const changed = new Set<string>();
    const answers: (() => void)[] = [];
    const after = new InstanceTable();
    let chars = 0;
    for (const { key, decide, done } of this.#waiting) {
      if (changed.has(key) || chars > writeCharsMax) break;
      const next = decide(this.#living(state, key), offset);
      const value = next && JSON.stringify(next);
      const fault = next ? this.#roomFault([state, after], next) : null;
      answers.push(() => (fault === null ? done.resolve(next) : done.reject(fault)));
      if (value === undefined || fault !== null) continue;
      changed.add(key);
      records.set(key, value);
      after.apply({ key, value });
      chars += key.length + (value?.length ?? 0);
    }
    return { records: Array.from(records, ([key, value]) => ({ key, value })), answers };
  }

  /** Some keys to take away. All are looked at once a minute, and then until none is left. */
  #expired(table: InstanceTable): string[] {
    if (this.#world.monotonic() - this.#sweptAt < sweepMs) return [];
    const keys = [...table.rows.keys()].filter((key) => this.#living(table, key) === undefined);
    if (keys.length === 0) this.#sweptAt = this.#world.monotonic();
    return keys.slice(0, sweptMax);
  }

  /** Positions alone are always taken: they grow by a few bytes a partition. */
  #roomFault(tables: readonly InstanceTable[], next: StoredInstance): Fault | null {
    const [key, { length }] = [keyOf(next), JSON.stringify(next)];
    if (length > instanceLimits.charsMax)
      return new Fault("policy_violation", "The instance names too many topics or partitions");
    const before = this.#living(tables[0], key);
    if (JSON.stringify(before?.reads) === JSON.stringify(next.reads)) return null;
    const now = this.#world.now();
    const others = tables
      .flatMap(({ rows }) => [...rows])
      .flatMap(([other, row]) => (other !== key && row.instance.expiresAt > now ? [row] : []));
    const own = others.filter(({ instance }) => instance.principal === next.principal);
    for (const [who, rows, { countMax, charsMax }] of [
      [next.principal, own, instanceLimits.ofPrincipal],
      ["A cluster", others, instanceLimits.ofCluster],
    ] as const) {
      const chars = rows.reduce((sum, row) => sum + row.chars, length);
      if (rows.length < countMax && chars <= charsMax) continue;
      const detail = `${who} may have ${countMax} consumer instances, of ${charsMax} characters together: delete some, or wait until they expire`;
      return new Fault("policy_violation", detail);
    }
    return null;
  }
}

/** Higher for each later revision under one name; null: an older version has written it. */
export const placeOf = ({ revision }: StoredInstance): number | null =>
  revision.includes(".") ? Number.parseInt(revision, 10) : null;

/** The same from an instance's making to its end; null: an older version has written it since. */
export const lifeOf = ({ revision }: Pick<StoredInstance, "revision">): string | null =>
  revision.split(".").at(2) ?? null;

const keyOf = ({ api, owner, group, name }: InstanceName): string =>
  JSON.stringify([api, owner, group, name]);
