// Which cluster owns a topic that several hold. A topic without this record is this cluster's own, in epoch 0.
//
// Left to others: every change of it (src/mirror), the exact offset at which writes end (partition/seal.ts).

import { refuse, type Refusal } from "../errors.ts";
import type { TopicState } from "./topic-state.ts";

/** A cluster became the owner. */
export interface Takeover {
  readonly epoch: number;
  readonly clusterId: string;
  /** Where its own records begin, by partition; left out: 0. */
  readonly offsets: readonly number[];
}

export interface TopicOwner {
  /** The topic's id where it was created: the same in all its copies. Restores of one backup of it share one too, under any name. */
  readonly originId: string;
  /** Rises with each change of owner. */
  readonly epoch: number;
  /** null: this cluster. */
  readonly other: { readonly clusterId: string; readonly url: string } | null;
  /** Name of the mirror that looks after it here; "": none ever will. */
  readonly mirror: string;
  /** Whose records the logs here hold, the newest last. It ends below `epoch` until they were compared with the new owner's. */
  readonly history: readonly Takeover[];
  /** This cluster is to take it over. */
  readonly wanted: "switch" | "promote" | null;
  /** Counts the changes of this record, from 1. */
  readonly revision: number;
  /** Of a topic that was restored here: its leader epochs lie above this, and those of the lost cluster below. */
  readonly termBase?: number;
  /** Where the lost cluster's leader epochs end, by partition. Set once every log is whole and led above `termBase`. */
  readonly restoredEnds?: readonly number[];
}

export const isMirrored = ({ owner }: TopicState): boolean => (owner?.other ?? null) !== null;

/** The logs here are known to be a prefix of the owner's. */
export const isCompared = ({ epoch, history }: TopicOwner): boolean =>
  history.at(-1)?.epoch === epoch;

/** All that its logs hold is elsewhere too. Not so right after a change of owner: the new one may lack their last records. */
export const isCopy = (topic: TopicState): boolean =>
  isMirrored(topic) && (isBeingRestored(topic) || isCompared(topic.owner!));

/** Begins the originId of a topic that comes from a backup (src/backup). Until it is whole it counts as another's. */
export const restoredOrigin = "backup ";

export const isBeingRestored = (topic: TopicState): boolean =>
  isMirrored(topic) &&
  topic.owner!.mirror === "" &&
  topic.owner!.originId.startsWith(restoredOrigin);

/** When it came from a backup under the id that it had, ms: behind the backup's end, its offsets may once have meant other records. */
export const restoredAtOf = ({ owner, topicId, createdAt }: TopicState): number | undefined =>
  owner?.originId.startsWith(restoredOrigin) && owner.originId.endsWith(topicId)
    ? createdAt
    : undefined;

/** Where a leader epoch from before the topic's restore ends; null: it is no such epoch. Some clients say 0 for none. */
export function endOfLostEpoch(
  { owner }: TopicState,
  { partition, leaderEpoch }: { readonly partition: number; readonly leaderEpoch: number },
): number | null {
  if (!owner?.restoredEnds || leaderEpoch <= 0 || leaderEpoch > owner.termBase!) return null;
  // The restore was takeover 1. A mirror that has owned it since gave low leader epochs to new records.
  if (owner.epoch > 1) return null;
  return owner.restoredEnds[partition] ?? 0;
}

/** topic_is_mirrored, or null where this cluster owns it. `action`: "write to". */
export function refuseMirrored(topic: TopicState, action: string): Refusal | null {
  const { name, owner } = topic;
  if (!owner?.other) return null;
  if (isBeingRestored(topic))
    return refuse(
      "topic_is_mirrored",
      `Cannot ${action} ${name}: it is being restored. If rivulet restore was interrupted, run it again`,
    );
  const { url } = owner.other;
  const detail = `Cannot ${action} ${name}: it is a mirror here, and ${url} owns it`;
  return refuse("topic_is_mirrored", detail, { members: { owner: url, ownerEpoch: owner.epoch } });
}

/** The others speak of one cluster's machines and buckets. */
export function isMirroredConfig(name: string): boolean {
  return !/^(placement\.(?!only)|remote\.|local\.|min\.insync\.)|\.throttled\./.test(name);
}

/** Why a mirror's command that was made for that revision comes too late; null: it does not. */
export function refuseRevision({ name, owner }: TopicState, revision: number): Refusal | null {
  if ((owner?.revision ?? 0) === revision) return null;
  return refuse("precondition_failed", `Cannot change ${name}: its owner changed meanwhile`);
}
