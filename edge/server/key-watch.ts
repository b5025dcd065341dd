// Feeds for some keys of a topic sleep, and one watch reads on for all of them: a write wakes only those that want its key.
// Each customer's token has a feed of its own, and with a thousand of them awake a write cost tens of ms of CPU time.
//
// Invariant: between a sleeper's places and the watch's lies no record that it wants. Whatever is not a plain record (a gap,
// a new partition, a failure, the topic's end) wakes all, and each feed meets it by itself.

import { Buffer } from "node:buffer";
import type { Position } from "../../src/records/cursor.ts";
import type { RecordFilter, WantedKey } from "./record-filter.ts";
import type { Services } from "./services.ts";
import { TailReader, type TailSubject } from "./tail-reader.ts";

export interface Sleeper {
  readonly keys: readonly WantedKey[];
  /** Called once. It may skip to these places, which are borrowed. */
  wake(places: readonly Position[]): void;
}

export class KeyWatch {
  readonly #services: Services;
  readonly #reader: TailReader;
  readonly #stop: () => void;
  /** By nameOf() each of their keys. */
  readonly #sleepers = new Map<string, Set<Sleeper>>();
  readonly #prefixLengths = new Set<number>();
  #keyLengthMax = 0;
  /** Where the reader stood before its current step. */
  #places: readonly Position[];
  #isWoken = false;
  #isRunning = false;

  /** `forget`: called when its last sleeper has left. */
  constructor(
    services: Services,
    start: { subject: TailSubject; places: readonly Position[] },
    forget: () => void,
  ) {
    this.#services = services;
    this.#reader = new TailReader(services, { ...start.subject, filter: null }, start.places);
    this.#places = start.places.map((place) => ({ ...place }));
    const unsubscribe = services.feeds.subscribe(services, start.subject, () => void this.#run());
    this.#stop = () => {
      unsubscribe();
      forget();
    };
    void this.#run();
  }

  /** false: the watch has passed records that the feed has yet to read. */
  add(sleeper: Sleeper, places: readonly Position[]): boolean {
    if (places.length !== this.#places.length) return false;
    if (places.some(({ offset }, i) => offset < this.#places[i].offset)) return false;
    for (const key of sleeper.keys) {
      const name = nameOf(key);
      this.#sleepers.set(name, (this.#sleepers.get(name) ?? new Set()).add(sleeper));
      this.#keyLengthMax = Math.max(this.#keyLengthMax, key.bytes.length);
      if (key.isPrefix) this.#prefixLengths.add(key.bytes.length);
    }
    return true;
  }

  /** Of one that sleeps here. */
  wake(sleeper: Sleeper): void {
    for (const name of sleeper.keys.map(nameOf)) {
      const others = this.#sleepers.get(name);
      if (others?.delete(sleeper) && others.size === 0) this.#sleepers.delete(name);
    }
    if (this.#sleepers.size === 0) this.#stop();
    sleeper.wake(this.#places);
  }

  /** One at a time. Never throws. */
  async #run(): Promise<void> {
    this.#isWoken = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    do {
      await new Promise<void>((resolve) => this.#services.world.defer(resolve));
      this.#isWoken = false;
      if (!(await this.#step().catch(() => false)))
        for (const name of this.#sleepers.keys()) this.#wakeNamed(name);
    } while (this.#isWoken && this.#sleepers.size > 0);
    this.#isRunning = false;
  }

  /** false: it has met something else than records. */
  async #step(): Promise<boolean> {
    const reader = this.#reader;
    if (reader.widen() !== null || reader.places.length !== this.#places.length) return false;
    const moved = reader.unread();
    if (moved.length === 0) return true;
    const taken = reader.take({ ...(await reader.look(moved, "")), filter: this.#waker }, null);
    if (taken !== "passed") return taken === "nothing";
    this.#places = reader.places.map((place) => ({ ...place }));
    this.#isWoken = true;
    return true;
  }

  /** Sees every record, and wants none. */
  readonly #waker: RecordFilter = {
    text: "",
    sum: undefined,
    passes: 1,
    checks: () => [],
    matches: ({ key }) => {
      if (key === null) return false;
      const text = latin1(key.subarray(0, this.#keyLengthMax + 1));
      this.#wakeNamed(`key ${text}`);
      for (const length of this.#prefixLengths) this.#wakeNamed(`prefix ${text.slice(0, length)}`);
      return false;
    },
  };

  #wakeNamed(name: string): void {
    for (const sleeper of this.#sleepers.get(name) ?? []) this.wake(sleeper);
  }
}

const nameOf = ({ bytes, isPrefix }: WantedKey): string =>
  `${isPrefix ? "prefix" : "key"} ${latin1(bytes)}`;
const latin1 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
