// What outlives a leader of one group's progress in one partition: where it starts, and runs of offsets behind that.
//
//   start offset 40     40-41 available, 2 deliveries | 42-57 acknowledged | (58: as new) | 59 archiving
//
// Promise: merging only moves on. What is done stays done and no count falls, so writes may come twice and in any order.

/** Kafka's numbers. Who holds a record is not written down. */
export const deliveryStates = { available: 0, acknowledged: 2, archiving: 3, archived: 4 } as const;

export interface StateBatch {
  readonly firstOffset: number;
  readonly lastOffset: number;
  readonly deliveryState: number;
  readonly deliveryCount: number;
  /** While archiving: where its dead letter goes, and why. Else empty. */
  readonly deadLetterTopic: string;
  readonly reason: string;
}

export interface SavedProgress {
  /** All before it is done. */
  readonly startOffset: number;
  readonly stateBatches: readonly StateBatch[];
}

export const isDone = ({ deliveryState }: StateBatch): boolean =>
  deliveryState === deliveryStates.acknowledged || deliveryState === deliveryStates.archived;

/** Offsets behind the start that are done. */
export function doneCount({ stateBatches }: SavedProgress): number {
  let count = 0;
  for (const one of stateBatches) if (isDone(one)) count += one.lastOffset - one.firstOffset + 1;
  return count;
}

/** The first offset of which it says nothing. */
export function endOf({ startOffset, stateBatches }: SavedProgress): number {
  return (stateBatches.at(-1)?.lastOffset ?? startOffset - 1) + 1;
}

/** Both together, in batches that are in order and apart. Cost: a sort, and the overlap at each offset. */
export function merged(saved: SavedProgress, update: SavedProgress): SavedProgress {
  const startOffset = Math.max(saved.startOffset, update.startOffset);
  const waiting = [...saved.stateBatches, ...update.stateBatches]
    .filter(({ lastOffset }) => lastOffset >= startOffset)
    .sort((a, b) => b.firstOffset - a.firstOffset);
  const stateBatches: StateBatch[] = [];
  let covering: StateBatch[] = [];
  for (let firstOffset = startOffset; waiting.length > 0 || covering.length > 0;) {
    if (covering.length === 0) firstOffset = Math.max(firstOffset, waiting.at(-1)!.firstOffset);
    while (waiting.length > 0 && waiting.at(-1)!.firstOffset <= firstOffset)
      covering.push(waiting.pop()!);
    const next = waiting.at(-1)?.firstOffset ?? Infinity;
    const lastOffset = Math.min(next - 1, ...covering.map((one) => one.lastOffset));
    append(stateBatches, { ...covering.reduce(further), firstOffset, lastOffset });
    covering = covering.filter((one) => one.lastOffset > lastOffset);
    firstOffset = lastOffset + 1;
  }
  return { startOffset, stateBatches };
}

/** Without what lies from `endOffset` on. */
export function cutAt(saved: SavedProgress, endOffset: number): SavedProgress {
  const stateBatches = saved.stateBatches
    .filter(({ firstOffset }) => firstOffset < endOffset)
    .map((one) => ({ ...one, lastOffset: Math.min(one.lastOffset, endOffset - 1) }));
  return { startOffset: Math.min(saved.startOffset, endOffset), stateBatches };
}

/** Lengthens the last batch where the new one goes on with it. */
export function append(batches: StateBatch[], batch: StateBatch): void {
  const last = batches.at(-1);
  if (last?.lastOffset === batch.firstOffset - 1 && isAlike(last, batch))
    batches[batches.length - 1] = { ...last, lastOffset: batch.lastOffset };
  else batches.push(batch);
}

/** Of what is done nothing more matters: it stays in few batches, however it came to be done. */
function isAlike(a: StateBatch, b: StateBatch): boolean {
  if (isDone(a) || isDone(b)) return isDone(a) && isDone(b);
  return (
    a.deliveryState === b.deliveryState &&
    a.deliveryCount === b.deliveryCount &&
    a.deadLetterTopic === b.deadLetterTopic &&
    a.reason === b.reason
  );
}

function further(a: StateBatch, b: StateBatch): StateBatch {
  const ahead = stageOf(b) - stageOf(a) || b.deliveryCount - a.deliveryCount;
  return ahead > 0 ? b : a;
}

function stageOf(batch: StateBatch): number {
  if (isDone(batch)) return 2;
  return batch.deliveryState === deliveryStates.archiving ? 1 : 0;
}
