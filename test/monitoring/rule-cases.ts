// Made-up series and the alerts that they raise: the node's evaluation and promtool are both held to them.

import type { Labels } from "../../src/monitoring/samples.ts";

/** `value`: at a second since the beginning. The instance is "n1" unless the labels say otherwise. */
type Series = readonly [metric: string, value: (at: number) => number, labels?: Labels];

export interface RuleCase {
  readonly title: string;
  readonly series: readonly Series[];
  readonly seconds: number;
  /** What fires then: the rule's name, the value of its label, its summary. */
  readonly fires: readonly (readonly [name: string, subject: string, summary: string])[];
}

export const stepSeconds = 15;

const one = () => 1;
const zero = () => 0;
const n2 = { instance: "n2" };
const lag = "rivulet_group_lag_seconds";
const billing = { group: "billing" };

export const ruleCases: readonly RuleCase[] = [
  {
    title: "a node is down, as two others say",
    series: [
      ["rivulet_peer_down", one, { node: 3 }],
      ["rivulet_peer_down", one, { ...n2, node: 3 }],
    ],
    seconds: 60,
    fires: [["NodeDown", "3", "Node 3 is down"]],
  },
  {
    title: "a node is down for less than a minute, twice",
    series: [["rivulet_peer_down", (at) => Number(at !== 45), { node: 3 }]],
    seconds: 105,
    fires: [],
  },
  {
    title: "a lost majority is one alert, not four",
    series: [
      ["rivulet_majority_lost", one],
      ["rivulet_ready", zero],
      ["rivulet_partitions_offline", () => 12],
      ["rivulet_peer_down", one, { node: 2 }],
    ],
    seconds: 300,
    fires: [["MajorityLost", "", "No majority of the nodes can be reached: writes have stopped"]],
  },
  {
    title: "a node that is cut off accuses the others in vain",
    series: [
      ["rivulet_majority_lost", one],
      ["rivulet_peer_down", one, { node: 2 }],
      ["rivulet_majority_lost", zero, n2],
      ["rivulet_peer_down", one, { ...n2, node: 1 }],
    ],
    seconds: 120,
    fires: [["NodeDown", "1", "Node 1 is down"]],
  },
  {
    title: "partitions are offline",
    series: [
      ["rivulet_partitions_offline", () => 2],
      ["rivulet_partitions_offline", () => 4, n2],
    ],
    seconds: 60,
    fires: [["PartitionsOffline", "", "Partitions without a leader: 4"]],
  },
  {
    title: "a full disk explains why its node is not ready, and no other",
    series: [
      ["rivulet_disk_full", one],
      ["rivulet_ready", zero],
      ["rivulet_ready", zero, n2],
    ],
    seconds: 120,
    fires: [
      ["DiskFull", "n1", "The disk of n1 is full"],
      ["NodeNotReady", "n2", "n2 runs, but takes no requests"],
    ],
  },
  {
    title: "one disk fills within hours, one within days",
    series: [
      ["rivulet_disk_free_bytes", (at) => 20_000 - at],
      ["rivulet_disk_free_bytes", (at) => 200_000 - at, n2],
    ],
    seconds: 1_200,
    fires: [["DiskFullSoon", "n1", "The disk of n1 will be full within six hours"]],
  },
  {
    title: "one group stands still, one replays history",
    series: [
      [lag, (at) => 300 + at, billing],
      [lag, (at) => 9_000 - at, { group: "replay" }],
    ],
    seconds: 180,
    fires: [
      ["ConsumerBehind", "billing", "Group billing is 480 seconds behind, and falls further back"],
    ],
  },
  {
    title: "retention nears a group with members, and one without",
    series: [
      ["rivulet_group_retention_used_ratio", () => 0.9, billing],
      ["rivulet_group_members", one, billing],
      ["rivulet_group_retention_used_ratio", () => 0.9, { group: "gone" }],
      ["rivulet_group_members", zero, { group: "gone" }],
    ],
    seconds: 300,
    fires: [
      [
        "ConsumerLosingRecords",
        "billing",
        "Retention is about to delete records that group billing has not read",
      ],
    ],
  },
  {
    title: "retention nears a sink, which is no member of its group",
    series: [
      ["rivulet_group_retention_used_ratio", () => 0.9, billing],
      ["rivulet_group_members", zero, billing],
      ["rivulet_group_hosted", one, billing],
    ],
    seconds: 300,
    fires: [
      [
        "ConsumerLosingRecords",
        "billing",
        "Retention is about to delete records that group billing has not read",
      ],
    ],
  },
  {
    title: "one connector fails on one of its nodes, one failed for a while",
    series: [
      ["rivulet_connector_tasks_failing", one, { connector: "shop" }],
      ["rivulet_connector_tasks_failing", zero, { ...n2, connector: "shop" }],
      ["rivulet_connector_tasks_failing", (at) => Number(at < 240), { connector: "mail" }],
    ],
    seconds: 300,
    fires: [["ConnectorFailing", "shop", "Connector shop keeps failing"]],
  },
  {
    title: "every upload to the tier times out",
    series: [["rivulet_tier_task_failures_total", (at) => Math.floor(at / 150)]],
    seconds: 1_200,
    fires: [["TierFailing", "", "Uploads to the tier, or reads or deletions there, keep failing"]],
  },
  {
    title: "the tier was away for ten minutes",
    series: [["rivulet_tier_task_failures_total", (at) => Math.min(at, 600)]],
    seconds: 930,
    fires: [],
  },
  {
    title: "damage stays on one disk; another's counter only began anew",
    series: [
      ["rivulet_replicas_with_damage", one],
      ["rivulet_journal_damaged_rows_met_total", (at) => Number(at > 30)],
      ["rivulet_journal_damaged_rows_met_total", (at) => Number(at < 30), n2],
    ],
    seconds: 300,
    fires: [
      ["RecordsDamaged", "n1", "n1 has damaged records that no other node has replaced"],
      ["DiskUnreliable", "n1", "The disk of n1 gave back other bytes than were written"],
    ],
  },
  {
    title: "one node refuses every fourth batch, one is idle",
    series: [
      ["rivulet_produce_refused_total", (at) => at],
      ["rivulet_produce_batches_total", (at) => 3 * at],
      ["rivulet_produce_refused_total", zero, n2],
      ["rivulet_produce_batches_total", zero, n2],
    ],
    seconds: 900,
    fires: [["WritesRefused", "", "A node refuses 25% of the batches that it is sent"]],
  },
  {
    title: "one subscription has been failing for long, one for a moment",
    series: [
      ["rivulet_subscription_failing_seconds", (at) => 300 + at, { subscription: "hook" }],
      ["rivulet_subscription_failing_seconds", (at) => at, { subscription: "mail" }],
    ],
    seconds: 60,
    fires: [["SubscriptionFailing", "hook", "Subscription hook has been failing for 360 seconds"]],
  },
  {
    title: "backups have stopped",
    series: [["rivulet_backup_overdue_seconds", (at) => at, { backup: "s3://backups/shop" }]],
    seconds: 600,
    fires: [["BackupOverdue", "s3://backups/shop", "Backups to s3://backups/shop have stopped"]],
  },
  {
    title: "dead letters fail again and again",
    series: [["rivulet_share_dead_letter_failures_total", (at) => at]],
    seconds: 660,
    fires: [["DeadLettersStuck", "", "A share group cannot write its dead letters"]],
  },
  {
    title: "what can wait for the morning",
    series: [
      ["rivulet_peer_lag_seconds", () => 90, { node: 2 }],
      ["rivulet_tls_certificate_expires_seconds", () => 86_400],
      ["rivulet_clock_fault", one],
      ["rivulet_peer_maintenance", one, { node: 3 }],
    ],
    seconds: 4 * 3_600,
    fires: [
      ["ReplicaBehind", "2", "Node 2 runs, but is 90 seconds behind the leaders"],
      ["CertificateEnding", "n1", "A certificate of n1 ends within a week"],
      ["ClockWrong", "n1", "The clock of n1 is off by more than a minute"],
      ["MaintenanceForgotten", "3", "Node 3 is still drained"],
    ],
  },
];

/** No node has these series. */
export const prometheusCases: readonly RuleCase[] = [
  {
    title: "no node is reached",
    series: [["up", zero]],
    seconds: 60,
    fires: [["Unreachable", "", "Prometheus reaches no node of the cluster"]],
  },
  {
    title: "one node is reached",
    series: [
      ["up", zero],
      ["up", one, n2],
    ],
    seconds: 60,
    fires: [],
  },
];
