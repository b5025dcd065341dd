// Records that a cluster goes on without after a restore: they are set aside where a node still has them, and the node says so.
//
//   the restored node was their only voter       it says that they may be lost
//   ... and a learner has some                   that one sets them aside, before it is replaced
//   the metadata has lost their partition        who has them sets them aside; they stay in its journal too
//
// Promise: nothing is removed here, and a copy that fails stops nothing. Left to others: when each is due (quarantine.ts);
// keeping a replica until its records have room (consensus/damage-reports.ts).

import { controllerLogId, topicIdOf, type ReplicaIdentity } from "../consensus/identity.ts";
import { keepRecords, type KeepBatches } from "../consensus/keep-records.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { Fault } from "../errors.ts";
import type { ReplicaState } from "../journal/journal.ts";
import type { ClusterState } from "./cluster-state.ts";
import type { Controller } from "./controller.ts";
import { initialMembersOf, isGone, placeOf } from "./initial-members.ts";
import type { StartingNode } from "./older-metadata.ts";

const verb = "set-aside";
/** A copy that takes longer goes on, and the next call waits for it. */
const askMsMax = 1_000;

/** The ways to a person. */
export interface LossOutlet {
  /** Left out: this node has no folder. */
  readonly keep?: KeepBatches | undefined;
  readonly say: (words: string, logId: string) => void;
}

/** A replica's entries from `index` on. */
interface Tail {
  readonly logId: string;
  readonly replica: ReplicaIdentity;
  readonly index: number;
}

type Parts = StartingNode & {
  readonly host: ReplicaHost;
  readonly outlet?: LossOutlet | undefined;
};

export class StrandedRecords {
  readonly #parts: Parts;
  /** One at a time: each holds a page. */
  #lastCopy = Promise.resolve();
  /** The metadata's replica here was given up in this run, and had forgotten nothing. A later run cannot tell. */
  #mayHaveBeenAhead = false;

  /** Before the controller is opened, which replaces that replica. */
  constructor(parts: Parts) {
    const { calls, host, nodeId } = parts;
    this.#parts = parts;
    host.onDamage(({ logId, identity }) => {
      if (logId === controllerLogId && identity.nodeId === nodeId)
        this.#mayHaveBeenAhead = !hasLostVote(host.stored(logId));
    });
    calls.serve(verb, async ({ head }) => {
      const { logId, replica, index } = head as Tail;
      const why = "was sent records that its partition's only voter has lost";
      if (host.incarnationOf(logId) === replica.incarnation)
        await host.setAside(logId, { index, why });
      return { head: null };
    });
  }

  /** The replica here may have forgotten something, and was its log's only voter as far as it knows. */
  tellAlone(logId: string, state: ClusterState): void {
    const { host, outlet } = this.#parts;
    const { topicId, partition } = placeOf(logId)!;
    const name = `${state.topicById(topicId)?.name ?? topicId}-${partition}`;
    const end = host.stored(logId)?.nextOffset ?? 0;
    const words = `By this folder, partition ${name} has no other voter, and ends at offset ${end}. If it came back from an older copy, later records that only this node had are lost, and their offsets are used again`;
    outlet?.say(words, logId);
  }

  /** Resolves when the learner has set the tail aside, or keeps it until it can. Rejects with Fault while that is not known. */
  async askToSetAside(tail: Tail): Promise<void> {
    const to = tail.replica.nodeId;
    try {
      await this.#parts.calls.call({ to, verb, head: tail, timeoutMs: askMsMax });
    } catch (error) {
      // An older program does not know the verb.
      if (!(error instanceof Fault) || error.retryable) throw error;
    }
  }

  /** Names the replicas with records of which the current metadata knows nothing. They are set aside, in the background, if it has
   *  taken the place of one that may have been ahead. An older folder's are of topics deleted since: they could fill the disk. */
  findUnknown(controller: Controller): void {
    const { state } = controller;
    const { host, nodeId, outlet } = this.#parts;
    const why = "The cluster's metadata does not know a replica on this disk, so it is not served";
    const advice =
      "Unless its topic was deleted, put a copy of the stopped node's folder at DIR/set-aside/old, and read it: rivulet consume TOPIC_ID --file DIR/set-aside/old";
    for (const logId of host.logIds()) {
      if (logId === controllerLogId || initialMembersOf(state, logId, nodeId) !== null) continue;
      if (controller.isDeleted(topicIdOf(logId))) continue;
      const log = host.stored(logId)!;
      const isEmpty = log.nextOffset === log.logStart.offset;
      if (isEmpty || isGone(state, logId, { nodeId, incarnation: log.incarnation })) continue;
      if (this.#mayHaveBeenAhead) this.#lastCopy = this.#lastCopy.then(() => this.#copy(log, why));
      else outlet?.say(`${why}. ${advice}`, logId);
    }
  }

  /** Never rejects. */
  async #copy(log: ReplicaState, why: string): Promise<void> {
    const { journal, outlet } = this.#parts;
    if (outlet?.keep === undefined) return outlet?.say(why, log.logId);
    try {
      const kept = { records: 0, place: "", endIndex: 0 };
      await keepRecords({ journal, keep: outlet.keep, kept }, log, {
        index: 0,
        endIndex: Infinity,
      });
      const { records, place } = kept;
      if (records > 0) outlet.say(`${why}. ${records} records are kept in ${place}`, log.logId);
    } catch (thrown) {
      outlet.say(`${why}. The records could not be set aside (${String(thrown)})`, log.logId);
    }
  }
}
