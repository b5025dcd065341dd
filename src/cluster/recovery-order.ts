// What a survivor of a lost majority is told to do (recovery.ts), and how it does it.
//
//   start     the replicas named become the only voters of their logs, all others here stand aside (unless single
//             partitions are recovered), before anybody opens them
//   leads     whoever has the controller replaces all other replicas: none that was left behind ever counts again
//
// Until a survivor has heard of that, it creates no replica (quarantine.ts).
//
// Promise: each half may be done again after a crash. Left to others: remembering the order (node/recovering.ts).

import { asSoleVoter } from "../consensus/configurations.ts";
import type { ReplicaIdentity } from "../consensus/identity.ts";
import { portions } from "../portions.ts";
import { appendCommand, fillUpToState, makeSoleVoter, standAside } from "./sole-survivor.ts";
import type { SavedStateOf } from "./sole-survivor.ts";
import { granted } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { ClusterState } from "./cluster-state.ts";
import { logIdOf, placesIn, type LogPlace } from "./initial-members.ts";
import { controllerLogId, type Controller } from "./controller.ts";
import { metadataIn } from "./older-metadata.ts";
import { isSame, withLeaving } from "./topic-state.ts";

/** Their writes share flushes. */
const partitionsAtOnce = 100;

/** What a survivor does at its next start. */
export interface RecoveryOrder {
  readonly recovery: number;
  /** Logs of which the replica here becomes the only voter. */
  readonly alone: readonly (readonly [logId: string, incarnation: number])[];
  /** Of the controller's holder: the replicas that stay, by log; null: another node has the controller. */
  readonly stay: Readonly<Record<string, ReplicaIdentity>> | null;
  /** Of the holder: the highest incarnation of the metadata's replicas on the survivors; left out by older programs. */
  readonly used?: number;
  /** Of the others: the incarnation of the metadata's replica here, which stands aside. */
  readonly aside?: number;
  /** The highest incarnation of the copies that this node told of; left out by older programs. */
  readonly newest?: number;
  /** Of a notice: the nodes that take part. Left out once it is called off. */
  readonly survivors?: readonly number[] | undefined;
  /** Single partitions are recovered, or the metadata alone: the other replicas here go on as they are. */
  readonly othersStay?: true;
  /** It counts only with the journal that a salvage has made (node/accept-loss.ts). */
  readonly salvaged?: true;
  /** The first half is done. */
  readonly obeyed?: true;
}

/** The metadata's replica here was replaced after the survey: this node has gone on under a leader that the recovery gave up. The
 *  order names replicas that are no more, and the recovered cluster would give out incarnations that are in use here. */
export function isOutdated({ alone, aside, obeyed }: RecoveryOrder, journal: Journal): boolean {
  const told = new Map(alone).get(controllerLogId) ?? aside;
  if (told === undefined || obeyed === true) return false;
  return (metadataIn(journal)?.incarnation ?? 0) !== told;
}

/** The controller's only voter goes on without what its learners alone may have (consensus/lost-commands.ts), and their replicas
 *  are replaced. Committed entries that are lost at the end of its log are given up. Null: others may vote. */
export function orderWithoutLearners(
  own: Pick<ReplicaState, "incarnation" | "configuration">,
  { nodeId, recovery = 0 }: { readonly nodeId: number; readonly recovery?: number | undefined },
): RecoveryOrder | null {
  const known = asSoleVoter(own, nodeId);
  if (known === null || known.changes.length > 0) return null;
  const { incarnation } = own;
  const used = Math.max(0, ...known.members.learners.map((learner) => learner.incarnation));
  return { recovery, alone: [[controllerLogId, incarnation]], stay: null, othersStay: true, used };
}

/** It is one of orderWithoutLearners(). */
export function isForMetadataAlone({ othersStay, alone }: RecoveryOrder): boolean {
  return othersStay === true && new Map(alone).has(controllerLogId);
}

/** The host is not open yet. `metadataLost`: the command that each partition gets when the metadata is recovered too. */
export async function obeyOrder(
  { alone, othersStay, obeyed, newest = Infinity }: RecoveryOrder,
  { journal, nodeId }: { readonly journal: Journal; readonly nodeId: number },
  {
    metadataLost,
    savedStateOf,
  }: { readonly metadataLost: Uint8Array; readonly savedStateOf: SavedStateOf },
): Promise<void> {
  if (obeyed === true) return;
  const chosen = new Set(alone.map(([logId]) => logId));
  // A leader that the recovery gave up has assigned these since the survey. The recovered cluster gives out the same incarnations,
  // and would take their entries for its own.
  const later = [...journal.replicas()].filter(({ incarnation }) => incarnation > newest);
  for (const { logId, replica } of later) if (!chosen.has(logId)) await journal.drop(replica);
  await inPages([...journal.replicas()], async ({ logId, replica }) => {
    if (!chosen.has(logId) && othersStay !== true) await standAside(journal, replica);
  });
  for (const { logId, replica } of journal.stateCopies.lost)
    if (chosen.has(logId)) await journal.stateCopies.giveUp(replica);
  // Of two replicas of a log, the later one goes on.
  const numbers = new Map(Array.from(journal.replicas(), ({ logId, replica }) => [logId, replica]));
  // One by one: each may load a state.
  for (const [logId, replica] of numbers)
    if (chosen.has(logId))
      await fillUpToState(journal, replica, logId === controllerLogId ? null : savedStateOf);
  await inPages(alone, async ([logId, incarnation]) => {
    const replica = numbers.get(logId) ?? journal.createReplica({ logId, incarnation });
    const records = logId !== controllerLogId;
    await makeSoleVoter(journal, replica, { identity: { nodeId, incarnation }, records });
    if (records && othersStay !== true) await appendCommand(journal, replica, metadataLost);
  });
}

/** Resolves when the metadata here tells what became of every replica. Rejects with Fault where the controller refuses. */
export async function endOrder(order: RecoveryOrder, controller: Controller): Promise<void> {
  const { othersStay, stay, survivors, aside = 0, used = 0 } = order;
  if (othersStay === true) {
    if (!isForMetadataAlone(order)) return;
    controller.cutLog();
    return await replaceOthersMetadata(controller, used);
  }
  if (stay === null) return await replaced(controller, aside);
  const replace = (place: LogPlace) => replaceBeside(controller, place, stay[logIdOf(place)]);
  const places = placesIn(controller.state).filter(
    (place) => logIdOf(place) in stay || !liesOn(survivors, controller.state, place),
  );
  await inPages(places, replace);
  await replaceOthersMetadata(controller, used, survivors);
}

/** Survivors tell of all their copies. So a partition that lies on them alone and is not in the order has no past: it was made
 *  since an earlier try of the second half. With all its replicas replaced it would never have a leader. */
function liesOn(
  survivors: RecoveryOrder["survivors"],
  state: ClusterState,
  { topicId, partition }: LogPlace,
): boolean {
  const replicas = withLeaving(state.topicById(topicId), partition);
  return replicas.every(({ nodeId }) => survivors?.includes(nodeId) === true);
}

/** Those that are no `survivors` stay quarantined until they have joined anew: so new partitions do not count on their votes
 *  (broker/topic-admin.ts). */
async function replaceOthersMetadata(
  controller: Controller,
  used: number,
  survivors?: readonly number[],
): Promise<void> {
  const { state, replica: own } = controller;
  for (const nodeId of state.nodes.keys())
    if (nodeId !== own.identity.nodeId) {
      const quarantined = survivors?.includes(nodeId) === false;
      await replaceMetadata(controller, { nodeId, quarantined }, used);
    }
}

/** A leader that is lost may have given out incarnations of which the metadata here knows nothing, and a node takes only a later
 *  one for a successor. Each command counts one up. */
async function replaceMetadata(
  controller: Controller,
  node: { readonly nodeId: number; readonly quarantined: boolean },
  used: number,
): Promise<void> {
  const current = () => controller.state.nodes.get(node.nodeId)?.controllerIncarnation ?? Infinity;
  do {
    const command = { kind: "replaceControllerReplica", ...node, incarnation: current() } as const;
    granted(await controller.submit(command));
  } while (current() <= used);
}

/** The replicas of the metadata are replaced last, and hear nothing before that (reconciler.ts). */
function replaced(controller: Controller, incarnation: number): Promise<void> {
  const { nodeId } = controller.replica.identity;
  const { promise, resolve } = Promise.withResolvers<void>();
  const look = (): void => {
    if ((controller.state.nodes.get(nodeId)?.controllerIncarnation ?? 0) > incarnation) resolve();
  };
  const end = controller.onChange(look);
  look();
  return promise.finally(end);
}

/** Leaves `kept` as the partition's only replica with a past: no other is created again as a voter, not even one that is
 *  leaving. Rejects with Fault where the controller refuses. */
export async function replaceBeside(
  controller: Controller,
  place: LogPlace,
  kept: ReplicaIdentity | undefined,
): Promise<void> {
  const topic = () => controller.state.topicById(place.topicId);
  const move = () => topic()?.moves.get(place.partition);
  for (const replica of withLeaving(topic(), place.partition))
    if (kept === undefined || !isSame(kept, replica))
      granted(await controller.submit({ kind: "replaceReplica", ...place, replica, lost: true }));
  const revision = move()?.revision;
  if (kept === undefined || revision === undefined) return;
  // The metadata learns that this copy is the only one, even if it had given it up. As learners the others keep their data.
  const members = {
    voters: [kept],
    learners: move()!.removing.filter((one) => !isSame(one, kept)),
  };
  granted(await controller.submit({ kind: "confirmReplicas", ...place, revision, ...members }));
}

async function inPages<T>(logs: readonly T[], work: (log: T) => Promise<void>): Promise<void> {
  for (const some of portions(logs, partitionsAtOnce)) await Promise.all(some.map(work));
}
