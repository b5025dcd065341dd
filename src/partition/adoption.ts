// A partition that begins at an offset with batches from elsewhere, sealed as they are: for restores, imports and mirrors.
//
//   batches --> blocks --> segments under a reserved number --> one write: the log, its state, its only voter
//
// The batches bypass the flat file and Raft. They lie where compaction's would, so offsets may be missing among them, and
// further replicas get them as a copy (journal/log-copies.ts).
//
// Promise: every byte stays, offsets and epochs too; producers and transactions go on; the log's first term lies above all
// epochs. A crash or a failure leaves no log. Left to others: the topic's metadata, opening the partition.

import { encodeConfiguration, soleVoter } from "../consensus/configuration.ts";
import { raftIdOf, type ReplicaIdentity } from "../consensus/identity.ts";
import { partsOf, partsToStore } from "../consensus/state-parts.ts";
import { Fault } from "../errors.ts";
import { blockBytesMax, cleanedBlock, entriesOf, type Block } from "../journal/block.ts";
import { neverCleaned } from "../journal/cleaning/cleaned.ts";
import { entryKinds, type CopyHead, type IncomingCopy, type Journal } from "../journal/journal.ts";
import { logIndex, offset, term, type LocalReplicaId } from "../quantities.ts";
import {
  baseOffsetAt,
  batchBytesAt,
  checkBatch,
  leaderEpochAt,
  maxTimestampAt,
  nextOffsetAt,
} from "../records/batch-layout.ts";
import { isControlAt } from "../records/control-batch.ts";
import { encodeDataMeta } from "./entry-meta.ts";
import { PartitionState } from "./partition-state.ts";
import { noSerial } from "./transaction-rules.ts";

export interface Adoption {
  /** Of which the journal holds no replica. */
  readonly logId: string;
  /** The first batch may begin before it. */
  readonly startOffset: number;
  /** Where the last batch ends. */
  readonly endOffset: number;
  /** No batch has a higher one. */
  readonly leaderEpoch: number;
  /** This node's replica. */
  readonly voter: ReplicaIdentity;
  /** Ms. Producers count as seen then, and records without a timestamp as written then. */
  readonly now: number;
}

export type Batches = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** A running node calls Partitions.adopt(). `batches`: one each, in order, at least one; borrowed until it settles. Durable
 *  when it resolves. Rejects with corrupt_message, invalid_request, and as the journal and `batches` do. Cost: each byte is written
 *  once; a segment's worth is held in memory. */
export async function adoptPartition(
  journal: Journal,
  adoption: Adoption,
  batches: Batches,
): Promise<LocalReplicaId> {
  const { logId, voter } = adoption;
  if ([...journal.replicas()].some((one) => one.logId === logId))
    throw invalid(adoption, "this node has it already");
  const replica = journal.createReplica({ logId, incarnation: voter.incarnation });
  const copy = journal.copies.receive(replica, headOf(adoption));
  const state = new PartitionState();
  try {
    for await (const run of runsOf(adoption, batches)) {
      const block = blockOf(adoption, copy.nextIndex, run);
      // The serials of another cluster's coordinators mean nothing here.
      const serials = run.filter((batch) => isControlAt(batch, 0)).map(() => noSerial);
      const meta = encodeDataMeta({ receipts: [], serials }, 0);
      for (const entry of entriesOf(block)) state.apply({ ...entry, kind: entryKinds.data, meta });
      await copy.add([block]);
    }
    if (!copy.isWhole) throw invalid(adoption, `its batches must end at ${adoption.endOffset}`);
    await install(journal, { replica, copy, voter }, state);
    return replica;
  } catch (error) {
    await journal.drop(replica).catch(() => undefined);
    throw error;
  } finally {
    await copy.close();
  }
}

const termOf = ({ leaderEpoch }: Adoption) => term(Math.max(1, leaderEpoch));

/** Each offset stands for one index, so the last is known before the first batch comes. */
function headOf(adoption: Adoption): CopyHead {
  const { startOffset, endOffset, now } = adoption;
  const first = { index: logIndex(1), offset: offset(startOffset) };
  return {
    start: { ...first, prevTerm: term(0) },
    epochs: [{ ...first, term: termOf(adoption) }],
    lastTime: now,
    cleaned: { ...neverCleaned, index: endOffset - startOffset, offset: endOffset },
  };
}

/** The batches, checked, a block's worth at a time. */
async function* runsOf(adoption: Adoption, batches: Batches): AsyncGenerator<Uint8Array[]> {
  const { startOffset, endOffset, leaderEpoch } = adoption;
  const run: Uint8Array[] = [];
  let [bytes, end] = [0, 0];
  for await (const batch of batches) {
    const checked = checkBatch(batch, 0);
    if (!checked.ok) throw new Fault(checked.code, checked.detail);
    const [base, next] = [baseOffsetAt(batch, 0), nextOffsetAt(batch, 0)];
    if (base < end || next <= startOffset || next > endOffset)
      throw invalid(
        adoption,
        `offsets must ascend from ${startOffset} to ${endOffset}, got ${base}`,
      );
    if (batchBytesAt(batch, 0) !== batch.length || leaderEpochAt(batch, 0) > leaderEpoch)
      throw invalid(adoption, `one batch of an epoch up to ${leaderEpoch} is wanted at ${base}`);
    end = next;
    run.push(batch);
    bytes += batch.length;
    if (bytes < blockBytesMax) continue;
    bytes = 0;
    yield run.splice(0);
  }
  if (run.length > 0) yield run;
}

function blockOf(adoption: Adoption, firstIndex: number, run: readonly Uint8Array[]): Block {
  const { startOffset, now: time } = adoption;
  const [firstOffset, nextOffset] = [startOffset + firstIndex - 1, nextOffsetAt(run.at(-1)!, 0)];
  const timestamps = run.map((batch) => maxTimestampAt(batch, 0));
  const maxTimestamp = Math.max(...timestamps.map((one) => (one < 0 ? time : one)));
  const range = { firstIndex, lastIndex: nextOffset - startOffset, firstOffset, nextOffset };
  return cleanedBlock({ ...range, maxTimestamp, term: termOf(adoption), time }, run);
}

/** Queued in one turn, so one flush takes it all unless the state has more than 8 MiB. */
async function install(
  journal: Journal,
  { replica, copy, voter }: { replica: LocalReplicaId; copy: IncomingCopy; voter: ReplicaIdentity },
  machine: PartitionState,
): Promise<void> {
  const { start, cleaned, epochs } = copy.head;
  const [index, lastTerm] = [logIndex(cleaned.index), epochs[0].term];
  const log = {
    copy,
    reset: { index: logIndex(index + 1), prevTerm: lastTerm, offset: offset(cleaned.offset) },
    hardState: { term: lastTerm, vote: 0, commit: index },
    configuration: encodeConfiguration({ state: soleVoter(raftIdOf(voter)), index, changes: [] }),
  };
  const parts = [...partsToStore(start, partsOf(machine.snapshot()))];
  await Promise.all(
    parts.map((part) =>
      journal.enqueue({ replica, state: { ...part, index }, ...(part.last ? log : {}) }),
    ),
  );
}

const invalid = ({ logId }: Adoption, what: string): Fault =>
  new Fault("invalid_request", `Cannot adopt ${logId}: ${what}`);
