// A graph that runs for one reader, such as a push query: state in memory, nothing written, results handed over.
//
// Promise: nothing is read far ahead of the reader. With the positions of the last epoch that it took, another run goes on
// without gap or repeat; state is not taken along, so one that aggregates must begin where the first began.

import type { Client } from "../../../edge/client/client.ts";
import { fromArray } from "../../dataflow/key-bytes.ts";
import type { InputRecord } from "../../dataflow/ports.ts";
import type { StateRow } from "../../dataflow/state.ts";
import { MemoryStore } from "../../dataflow/store/memory.ts";
import type { Epoch } from "../../dataflow/topology.ts";
import { Fault } from "../../errors.ts";
import type { World } from "../../world.ts";
import type { Positions } from "./changelog-format.ts";
import { epochRecordsMax, Epochs, type Processing } from "./epochs.ts";
import type { InputPartition } from "./input-topic.ts";

export interface TransientOptions extends Processing {
  readonly client: Client;
  readonly world: World;
  /** Ends the iteration. */
  readonly signal: AbortSignal;
  /** Of an earlier run; they win over `from`. */
  readonly positions?: Positions | undefined;
  /** "end": it ends when it has at least all that was written before the call. Default: it goes on. */
  readonly until?: "end" | undefined;
  /** About how much state it may hold. Default 64 MiB. */
  readonly stateBytesMax?: number | undefined;
  /** Told of a record that fails, which is then left out. Without it the iteration throws Fault `record_failed`. */
  readonly onError?: ((record: InputRecord, error: unknown) => void) | undefined;
  readonly warn?: ((name: string, message: string | null) => void) | undefined;
}

export interface TransientEpoch extends Pick<Epoch, "outputs" | "views" | "late"> {
  /** Behind it; a JSON value. */
  readonly positions: Positions;
}

/** What a row takes in memory beside its packed bytes. */
const rowBytes = 200;

/**
 * Yields an empty epoch once it knows where it begins, then one for all input that has come. Throws Fault (record_failed,
 * state_too_large, input_changed) or RivuletError.
 */
export async function* runTransient(
  options: TransientOptions,
): AsyncGenerator<TransientEpoch, void> {
  const { onError, warn = () => undefined, stateBytesMax = 64 * 1024 * 1024 } = options;
  const reading = new AbortController();
  const signal = AbortSignal.any([reading.signal, options.signal]);
  const onFailure = (record: InputRecord, error: unknown) =>
    onError ? (onError(record, error), []) : null;
  const start = { inputs: options.positions ?? {} };
  const epochs = new Epochs({
    ...options,
    signal,
    warn,
    onFailure,
    start,
    store: new MemoryStore(),
    shard: 0,
    shards: 1,
  });
  const { inputs } = epochs;
  const [size, ends] = [new StateSize(stateBytesMax), new Map<InputPartition, number>()];
  try {
    await epochs.open();
    yield { outputs: [], views: [], late: 0, positions: inputs.positions };
    while (!signal.aborted) {
      const { count, stop } = await epochs.gather(epochRecordsMax, signal);
      const { outputs, views, late, state } = epochs.end();
      size.count(state);
      if (count + outputs.length + views.length > 0)
        yield { outputs, views, late, positions: inputs.positions };
      if (stop !== undefined) throw stop;
      for (const one of inputs.partitions)
        if (one.endOffset >= 0 && !ends.has(one)) ends.set(one, one.endOffset);
      if (
        options.until === "end" &&
        inputs.partitions.every((one) => one.position >= (ends.get(one) ?? Infinity))
      )
        return;
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    reading.abort();
  }
}

class StateSize {
  readonly #bytesMax: number;
  readonly #rows = new Map<string, number>();
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  count(changed: readonly StateRow[]): void {
    for (const { key, value } of changed) {
      const name = fromArray(key);
      const bytes = value === null ? 0 : rowBytes + key.length + value.length;
      this.#bytes += bytes - (this.#rows.get(name) ?? 0);
      if (value === null) this.#rows.delete(name);
      else this.#rows.set(name, bytes);
    }
    if (this.#bytes <= this.#bytesMax) return;
    const detail = `The query holds more than ${this.#bytesMax} bytes of state: make it a table, whose state lies on disk`;
    throw new Fault("state_too_large", detail);
  }
}
