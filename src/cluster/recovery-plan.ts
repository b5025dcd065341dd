// What the survivors tell of their copies, and what follows from it: the rows of a recovery's plan, its number, each node's order.
//
// Promise: pure. Left to others: asking and telling (recovery.ts), obeying (recovery-order.ts).

import { controllerLogId, type ReplicaIdentity } from "../consensus/identity.ts";
import type { ClusterState } from "./cluster-state.ts";
import type { HoledCopy } from "./holes.ts";
import { initialMembersOf, logIdOf, placeOf, placesIn } from "./initial-members.ts";
import { isIntact, isLost, keptCopyOf } from "./lost-majority.ts";
import type { RecoveryOrder } from "./recovery-order.ts";
import type { ScrubbedCopy } from "./scrub.ts";

/** The last digits of a recovery number are its node's. */
const numbersPerRound = 1_000;

/** One replica's log, as far as it tells which is the best. */
export interface Copy extends HoledCopy, Pick<ScrubbedCopy, "isRead"> {
  readonly nextOffset: number;
  /** Time of its last entry, ms; 0: it has none. */
  readonly lastTime: number;
}

export interface RecoveryRow {
  readonly logId: string;
  readonly topic: string;
  readonly partition: number;
  /** null: no survivor has one, and it goes on empty. */
  readonly best: Copy | null;
  /** The survivors are its majority: nothing that was committed is missing. */
  readonly isIntact: boolean;
}

export interface RecoveryPlan {
  readonly ok: true;
  readonly clusterId: string;
  /** Nodes that take part. */
  readonly survivors: readonly number[];
  /** null: it has a leader. */
  readonly controller: Pick<RecoveryRow, "logId" | "best"> | null;
  /** All of them, or those that are lost where the controller is not. */
  readonly partitions: readonly RecoveryRow[];
}

export interface Copies {
  /** The latest that the node knows of, whether or not it took place. */
  readonly recovery: number;
  readonly copies: ReadonlyMap<string, Copy>;
  /** See lastNodeIdOf(); left out by older programs. */
  readonly lastNodeId?: number | null;
  /** It reaches a leader of the controller; left out by older programs, which refuse only when they are to halt. */
  readonly isLed?: true;
  /** It carries out a recovery of partitions, or is about to restart by an order; left out by older programs. */
  readonly isBusy?: boolean;
  /** Why its disk takes no write, so that it can neither halt nor start anew; left out by older programs. */
  readonly diskTrouble?: string | undefined;
  /** Logs that its metadata names, committed or not, and of which it has no copy; left out where it is led, and by older
   *  programs. */
  readonly elsewhere?: readonly string[];
}

/** By node id. */
export type Told = ReadonlyMap<number, Copies>;

export function copiesOf(told: Told, logId: string): readonly Copy[] {
  return [...told.values()].flatMap(({ copies }) => copies.get(logId) ?? []);
}

/** isLost(), with what the metadata knows beyond the copies. */
export function isLostForGood(
  state: ClusterState,
  logId: string,
  { told, silent }: { readonly told: Told; readonly silent: ReadonlySet<number> },
): boolean {
  const isHolder = (nodeId: number): boolean => initialMembersOf(state, logId, nodeId) !== null;
  // Its copy may be the best. Another command may choose it, or has: no other copy knows that it leads alone then.
  if ([...silent].some(isHolder)) return false;
  // Such a node has not heard of its replica yet, and makes it when it does.
  const behind = [...told]
    .filter(([nodeId, { copies }]) => !copies.has(logId) && isHolder(nodeId))
    .map(([nodeId]) => nodeId);
  const copies = copiesOf(told, logId);
  const voters = new Set(copies.flatMap((copy) => copy.voters.flat().map(({ nodeId }) => nodeId)));
  return isLost(copies, new Set([...silent.intersection(voters), ...behind]));
}

export const logIdsOf = (state: ClusterState): readonly string[] => placesIn(state).map(logIdOf);

/** Partitions that survivors hold or know of, and this node's metadata, which may be behind theirs, does not name. */
export function unheardOf(
  told: Told,
  known: readonly RecoveryRow[],
  state: ClusterState,
): readonly RecoveryRow[] {
  const logIds = new Set(
    [...told.values()].flatMap(({ copies, elsewhere = [] }) => [...copies.keys(), ...elsewhere]),
  );
  for (const { logId } of known) logIds.delete(logId);
  return [...logIds].flatMap((logId) => {
    const place = placeOf(logId);
    if (place === null || state.deleted.has(place.topicId)) return [];
    const topic = state.topicById(place.topicId)?.name ?? place.topicId;
    const copies = copiesOf(told, logId);
    return {
      logId,
      topic,
      partition: place.partition,
      best: keptCopyOf(copies),
      isIntact: isIntact(copies),
    };
  });
}

/** By node id. */
type Orders = ReadonlyMap<number, RecoveryOrder>;
/** The replicas that go on, by log id. */
export type Kept = Readonly<Record<string, ReplicaIdentity>>;

/** Above all that the survivors know of, and by the clock above those that they do not. No two nodes choose the same: two holders
 *  would lead under one name. */
export function nextNumber(
  told: Told,
  of: { readonly nodeId: number; readonly now: number },
): number {
  const highest = Math.max(of.now, ...[...told.values()].map(({ recovery }) => recovery));
  return numberAbove(highest, of.nodeId);
}

/** That node's next recovery number. */
export function numberAbove(highest: number, nodeId: number): number {
  const round = Math.floor(highest / numbersPerRound) + 1;
  return round * numbersPerRound + (nodeId % numbersPerRound);
}

export function clusterOrders(
  { controller, partitions }: RecoveryPlan,
  told: Told,
  recovery: number,
): Orders {
  const stay = keptOf([controller!, ...partitions], controller!.best!.replica.nodeId);
  const orders = new Map<number, RecoveryOrder>();
  const used = Math.max(
    ...copiesOf(told, controllerLogId).map(({ replica }) => replica.incarnation),
  );
  for (const [nodeId, { copies }] of told) {
    const newest = copies
      .values()
      .reduce((most, { replica }) => Math.max(most, replica.incarnation), 0);
    const own = { recovery, survivors: [...told.keys()], alone: keptOn(nodeId, stay), newest };
    const aside = copies.get(controllerLogId)?.replica.incarnation ?? 0;
    const leads = stay[controllerLogId].nodeId === nodeId;
    orders.set(nodeId, leads ? { ...own, stay, used } : { ...own, stay: null, aside });
  }
  return orders;
}

export function partitionOrders({ survivors }: RecoveryPlan, stay: Kept, recovery: number): Orders {
  const orders = new Map<number, RecoveryOrder>();
  for (const nodeId of survivors) {
    const alone = keptOn(nodeId, stay);
    if (alone.length > 0) orders.set(nodeId, { recovery, alone, stay: null, othersStay: true });
  }
  return orders;
}

/** A log without a copy begins empty on `nodeId`. The metadata takes that replica in as it takes back one that it had given up, and
 *  never gives the first incarnation to a later one. */
export function keptOf(rows: readonly Pick<RecoveryRow, "logId" | "best">[], nodeId: number): Kept {
  const empty = { nodeId, incarnation: 1 };
  return Object.fromEntries(rows.map(({ logId, best }) => [logId, best?.replica ?? empty]));
}

function keptOn(nodeId: number, stay: Kept): RecoveryOrder["alone"] {
  const own = Object.entries(stay).filter(([, replica]) => replica.nodeId === nodeId);
  return own.map(([logId, { incarnation }]) => [logId, incarnation] as const);
}
