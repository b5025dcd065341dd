// A bucket in virtual time that is down, slow, silent or lying when told to.

import type { ByteRange, KeyPage, ObjectStore } from "../../src/tier/object-store.ts";
import type { Stream } from "../world/random.ts";
import type { VirtualTime } from "../world/virtual-time.ts";

/** flaky: fails before or after the effect. lying: acknowledges what it drops or garbles, and garbles what it gives. */
export type Mode = "healthy" | "down" | "flaky" | "slow" | "silent" | "lying";

const keysPerPage = 25;
const isClaim = (key: string): boolean => key.includes("/nodes/");

export class SimulatedBucket implements ObjectStore {
  readonly name = "s3://simulated";
  readonly objects = new Map<string, Uint8Array>();
  /** The keys by which nodes notice their copies. */
  readonly claims = new Map<string, Uint8Array>();
  mode: Mode = "healthy";
  /** Without those about claims. */
  requests = 0;
  readonly #time: Pick<VirtualTime, "sleep">;
  readonly #random: Stream;
  readonly #holds = new Map<string, () => Promise<void>>();

  constructor(time: Pick<VirtualTime, "sleep">, random: Stream) {
    this.#time = time;
    this.#random = random;
  }

  /** The next such request takes effect only after release(). */
  hold(verb: "put" | "get" | "list") {
    const { promise, resolve: release } = Promise.withResolvers<void>();
    const held = { release, isReached: false };
    this.#holds.set(verb, () => {
      held.isReached = true;
      return promise;
    });
    return held;
  }

  put(key: string, bytes: Uint8Array): Promise<void> {
    return this.#answer(isClaim(key) ? "claim" : "put", () => {
      if (!this.#lies()) (isClaim(key) ? this.claims : this.objects).set(key, this.#copy(bytes, 1));
    });
  }

  get(key: string, { position, bytes }: ByteRange): Promise<Uint8Array> {
    return this.#answer(isClaim(key) ? "claim" : "get", () => {
      const found = this.objects.get(key) ?? this.claims.get(key);
      if (found === undefined) throw new Error("NoSuchKey");
      const start = this.#lies() ? 0 : position;
      return this.#copy(found.subarray(start, start + bytes), 2);
    });
  }

  delete(key: string): Promise<void> {
    return this.#answer("delete", () => void this.objects.delete(key));
  }

  list(prefix: string, cursor: string | null): Promise<KeyPage> {
    return this.#answer(isClaim(prefix) ? "claim" : "list", () => {
      const wanted = this.mode === "lying" ? "" : prefix;
      const all = [...(isClaim(prefix) ? this.claims : this.objects).keys()].filter(
        (key) => key.startsWith(wanted) && key > (cursor ?? ""),
      );
      const keys = all.sort().slice(0, keysPerPage);
      return { keys, cursor: all.length > keysPerPage ? keys.at(-1)! : null };
    });
  }

  #lies(): boolean {
    return this.mode === "lying" && this.#random.chance(0.2);
  }

  /** Writes and reads garble different bits: no reader can see through a read that undoes the write's damage by chance. */
  #copy(bytes: Uint8Array, bit: 1 | 2): Uint8Array {
    const copy = new Uint8Array(bytes);
    if (this.#lies()) copy[this.#random.below(copy.length)] ^= bit;
    return copy;
  }

  async #answer<T>(verb: string, effect: () => T): Promise<T> {
    if (verb !== "claim") this.requests += 1;
    const hold = this.#holds.get(verb);
    this.#holds.delete(verb);
    await hold?.();
    await this.#travel();
    const answer = effect();
    await this.#travel();
    return answer;
  }

  async #travel(): Promise<void> {
    if (this.mode === "silent") await new Promise(() => undefined);
    await this.#time.sleep(this.#random.below(this.mode === "slow" ? 3_000 : 10));
    if (this.mode === "down" || (this.mode === "flaky" && this.#random.chance(0.15)))
      throw new Error("SlowDown");
  }
}
