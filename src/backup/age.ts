// The cluster's last backup, for /metrics. It is a fact in the metadata, so every node knows it, also after a restart.

import { facts } from "../security/auth-mode.ts";
import type { Security } from "../security/security.ts";

export interface LastBackup {
  readonly location: string;
  /** Ms since the epoch. */
  readonly takenAt: number;
  /** How often one is taken; null: nobody said. */
  readonly everyMs: number | null;
}

export const lastBackupChange = (last: LastBackup) => facts.put("backup", JSON.stringify(last));

function lastBackup(security: Pick<Security, "rows">): LastBackup | null {
  const fact = security.rows(facts).get("backup");
  return fact === undefined ? null : (JSON.parse(fact) as LastBackup);
}

/** Not one that was taken by hand to another location: nobody would hear any more that the scheduled ones have stopped. */
export function takesOver(security: Pick<Security, "rows">, next: LastBackup): boolean {
  const { everyMs = null, location } = lastBackup(security) ?? {};
  return everyMs === null || next.everyMs !== null || next.location === location;
}

/** None before the first backup. It is overdue from two intervals on: one may be under way. */
export function backupSamples(security: Pick<Security, "rows" | "world">) {
  const last = lastBackup(security);
  if (last === null) return [];
  const { location, takenAt, everyMs } = last;
  const ageMs = Math.max(0, security.world.now() - takenAt);
  const overdueMs = everyMs === null ? 0 : Math.max(0, ageMs - 2 * everyMs);
  const labels = { backup: location };
  return [
    { name: "rivulet_backup_age_seconds", labels, value: ageMs / 1_000 },
    { name: "rivulet_backup_overdue_seconds", labels, value: overdueMs / 1_000 },
  ];
}
