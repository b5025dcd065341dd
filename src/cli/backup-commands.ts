// The commands about backups: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const location =
  "LOCATION is a folder like ./backups, or s3://BUCKET/PREFIX[?endpoint=URL] with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment.";

export const backupCommands: readonly Command[] = [
  {
    name: "backup",
    positionals: ["LOCATION"],
    summary: "Back a running cluster up, to a bucket or a folder",
    about:
      "Copies records with their offsets, configs, groups, schemas, ACLs and quotas; after the first time, only what is new.\n" +
      `A run that is killed harms nothing. See also: rivulet backup list, verify, definitions, prune, and rivulet restore.\n${location}`,
    options: [
      "url",
      "configFile",
      "backupTopics",
      "follow",
      "every",
      "keep",
      "withCredentials",
      "storedIn",
      "full",
      "json",
    ],
    examples: [
      ["rivulet backup s3://backups/shop", "everything, once"],
      [
        "rivulet backup s3://backups/shop --follow --keep 30d",
        "every 10 minutes, kept for a month",
      ],
      ["rivulet backup ./backups --topic orders", "one topic, into a folder"],
    ],
    load: async () => (await import("./backup.ts")).takeBackups,
  },
  {
    name: "backup list",
    positionals: ["LOCATION"],
    summary: "List the backups",
    about: `Needs no cluster.\n${location}`,
    options: ["json"],
    examples: [["rivulet backup list s3://backups/shop", "a line a backup, the newest last"]],
    load: async () => (await import("./backup.ts")).listBackups,
  },
  {
    name: "backup verify",
    positionals: ["LOCATION"],
    summary: "Read backups, and check every checksum",
    about: `Needs no cluster. Exits with 1 if anything is damaged or missing.\n${location}`,
    options: ["backupUntil", "json"],
    examples: [
      ["rivulet backup verify s3://backups/shop", "all backups, each object once"],
      ["rivulet backup verify s3://backups/shop --until 0s", "only the newest"],
    ],
    load: async () => (await import("./backup.ts")).verifyBackups,
  },
  {
    name: "backup definitions",
    positionals: ["LOCATION"],
    summary: "Print a script that makes connectors, SQL and the like again",
    about:
      "A restore starts no connector, SQL, app, subscription or webhook. This prints the commands that make them, for sh.\n" +
      `Secrets and the files of apps are not in a backup: the script takes them from variables. Needs no cluster.\n${location}`,
    options: ["backupUntil", "json"],
    examples: [["rivulet backup definitions s3://backups/shop", "read it, then run it"]],
    load: async () => (await import("./backup-definitions.ts")).printDefinitions,
  },
  {
    name: "backup prune",
    positionals: ["LOCATION"],
    summary: "Delete old backups",
    about: `Deletes old backups and the objects that no other needs. Needs no cluster, and may run beside a backup.\n${location}`,
    options: ["keep", "dryRun", "json"],
    examples: [
      ["rivulet backup prune s3://backups/shop --keep 30d", "counted back from the newest"],
    ],
    load: async () => (await import("./backup.ts")).pruneBackups,
  },
  {
    name: "restore",
    positionals: ["LOCATION"],
    summary: "Bring a backup back into a running cluster",
    about:
      "Restores the newest backup, each record at its offset, and reads everything back to compare it. It never overwrites a\n" +
      `topic. If it is interrupted, run it again: it goes on where it was.\n` +
      `A damaged or missing object stops it; --accept-loss leaves a hole there, and restores all else.\n${location}`,
    options: [
      "url",
      "configFile",
      "backupUntil",
      "backupTopics",
      "restoreAs",
      "keepId",
      "jumpOffsets",
      "withCredentials",
      "skipAccess",
      "skipGroups",
      "keepRetention",
      "acceptLoss",
      "takesAccess",
      "dryRun",
      "json",
    ],
    examples: [
      ["rivulet restore s3://backups/shop --keep-id --jump-offsets", "a lost cluster"],
      ["rivulet restore s3://backups/shop --until 1d --dry-run", "what yesterday's would bring"],
      [
        "rivulet restore ./backups --topic orders --as orders-before",
        "one topic, beside the one that is there",
      ],
    ],
    load: async () => (await import("./restore.ts")).restoreBackup,
  },
];
