// A store for tests, which enforces what the others take on trust: values are plain data, and nobody alters them.

import type { Rows, Store } from "./store.ts";

/** Freezes each value that is set, to its depth. `set` throws TypeError for one that would not come back from a changelog. */
export function strict(store: Store): Store {
  return {
    commit: () => store.commit(),
    rows<V>(name: string): Rows<V> {
      const rows = store.rows<V>(name);
      return {
        get: (key) => rows.get(key),
        range: (from, end, limit) => rows.range(from, end, limit),
        set(key, value) {
          freeze(value, name);
          rows.set(key, value);
        },
      };
    },
  };
}

const plain = new Set([null, ...[Object, Array, Map, Set, Date].map((type) => type.prototype)]);

function freeze(value: unknown, name: string): void {
  const isFunction = typeof value === "function" || typeof value === "symbol";
  if (!isFunction && (typeof value !== "object" || value === null || ArrayBuffer.isView(value)))
    return;
  if (isFunction || !plain.has(Object.getPrototypeOf(value)))
    throw new TypeError(
      `Cannot keep a ${value.constructor.name} in the state of ${name}: only plain data survives a restart`,
    );
  Object.freeze(value);
  const parts = value instanceof Map || value instanceof Set ? [...value] : Object.values(value);
  for (const part of parts) freeze(part, name);
}
