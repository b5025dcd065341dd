// Options about backups and restores: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const backupOptions = {
  backupTopics: {
    ...text(
      "topic",
      "TOPIC",
      "Only this topic, or with a * at the end all that begin so; may be repeated",
    ),
    kind: "list",
  },
  withCredentials: flag(
    "with-credentials",
    "Also API keys, passwords' verifiers, signing keys and OIDC providers",
  ),
  follow: flag("follow", "Go on, with a backup every 10 minutes or as --every says"),
  every: {
    ...text(
      "every",
      "TIME",
      "How often backups are taken, also by cron; after twice as long an alert fires",
    ),
    kind: "duration",
    min: 1_000,
    max: 86_400_000 * 24,
  },
  keep: {
    ...text("keep", "TIME", "Delete older backups, but never the newest: 30d"),
    kind: "duration",
  },
  full: flag("full", "Copy everything anew, as after damage"),
  storedIn: text("stored-in", "REGION", "Where the backup lies, for topics with placement.only"),
  backupUntil: text(
    "until",
    "TIME",
    "The newest backup that was taken by then: 2026-03-01T14:00:00Z, or 1d for a day ago",
  ),
  restoreAs: text("as", "NAME", "Another name for the one --topic"),
  keepId: flag(
    "keep-id",
    "The old cluster is gone: topics keep their ids, and tokens made out to it work here",
  ),
  jumpOffsets: flag(
    "jump-offsets",
    "New records begin two billion offsets later, so that none gets the offset of a lost one",
  ),
  keepRetention: flag(
    "keep-retention",
    "Leave retention.ms as it was, even if restored records expire at once",
  ),
  skipGroups: flag("skip-groups", "Leave the offsets of groups alone"),
  skipAccess: flag("skip-acls", "Take no ACLs and quotas"),
  takesAccess: flag(
    "yes",
    "Take the ACLs, quotas and credentials without asking; --dry-run shows them",
  ),
} as const satisfies Record<string, Row>;
