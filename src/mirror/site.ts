// This cluster as mirrors use it. A refusal ends a mirror's step, which is tried again as a whole, so here they are thrown.

import type { RecordVerbs } from "../broker/broker.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import type { PartitionLog } from "../broker/partition-log.ts";
import { verbs } from "../broker/partition-verbs.ts";
import { unknownTopic } from "../broker/unknown-names.ts";
import type { RowChange } from "../cluster/security-state.ts";
import type { TopicOwner } from "../cluster/topic-owner.ts";
import type { TopicState } from "../cluster/topic-state.ts";
import { Fault, granted } from "../errors.ts";
import type { Seal } from "../partition/seal.ts";
import { portions } from "../portions.ts";
import type { Security } from "../security/security.ts";
import { within, type World } from "../world.ts";
import type { Connect } from "./remote.ts";

export interface MirrorParts {
  readonly world: World;
  readonly broker: LocalBroker;
  readonly security: Security;
  readonly warn: (message: string, more: Readonly<Record<string, unknown>>) => void;
  /** The --secrets folder, whose seal.key protects the tokens; left out or null: there is none. */
  readonly secrets?: string | null | undefined;
  /** Left out: by HTTP. */
  readonly connect?: Connect;
  /** Of a question at the door: fetches in its turn among the readers there. Left out: at once. */
  readonly records?: Pick<RecordVerbs, "fetch">;
  /** Its caller has left. */
  readonly signal?: AbortSignal;
}

const atOnce = 32;
/** Longer than a log waits for a leader elsewhere, whose refusal says more. */
const commitMsMax = 11_000;

/** A few at a time, and no more once its reader stops. */
export async function* inOrder<T, R>(items: readonly T[], work: (item: T) => Promise<R>) {
  for (const some of portions(items, atOnce)) yield* await Promise.all(some.map(work));
}

export const mapBounded = <T, R>(items: readonly T[], work: (item: T) => Promise<R>) =>
  Array.fromAsync<R>(inOrder(items, work));

export const clusterIdOf = ({ broker }: MirrorParts): string => broker.controller.state.clusterId!;

export function ownerOf(parts: MirrorParts, { owner, topicId }: TopicState): TopicOwner {
  if (owner !== undefined) return owner;
  const history = [{ epoch: 0, clusterId: clusterIdOf(parts), offsets: [] }];
  return {
    originId: topicId,
    epoch: 0,
    other: null,
    mirror: "",
    history,
    wanted: null,
    revision: 0,
  };
}

/** Those that the mirror looks after, whoever owns them. */
export function topicsOf({ broker }: MirrorParts, mirror: string): TopicState[] {
  const { state } = broker.controller;
  return state.names
    .map((name) => state.topic(name)!)
    .filter(({ owner }) => owner?.mirror === mirror);
}

/** The topic after the change. Throws precondition_failed if its owner or its partitions are no longer those of `topic`,
 *  or its configs not the `expected`. */
export async function changeOwner(
  parts: MirrorParts,
  topic: TopicState,
  wanted: Partial<TopicOwner> & { readonly expected?: TopicState["configs"] | undefined },
): Promise<TopicState> {
  const { expected, ...change } = wanted;
  const before = ownerOf(parts, topic);
  const owner = { ...before, ...change, revision: before.revision + 1 };
  const { topicId, assignments } = topic;
  const command = { topicId, partitions: assignments.length, owner, ...(expected && { expected }) };
  granted(await parts.broker.controller.submit({ kind: "setTopicOwner", ...command }));
  return { ...topic, owner };
}

/** Throws precondition_failed if one was taken over or deleted since: another node may have ended a switch while this one waited
 *  for the source. */
export async function checkSameOwners(
  { broker }: MirrorParts,
  topics: readonly TopicState[],
): Promise<void> {
  granted(await broker.cluster.catchUp());
  for (const { name, topicId, owner } of topics)
    if (broker.controller.state.topicById(topicId)?.owner?.epoch !== owner!.epoch)
      throw new Fault("precondition_failed", `Cannot go on with ${name}: it has another owner now`);
}

/** Not by Security.change(): a certificate is longer than its rows may be. */
export async function changeRows(
  { broker }: MirrorParts,
  changes: readonly RowChange[],
): Promise<void> {
  granted(await broker.controller.submit({ kind: "changeSecurity", changes }));
}

export function logOf({ broker }: MirrorParts, topic: TopicState, partition: number): PartitionLog {
  return granted(
    broker.internals.topics.byId(topic.topicId)?.log(partition) ?? unknownTopic(topic.name),
  );
}

/** The outcome of appends, or request_timed_out. A leader on this node would wait until it has a majority, and all other
 *  topics with it: atLeader() bounds its verbs, but append() only the search for a leader. */
export async function inTime<T>({ world }: MirrorParts, change: Promise<T>): Promise<T> {
  const done = await within(
    world,
    commitMsMax,
    change.then((answer) => ({ answer })),
  );
  if (done !== undefined) return done.answer;
  const detail = "No majority of a partition's replicas has stored a change in time";
  throw new Fault("request_timed_out", detail, { sideEffects: "unknown" });
}

/** Sets it in every partition. Their offsets (partition/seal.ts); null while a sealed one may still grow. */
export async function setSeals(
  parts: MirrorParts,
  topic: TopicState,
  seal: Seal,
): Promise<number[] | null> {
  const ends = await mapBounded([...topic.assignments.keys()], async (partition) =>
    granted(await logOf(parts, topic, partition).atLeader(verbs.setSeal, seal)),
  );
  return seal.sealed && ends.some(({ isFinal }) => !isFinal)
    ? null
    : ends.map(({ offset }) => offset);
}

/** Last stable offsets by partition; null: a leader does not tell. */
export async function endsOf(parts: MirrorParts, name: string): Promise<number[] | null> {
  return (await boundsOf(parts, name))?.map((one) => one.lastStableOffset) ?? null;
}

/** endsOf() for who asks about many topics: each that is offline would hold up the others for ten seconds. */
export async function endsIfOnline(parts: MirrorParts, name: string): Promise<number[] | null> {
  return (await boundsIfOnline(parts, name))?.map((one) => one.lastStableOffset) ?? null;
}

/** The same for all bounds. */
export async function boundsIfOnline(parts: MirrorParts, name: string) {
  const { controller, records } = parts.broker;
  const assignments = controller.state.topic(name)?.assignments ?? [];
  // Each is asked, for that begins the search for its leader.
  const offline = assignments.filter((_, partition) => records.isOffline(name, partition));
  return offline.length > 0 ? null : await boundsOf(parts, name);
}

async function boundsOf({ broker }: MirrorParts, name: string) {
  const bounds = await broker.records.currentBounds(name);
  return "ok" in bounds ? null : bounds;
}
