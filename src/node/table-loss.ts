// `rivulet start --accept-loss` gives up the damaged entries in the only replica of each of the node's own tables.
//
//   read what is whole --> append precautions --> empty entries take the place of the damaged ones
//
// Promise: a table stays unreadable until its precautions are durable, so a start that breaks off can be repeated. A lost row
// brings back the one before it, or none: neither deletes a stream's topic, nor gives a schema's id again unasked.

import { FoldedLog, recordsIn, type StoredRecord, type TextRecord } from "../broker/folded-log.ts";
import { isSoleTable } from "../broker/internal-shapes.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { holesIn, lostOffsets, type Hole } from "../cluster/holes.ts";
import { durableStreamsTopic, s2Topic } from "../cluster/topic-names.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { topicIdOf } from "../consensus/identity.ts";
import { CatalogTable, rows, type Stream } from "../durable-streams/catalog-table.ts";
import { deadlineOf } from "../durable-streams/lifetimes.ts";
import { Fault, granted, isDamaged } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { inPlaceOfLost } from "../journal/lost-entries.ts";
import { logIndex } from "../quantities.ts";
import { splitBatches } from "../records/batch-layout.ts";
import { registryLimits } from "../registry/limits.ts";
import { maxIdRecord } from "../registry/records.ts";
import { RegistryState } from "../registry/state.ts";
import { globalContext } from "../registry/subject-names.ts";
import { schemasTopic } from "../registry/topic.ts";
import { basinRecord, CatalogTable as S2Table } from "../s2/catalog.ts";
import type { World } from "../world.ts";
import type { Log } from "./logs.ts";

const rowsLost =
  "Damaged rows of a table are given up. What they made is missing, what they changed or deleted may be back (docs/compaction.md). Leave --accept-loss out from now on";
const registryHeld =
  "The registry is read-only now: the numbers of lost versions could be given again. docs/compaction.md tells how to go on";

const rowsPerBatch = 500;

interface Needs {
  readonly world: World;
  readonly log: Log;
}

interface Table {
  apply(record: StoredRecord): void;
  precautions(world: World): readonly TextRecord[];
}

/** When the broker runs, and before clients come. A table that fails is logged. Cost: each is read once. */
export async function giveUpDamagedRows(broker: LocalBroker, needs: Needs): Promise<void> {
  for (const stored of Array.from(broker.internals.journal.replicas())) {
    const topic = broker.controller.state.topicById(topicIdOf(stored.logId));
    if (!topic || !isSoleTable(topic)) continue;
    await giveUp(topic, stored, { ...needs, broker }).catch((fault: unknown) => {
      if (!(fault instanceof Fault)) throw fault;
      needs.log.write("error", "Cannot give up damaged rows", { topic: topic.name, fault });
    });
  }
}

async function giveUp(
  { name, topicId }: TopicState,
  stored: ReplicaState,
  { world, log, broker }: Needs & { readonly broker: LocalBroker },
): Promise<void> {
  const { journal } = broker.internals;
  const table = tables[name]?.() ?? { apply: () => undefined, precautions: () => [] };
  const holes = await readAround(journal, stored, table);
  if (holesIn(stored).length === 0) return;
  // Once it leads, all that was read is committed.
  granted(await broker.records.currentBounds(name, [0], "linearizable"));
  const writer = new FoldedLog({ world, broker }, name, () => table);
  for (const left = writer.encode(table.precautions(world)); left.length > 0;)
    if (
      !(await writer.append({ topicId, offset: stored.nextOffset }, left.splice(0, rowsPerBatch)))
    )
      throw new Fault("overloaded", `Cannot append to ${name}: it has changed meanwhile`);
  for (const { offset: fromOffset, endOffset: nextOffset } of lostOffsets(holes))
    log.write("error", rowsLost, { topic: name, fromOffset, nextOffset });
  if (name === schemasTopic) log.write("error", registryHeld);
  await journal.copies.giveUp(stored.replica, async ({ index: lo, endIndex: end }) => {
    const page = { lo, end, baseOffset: null, outcomesAt: () => Promise.resolve(null) };
    return (await inPlaceOfLost(journal, stored.replica, page))!.entries;
  });
}

/** Applies what is whole, and resolves with what is not. */
async function readAround(journal: Journal, stored: ReplicaState, table: Table): Promise<Hole[]> {
  const holes: Hole[] = [];
  const endIndex = logIndex(stored.lastIndex + 1);
  const read = { replica: stored.replica, endIndex, maxBytes: 1024 * 1024, dataOnly: false };
  for (let index: number = stored.logStart.index; index < endIndex;)
    try {
      const page = await journal.read({ ...read, from: { index: logIndex(index) } });
      const batches = page.entries.flatMap(({ batch }) => (batch ? splitBatches(batch.bytes) : []));
      for (const record of recordsIn(batches, 0).records) table.apply(record);
      index = page.entries.at(-1)!.index + 1;
      page.release();
    } catch (fault) {
      const hole = holesIn(stored).find((one) => one.index <= index && index < one.endIndex);
      if (!isDamaged(fault) || !hole) throw fault;
      holes.push(hole);
      index = hole.endIndex;
    }
  return holes;
}

class StreamsLeft extends CatalogTable {
  /** The lost rows may have renewed a stream, or been the forks for which a deleted one stays. Without a row, a topic is left alone. */
  precautions(world: World): TextRecord[] {
    const changes = [...this.streams.values()].flatMap((stream) => {
      const { path, state, ttlSeconds } = stream;
      if (!this.#hasSource(stream) || !this.#isRead(stream)) return rows.stream(path, null);
      if (state !== "live" || ttlSeconds === null) return [];
      return rows.stream(path, { ...stream, deadline: deadlineOf(stream, world.now()) });
    });
    if (this.seed !== null || this.subscriptions.size === 0) return changes;
    return [...changes, rows.seed(Buffer.from(world.randomBytes(32)).toString("base64url"))];
  }

  /** Else it would read the next stream of that path. An old row that is back may close a circle. */
  #hasSource({ fork }: Stream, stepsLeft = this.streams.size): boolean {
    const source = fork && this.streams.get(fork.source);
    return (
      source === null ||
      (source !== undefined && stepsLeft > 0 && this.#hasSource(source, stepsLeft - 1))
    );
  }

  #isRead({ path, state }: Stream): boolean {
    const reads = (one: Stream) => one.fork?.source === path && this.#isRead(one);
    return state !== "deleted" || this.streams.values().some(reads);
  }
}

class BasinsLeft extends S2Table {
  /** A deletion may have ended long ago, and would now take the streams of the next basin of that name. */
  precautions(): TextRecord[] {
    const deleted = [...this.basins.values()].filter(({ deletedAt }) => deletedAt !== null);
    return deleted.map(({ name }) => basinRecord(name, null));
  }
}

class SchemasLeft extends RegistryState {
  precautions(): TextRecord[] {
    this.passOver(Infinity);
    const hold = { keytype: "MODE", subject: "", value: { mode: "READONLY_OVERRIDE" } } as const;
    const floor = Math.max(this.maxIds.get(globalContext) ?? 0, registryLimits.idFloorAfterLoss);
    return [...this.skips(), maxIdRecord(globalContext, floor), hold].flatMap((record) =>
      this.encode(record),
    );
  }
}

/** By topic: those that need precautions. */
export const tables: Readonly<Partial<Record<string, () => Table>>> = {
  [durableStreamsTopic]: () => new StreamsLeft(),
  [s2Topic]: () => new BasinsLeft(),
  [schemasTopic]: () => new SchemasLeft(),
};
