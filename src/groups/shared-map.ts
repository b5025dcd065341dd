// A map that is replaced, never changed, and shares what stayed the same: a heartbeat in a group of ten thousand members
// copies a few hundred entries, not ten thousand.
//
//   shards   | a, g, m ... | b, f ... | ...      about the square root of the size, each an ordinary map
//
// Promise: equal contents lie in equally many shards, whatever came before. Order is nobody's.

/** Below this size a copy of one map is cheapest. */
const smallSize = 64;

export class SharedMap<V> {
  readonly shards: readonly ReadonlyMap<string, V>[];
  readonly size: number;

  private constructor(shards: readonly ReadonlyMap<string, V>[], size: number) {
    this.shards = shards;
    this.size = size;
  }

  static of<V>(entries: Iterable<readonly [string, V]> = []): SharedMap<V> {
    return new SharedMap<V>([new Map()], 0).with(entries);
  }

  get(key: string): V | undefined {
    return this.shards[shardOf(key, this.shards.length)].get(key);
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  /** undefined: the key goes. */
  with(changes: Iterable<readonly [string, V | undefined]>): SharedMap<V> {
    const shards = [...this.shards];
    const own = new Map<number, Map<string, V>>();
    let { size } = this;
    for (const [key, value] of changes) {
      const at = shardOf(key, shards.length);
      let shard = own.get(at);
      if (shard === undefined) {
        shard = new Map(shards[at]);
        own.set(at, shard);
        shards[at] = shard;
      }
      size -= shard.size;
      if (value === undefined) shard.delete(key);
      else shard.set(key, value);
      size += shard.size;
    }
    const count = shardsFor(size);
    return new SharedMap(count === shards.length ? shards : spread(shards, count), size);
  }

  *[Symbol.iterator](): Generator<readonly [string, V], void, undefined> {
    for (const shard of this.shards) yield* shard;
  }

  *keys(): Generator<string, void, undefined> {
    for (const shard of this.shards) yield* shard.keys();
  }

  *values(): Generator<V, void, undefined> {
    for (const shard of this.shards) yield* shard.values();
  }
}

/** Gives what `read`, which is pure, makes of each shard, and remembers it: after a change only that shard is read again. Not
 *  of small maps, of which a node may have hundreds of thousands. */
export function perShard<V, Summary>(
  read: (shard: ReadonlyMap<string, V>) => Summary,
): (map: SharedMap<V>) => readonly Summary[] {
  const known = new WeakMap<object, Summary>();
  return ({ shards }) =>
    shards.map((shard) => {
      let summary = known.get(shard);
      if (summary !== undefined) return summary;
      summary = read(shard);
      if (shards.length > 1) known.set(shard, summary);
      return summary;
    });
}

/** A power of two. */
function shardsFor(size: number): number {
  return size <= smallSize ? 1 : 2 ** Math.round(Math.log2(size) / 2);
}

function spread<V>(from: readonly ReadonlyMap<string, V>[], count: number): Map<string, V>[] {
  const shards = Array.from({ length: count }, () => new Map<string, V>());
  for (const shard of from)
    for (const [key, value] of shard) shards[shardOf(key, count)].set(key, value);
  return shards;
}

function shardOf(key: string, count: number): number {
  if (count === 1) return 0;
  let hash = 0;
  for (let at = 0; at < key.length; at += 1) hash = Math.imul(hash, 31) + key.charCodeAt(at);
  return (hash ^ (hash >>> 15)) & (count - 1);
}
