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
import type { InputPartition } from "./input-partition.ts";

export interface TransientOptions extends Processing {
  readonly client: Client;
  readonly world: World;
  /** Ends the iteration. */
  readonly signal: AbortSignal;
  /** Of an earlier run; they win over `from`. */
  readonly positions?: Positions | undefined;
  /** Tables among them: they are read again up to their positions, before all else. */
  readonly readAgain?: readonly string[] | undefined;
  /** "end": it ends when it has at least all that was written before the call. Default: it goes on. */
  readonly until?: "end" | undefined;
  /** About how much state it may hold. Default 64 MiB. */
  readonly stateBytesMax?: number | undefined;
  /** Told of a record that fails, which is then left out. Without it the iteration throws Fault `record_failed`. */
  readonly onError?: ((record: InputRecord, error: unknown) => void) | undefined;
}

export interface TransientEpoch extends Pick<Epoch, "outputs" | "views" | "late"> {
  /** Behind it; a JSON value. */
  readonly positions: Positions;
  /** New trouble with the input: a topic is missing, a partition out of reach, records were deleted unread. */
  readonly warnings: readonly string[];
}

/** What a row takes in memory beside its packed bytes. */
const rowBytes = 200;

/**
 * Yields an empty epoch once it knows where it begins, then one for all input that has come, or for a warning. Throws Fault (record_failed,
 * state_too_large, input_changed) or RivuletError.
 */
export async function* runTransient(
  options: TransientOptions,
): AsyncGenerator<TransientEpoch, void> {
  const { onError, stateBytesMax = 64 * 1024 * 1024 } = options;
  const reading = new AbortController();
  const signal = AbortSignal.any([reading.signal, options.signal]);
  const onFailure = (record: InputRecord, error: unknown) =>
    onError ? (onError(record, error), []) : null;
  const warnings = new Warnings();
  const start = { inputs: options.positions ?? {} };
  const epochs = new Epochs({
    ...options,
    signal,
    warn: (name, message) => warnings.set(name, message),
    onFailure,
    start,
    store: new MemoryStore(),
    shard: 0,
    shards: 1,
  });
  const { inputs } = epochs;
  const size = new StateSize(stateBytesMax);
  const firstEnds = new Map<InputPartition, number>();
  try {
    await epochs.open();
    yield {
      outputs: [],
      views: [],
      late: 0,
      positions: inputs.positions,
      warnings: warnings.take(),
    };
    while (!signal.aborted) {
      const { count, stop } = await epochs.gather(epochRecordsMax, signal);
      const { outputs, views, late, state } = epochs.end();
      size.count(state);
      const fresh = warnings.take();
      if (count + outputs.length + views.length + fresh.length > 0)
        yield { outputs, views, late, positions: inputs.positions, warnings: fresh };
      if (stop !== undefined) throw stop;
      if (options.until === "end" && haveEnded(inputs.partitions, firstEnds)) return;
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    reading.abort();
  }
}

/** `firstEnds` is filled here: where each partition ended at its first answer. */
function haveEnded(
  partitions: readonly InputPartition[],
  firstEnds: Map<InputPartition, number>,
): boolean {
  for (const one of partitions)
    if (one.endOffset >= 0 && !firstEnds.has(one)) firstEnds.set(one, one.endOffset);
  return partitions.every((one) => one.position >= (firstEnds.get(one) ?? Infinity));
}

/** Trouble that lasts is told once. */
class Warnings {
  readonly #standing = new Map<string, string | null>();
  readonly #untold: string[] = [];

  set(name: string, message: string | null): void {
    if (message !== null && message !== this.#standing.get(name)) this.#untold.push(message);
    this.#standing.set(name, message);
  }

  take(): string[] {
    return this.#untold.splice(0);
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
