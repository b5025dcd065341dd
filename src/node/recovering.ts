// DIR/recovery.json: what a survivor of a cluster without a majority was told to do at its next start (cluster/recovery-order.ts).
//
//   notice written (DIR/recovery-notice.json) --> order written --> start: the cluster's recovery number is raised
//       --> replicas here become sole voters --> the controller leads: all other replicas are replaced --> order deleted
//
// Promise: a start that breaks off begins where it was; until the end nobody else is let in by an old name.

import { rmSync } from "node:fs";
import { join } from "node:path";
import type { RecoveryOrder } from "../cluster/recovery-order.ts";
import { Fault } from "../errors.ts";
import { syncFolder } from "../journal/file-sync.ts";
import { becomeMember, readOrNull, writeWhole, type Identity } from "./data-folder.ts";

type Written = RecoveryOrder & { readonly earlier?: readonly RecoveryOrder[] };

const orderFile = (dir: string): string => join(dir, "recovery.json");
const noticeFile = (dir: string): string => join(dir, "recovery-notice.json");

/** Orders that may come, the latest first. The release before reads only that one. */
export function writeNotices(dir: string, [latest, ...earlier]: readonly RecoveryOrder[]): void {
  writeWhole(dir, noticeFile(dir), `${JSON.stringify({ ...latest, earlier })}\n`);
}

export function readNotices(dir: string): readonly RecoveryOrder[] {
  const written = orderIn(noticeFile(dir));
  if (written === null) return [];
  const { earlier = [], ...latest } = written;
  return [latest, ...earlier];
}

export function writeOrder(dir: string, order: RecoveryOrder): void {
  writeWhole(dir, orderFile(dir), `${JSON.stringify(order)}\n`);
}

export const readOrder = (dir: string): RecoveryOrder | null => orderIn(orderFile(dir));

/** null: there is none. Throws Fault storage_failed: storage_damaged would be taken for the journal's. */
function orderIn(file: string): Written | null {
  const text = readOrNull(file);
  try {
    return text === null ? null : (JSON.parse(text) as Written);
  } catch (cause) {
    const detail = `Cannot tell how far a recovery of the cluster has come: ${file} is damaged`;
    throw new Fault("storage_failed", detail, { cause });
  }
}

/** The order that waits here, and the node's identity under its recovery number: from now on no former member is let in. */
export function takeOrder(
  dir: string | null,
  identity: Identity,
): { readonly identity: Identity; readonly order: RecoveryOrder | null } {
  const order = dir === null ? null : readOrder(dir);
  const { clusterId, recovery = 0 } = identity;
  if (dir === null || order === null || clusterId === null || recovery >= order.recovery)
    return { identity, order };
  return {
    identity: becomeMember(dir, { ...identity, clusterId, recovery: order.recovery }),
    order,
  };
}

/** Why a node begins anew, in the cluster of that recovery. */
export function leftBehind(recovery: number, why: string): Fault {
  const detail = `The cluster went on without this node (${why}): what it alone has is set aside`;
  return new Fault("wrong_cluster", detail, { members: { recovery } });
}

/** The first half is done: a crash from now on does not repeat it. */
export function orderObeyed(dir: string, order: RecoveryOrder): void {
  writeOrder(dir, { ...order, obeyed: true });
}

/** `later`: notices of later recoveries, which have taken the file over, and stay. */
export function forgetOrder(dir: string, later: readonly RecoveryOrder[] = []): void {
  if (later.length === 0) rmSync(noticeFile(dir), { force: true });
  rmSync(orderFile(dir), { force: true });
  // An order that came back after a power cut would be carried out again.
  syncFolder(dir);
}
