// Kafka's topic configs for tiered storage (KIP-405, KIP-950), typed, and the rules among them.
//
// Promise: pure. Left to others: the rows (topic-configs.ts), what the values do (broker/tier-rounds.ts).

import type { TopicSettings } from "./topic-settings.ts";

export interface TierSettings {
  /** "frozen": read and expired, but nothing is uploaded. "deleted": off, and what was uploaded goes. */
  readonly mode: "off" | "on" | "frozen" | "deleted";
  /** What stays on the disks; null: all that retention keeps. */
  readonly localMs: number | null;
  readonly localBytes: number | null;
}

const off: TierSettings = { mode: "off", localMs: null, localBytes: null };

/** `value`: a topic's config by name. */
export function tierSettingsOf(value: (name: string) => string): TierSettings {
  if (value("remote.storage.enable") !== "true")
    return value("remote.log.delete.on.disable") === "true" ? { ...off, mode: "deleted" } : off;
  const bound = (name: string) => (Number(value(name)) < 0 ? null : Number(value(name)));
  return {
    mode: value("remote.log.copy.disable") === "true" ? "frozen" : "on",
    localMs: bound("local.retention.ms"),
    localBytes: bound("local.retention.bytes"),
  };
}

export const isTiered = ({ tier }: TopicSettings): boolean =>
  tier.mode === "on" || tier.mode === "frozen";

/** Why a topic cannot have these settings, for a person; null: it can. `before` is null for a new one. */
export function tierFault(before: TopicSettings | null, after: TopicSettings): string | null {
  const { mode, localMs, localBytes } = after.tier;
  if (mode === "off" && before !== null && isTiered(before))
    return "turning remote.storage.enable off deletes the tiered records: say so with remote.log.delete.on.disable=true, or keep them and stop uploads with remote.log.copy.disable=true";
  if (!isTiered(after)) return null;
  if (after.compaction !== null) return "a compacted topic cannot have remote.storage.enable";
  if ((localMs ?? 0) > (after.retentionMs ?? Infinity))
    return `local.retention.ms must be at most retention.ms, ${after.retentionMs}, got ${localMs}`;
  if ((localBytes ?? 0) > (after.retentionBytes ?? Infinity))
    return `local.retention.bytes must be at most retention.bytes, ${after.retentionBytes}, got ${localBytes}`;
  return null;
}
