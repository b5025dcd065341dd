// The registry's state: the fold of `_schemas`, with its indexes.
//
// Promise: it depends on the records alone, and is the same whether or not what this registry wrote was compacted,
// but for ids that passOver() has skipped.
// Left to others: where records come from (broker/registry/schemas-log.ts), and the rules for writing them.

import { unreachable } from "../assert.ts";
import { countWhile } from "../binary-search.ts";
import { Sums } from "../sums.ts";
import type { Version } from "./content.ts";
import { registryLimits } from "./limits.ts";
import {
  decodeRecord,
  encodeKey,
  encodeValue,
  maxIdRecord,
  seqOf,
  type Config,
  type Mode,
  type RecordText,
  type RegistryRecord,
} from "./records.ts";
import { contextOf, defaultContext, globalContext, isWithin, qualify } from "./subject-names.ts";

export class RegistryState {
  /** By subject or context. Only apply() changes these. */
  readonly configs = new Map<string, Config>();
  readonly modes = new Map<string, Mode>();
  /** Those with a CONTEXT record. */
  readonly contexts = new Set<string>();
  /** By context: the highest id that was ever given. That of the global context is a floor for all. */
  readonly maxIds = new Map<string, number>();
  /** Contexts whose highest id no record tells. */
  readonly #skipped = new Set<string>();
  readonly #bySubject = new VersionIndex<string>();
  /** By subject, and the soft-deleted ones by their context too: a record that deletes visits only what it changes. */
  readonly #live = new VersionIndex<string>();
  readonly #deleted = new VersionIndex<string>();
  readonly #byId = new VersionIndex<number>();
  readonly #byGuid = new VersionIndex<string>();
  /** By the version that they refer to. */
  readonly #referrers = new VersionIndex<string>();
  /** By key as we write it: the other spellings under which the log holds a value. */
  readonly #spellings = new Map<string, Set<string>>();
  /** By key as we write it: the `seq` of its value, if Redpanda wrote that. */
  readonly #seqs = new Map<string, number>();
  /** Of versions, by subject. */
  readonly #subjectBytes = new Sums<string>();
  #configBytes = 0;

  /** About what it takes of memory. */
  get bytes(): number {
    const entries = this.modes.size + this.contexts.size + this.maxIds.size;
    return this.#subjectBytes.total + this.#configBytes + entryBytes * entries;
  }

  /** The same of one subject's versions. */
  bytesOf(subject: string): number {
    return this.#subjectBytes.of(subject);
  }

  /** Sorted, the soft-deleted ones included. */
  subjects(): string[] {
    return [...this.#bySubject.keys()].sort();
  }

  /** Oldest first, the soft-deleted ones included. Borrowed until the next await. */
  versions(subject: string): readonly Version[] {
    return this.#bySubject.get(subject);
  }

  /** Those that are not deleted, oldest first. Owned. */
  live(subject: string): Version[] {
    return [...this.#live.get(subject)];
  }

  latest(subject: string): Version | undefined {
    return this.#live.get(subject).at(-1);
  }

  version(subject: string, version: number): Version | undefined {
    return this.#bySubject.find(subject, { subject, version });
  }

  /** Of a subject or a whole context. */
  within(scope: string): Version[] {
    const subjects = [...this.#bySubject.keys()].filter((subject) => isWithin(subject, scope));
    return subjects.flatMap((subject) => this.versions(subject));
  }

  /** In every context. */
  withId(id: number): readonly Version[] {
    return this.#byId.get(id);
  }

  withGuid(guid: string): readonly Version[] {
    return this.#byGuid.get(guid);
  }

  referrersOf({ subject, version }: Version): readonly Version[] {
    return this.#referrers.get(`${version}/${subject}`);
  }

  /** The record, behind a tombstone for each other spelling of its key: compaction would keep those values for ever. */
  encode(record: RegistryRecord): RecordText[] {
    const key = encodeKey(record);
    const others = Array.from(this.#spellings.get(key) ?? [], (other) => ({
      key: other,
      value: null,
    }));
    return [...others, { key, value: encodeValue(record) }];
  }

  /** The next record of the log. One that cannot be read is passed over, as by Confluent's server. */
  apply(text: RecordText & { readonly offset?: number }): void {
    const record = decodeRecord(text);
    if (record === null) return;
    const key = encodeKey(record);
    if (key !== text.key) this.#noteSpelling(key, text);
    const seq = key === text.key || record.value === null ? null : seqOf(text);
    if (seq !== null && hasLostRace({ seq, held: this.#seqs.get(key), offset: text.offset }))
      return;
    put(this.#seqs, key, seq);
    this.#apply(record);
  }

  /** Each lost record may have given an id, in any context: also in one of which nothing is left. */
  passOver(offsetCount: number): void {
    const { idsSkipped, numberMax } = registryLimits;
    for (const [context, id] of new Map([
      [globalContext, 0],
      [defaultContext, 0],
      ...this.maxIds,
    ])) {
      this.maxIds.set(context, Math.min(id + Math.min(offsetCount, idsSkipped), numberMax));
      this.#skipped.add(context);
    }
  }

  /** What makes passOver() outlast compaction. */
  skips(): RegistryRecord[] {
    return Array.from(this.#skipped, (context) => maxIdRecord(context, this.maxIds.get(context)!));
  }

  #noteSpelling(key: string, text: RecordText): void {
    const spellings = this.#spellings.get(key) ?? new Set();
    if (text.value === null) spellings.delete(text.key);
    else spellings.add(text.key);
    put(this.#spellings, key, spellings.size === 0 ? null : spellings);
  }

  #apply(record: RegistryRecord): void {
    const { keytype, subject, value } = record;
    switch (keytype) {
      case "SCHEMA":
        return this.#replace(this.version(subject, record.version), value);
      case "CONFIG":
        this.#configBytes += configBytes(value) - configBytes(this.configs.get(subject) ?? null);
        return put(this.configs, subject, value);
      case "MODE":
        return put(this.modes, subject, value?.mode ?? null);
      case "DELETE_SUBJECT":
        for (const one of this.#live.takeUpTo(subject, { subject, version: value?.version ?? 0 }))
          this.#softDelete(one);
        return;
      case "CLEAR_SUBJECT":
        if (value === null) return;
        // A list is cheapest to change at its end.
        for (const one of this.#deleted.get(subject).toReversed()) this.#replace(one, null);
        return;
      case "CONTEXT":
        if (value === null) this.contexts.delete(contextOf(subject));
        else this.contexts.add(contextOf(subject));
        return;
      case "NOOP":
        return this.#raiseMaxId(subject, value?.maxId ?? 0);
      default:
        return unreachable(keytype);
    }
  }

  #replace(before: Version | undefined, after: Version | null): void {
    if (before !== undefined) this.#index(before, "remove");
    if (after === null) return;
    this.#index(after, "add");
    this.#raiseMaxId(after.subject, after.id);
  }

  /** One that was taken from `#live`. */
  #softDelete(one: Version): void {
    const deleted = { ...one, deleted: true };
    for (const scope of scopesOf(one)) this.#deleted.add(scope, deleted);
    this.#list(deleted, "update");
  }

  #index(one: Version, verb: "add" | "remove"): void {
    const grown = verb === "add" ? versionBytes(one) : -versionBytes(one);
    this.#subjectBytes.add(one.subject, grown);
    if (!one.deleted) this.#live[verb](one.subject, one);
    else for (const scope of scopesOf(one)) this.#deleted[verb](scope, one);
    this.#list(one, verb);
  }

  /** In the indexes that hold live and deleted versions alike. */
  #list(one: Version, verb: "add" | "update" | "remove"): void {
    this.#bySubject[verb](one.subject, one);
    this.#byId[verb](one.id, one);
    this.#byGuid[verb](one.guid, one);
    const targets = one.references?.map(
      ({ subject, version }) => `${version}/${qualify(subject, contextOf(one.subject))}`,
    );
    // Each once: an entry moves all those behind it.
    for (const target of new Set(targets)) this.#referrers[verb](target, one);
  }

  #raiseMaxId(subject: string, id: number): void {
    const context = contextOf(subject);
    if (id >= (this.maxIds.get(context) ?? 0)) this.#skipped.delete(context);
    if (id > (this.maxIds.get(context) ?? 0)) this.maxIds.set(context, id);
  }
}

/**
 * Redpanda passes over a value whose `seq` is not its offset, but a copy may have moved all offsets. What holds in any copy: a
 * winner's `seq` is above all earlier ones, unless a second Redpanda went on in that copy, at lower offsets. `held` is of the same
 * key only, since compaction may take any other.
 */
function hasLostRace(write: { seq: number; held?: number; offset?: number }): boolean {
  const { seq, held = -Infinity, offset } = write;
  return seq === held || (seq < held && seq !== offset);
}

/** Objects and index entries: 100,000 small schemas take some 130 MB. */
const entryBytes = 1_024;
/** Many small strings and objects take several times their JSON. */
const objectBytes = (value?: object): number => (value ? 4 * JSON.stringify(value).length : 0);
const configBytes = (config: Config | null): number =>
  config ? entryBytes + objectBytes(config) : 0;

export function versionBytes({ subject, schema, references, metadata, ruleSet }: Version): number {
  const objects = objectBytes(references) + objectBytes(metadata) + objectBytes(ruleSet);
  return entryBytes + subject.length + schema.length + objects;
}

type Place = Pick<Version, "subject" | "version">;

const scopesOf = ({ subject }: Place) => new Set([subject, qualify("", contextOf(subject))]);

/** Lists of versions, each sorted by subject and version. */
class VersionIndex<Key> {
  readonly #lists = new Map<Key, Version[]>();

  keys(): Iterable<Key> {
    return this.#lists.keys();
  }

  get(key: Key): readonly Version[] {
    return this.#lists.get(key) ?? [];
  }

  find(key: Key, place: Place): Version | undefined {
    const list = this.get(key);
    const found = list.at(lowerBound(list, place));
    return found?.subject === place.subject && found.version === place.version ? found : undefined;
  }

  /** Removes them, that place included. */
  takeUpTo(key: Key, { subject, version }: Place): Version[] {
    const list = this.#lists.get(key) ?? [];
    const taken = list.splice(0, lowerBound(list, { subject, version: version + 1 }));
    if (list.length === 0) this.#lists.delete(key);
    return taken;
  }

  /** Puts it where its predecessor is. */
  update(key: Key, one: Version): void {
    const list = this.#lists.get(key)!;
    list[lowerBound(list, one)] = one;
  }

  add(key: Key, one: Version): void {
    const list = this.#lists.get(key);
    if (list === undefined) this.#lists.set(key, [one]);
    else list.splice(lowerBound(list, one), 0, one);
  }

  /** One that was added. */
  remove(key: Key, one: Version): void {
    const list = this.#lists.get(key)!;
    list.splice(lowerBound(list, one), 1);
    if (list.length === 0) this.#lists.delete(key);
  }
}

function lowerBound(list: readonly Version[], { subject, version }: Place): number {
  return countWhile(list, (one) =>
    one.subject === subject ? one.version < version : one.subject < subject,
  );
}

function put<T>(map: Map<string, T>, key: string, value: T | null): void {
  if (value === null) map.delete(key);
  else map.set(key, value);
}
