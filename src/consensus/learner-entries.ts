// Entries that a partition's only voter has lost, as its learners have them.
//
//   voter      40 | lost: 41 42 43 | 44        a replay applies, and learner B is sent: A's 41
//   learner A  40 |       41                   only 42 and 43 are given up (journal/lost-entries.ts)
//
// What stands for lost entries has their indexes and terms, so Raft cannot tell it from them: all learners must get the same.
// Promise: none is told that an entry is lost before each has answered that it lacks it; what one was sent in its place is
// handed on like the entry itself. A replay waits some seconds only: without it nobody could take a dead learner out. Left to
// others: the voter's own log, which is mended or replaced once others vote (mending.ts); compacted blocks, which no peer gives.

import type { RawNode } from "../../raft/index.ts";
import { Fault } from "../errors.ts";
import type { LogEntry } from "../journal/journal.ts";
import type { LocalReplicaId } from "../quantities.ts";
import type { World } from "../world.ts";
import { nodeOf } from "./identity.ts";
import type { Payload } from "./payload.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { AwaitedLearner } from "./replica.ts";

/** A wait that goes on is noted again well within this time. */
const notedMsMax = 20_000;

export interface LearnerEntriesParts {
  readonly context: ReplicaContext;
  readonly replica: LocalReplicaId;
  /** Raft ids. */
  readonly learners: readonly number[];
  /** The core, while there is one. */
  readonly node: RawNode<Payload> | null;
  /** The log here has an entry with that index and term. */
  readonly isOwn: (entry: LogEntry) => boolean;
}

export interface Range {
  readonly lo: number;
  readonly end: number;
}

/** A page from `lo` on, in private memory; empty: no learner gave one in time. */
export async function entriesToReplay(
  { context, replica, learners: peers, isOwn }: LearnerEntriesParts,
  { lo: index, end: endIndex }: Range,
): Promise<readonly LogEntry[]> {
  return (await context.mending.entriesOf(replica, { peers, isOwn, index, endIndex })) ?? [];
}

/** The same; empty: no learner has the entry at `lo`. Rejects with storage_damaged while that cannot be told. */
export async function entriesToSend(
  { context, replica, learners, node, isOwn }: LearnerEntriesParts,
  { lo: index, end: endIndex }: Range,
): Promise<readonly LogEntry[]> {
  // Waiting for a dead node would hold up the reads for other logs (catch-up.ts).
  const peers = learners.filter((id) => context.liveness?.active(nodeOf(id)) === true);
  const isOnItsWay = learners.some((id) => {
    const progress = node?.core.tracker.progress(id);
    return progress?.state === "replicate" && progress.match < index && index < progress.next;
  });
  const { logId } = context.journal.state(replica);
  const silent = new Set(learners);
  const asked = { peers, isOwn, index, endIndex, onAnswer: (id: number) => void silent.delete(id) };
  const entries = await context.mending.entriesOf(replica, asked);
  context.learnerWaits.note(logId, entries?.length ? [] : [...silent].map(nodeOf));
  const isCertain = peers.length === learners.length && !isOnItsWay;
  if (entries !== null && (entries.length > 0 || isCertain)) return entries;
  throw new Fault("storage_damaged", `Cannot give up entry ${index}: a learner may have it`);
}

/** The learners whose silence keeps others at a lost entry. Only a person can tell that one is gone for good. */
export class LearnerWaits {
  readonly #world: World;
  readonly #onAwaited: (learner: AwaitedLearner) => void;
  /** By log. */
  readonly #waits = new Map<string, { readonly nodeIds: readonly number[]; readonly at: number }>();

  /** `onAwaited` hears of each when the wait begins. */
  constructor(world: World, onAwaited: (learner: AwaitedLearner) => void = () => undefined) {
    this.#world = world;
    this.#onAwaited = onAwaited;
  }

  note(logId: string, nodeIds: readonly number[]): void {
    const known = this.current().filter((learner) => learner.logId === logId);
    this.#waits.set(logId, { nodeIds, at: this.#world.monotonic() });
    for (const nodeId of nodeIds)
      if (!known.some((learner) => learner.nodeId === nodeId)) this.#onAwaited({ logId, nodeId });
  }

  current(): AwaitedLearner[] {
    for (const [logId, { at }] of this.#waits)
      if (this.#world.monotonic() - at > notedMsMax) this.#waits.delete(logId);
    return [...this.#waits].flatMap(([logId, { nodeIds }]) =>
      nodeIds.map((nodeId) => ({ logId, nodeId })),
    );
  }
}
