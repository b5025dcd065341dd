// Brings changes to the shard that holds their key. With one shard it hands them on, and costs a call.
//
// Operators with state ask for it by themselves. A join sends both sides through it, also a side whose key has not changed:
// so topics need no equal numbers of partitions, nor the same partitioner.

import { bytesOf } from "../bytes/unicode.ts";
import type { Change } from "./change.ts";
import type { Flow, Named } from "./graph.ts";
import { keyBytes, toArray } from "./key-bytes.ts";
import { packValue, unpackValue } from "./value-bytes.ts";

export interface Checked<V> {
  /** Throws for a value before it leaves for another shard: a failure there puts nothing back here. */
  readonly check?: ((value: V) => void) | undefined;
}

/** For an operator with one input: all changes of a key come to one shard. */
export const byKey = <V>(input: Flow<V>, { check }: Checked<V> = {}): Flow<V> =>
  input.placement === "any" ? repartition(input, { check }) : input;

/** For an operator with several: they come to the shard where the other inputs have that key. */
export const byHash = <V>(input: Flow<V>): Flow<V> =>
  input.placement === "hash" || input.placement === "all" ? input : repartition(input);

export function repartition<V>(input: Flow<V>, { name, check }: Named & Checked<V> = {}): Flow<V> {
  return input.graph.add<V>({
    kind: "repartition",
    name,
    inputs: [input],
    placement: "hash",
    start(context, send) {
      const topic = context.repartitionTopic;
      if (topic === undefined) return [send];
      context.read({ topic }, ({ value }) => send(unpackValue(bytesOf(value!)) as Change<V>));
      const write = (change: Change<V>): void => {
        if (change.after !== undefined) check?.(change.after);
        const key = toArray(keyBytes(change.key));
        context.write({ topic, timestamp: change.time, key, value: packValue(change) });
      };
      return [write];
    },
  });
}
