// One table of alert rules: the node evaluates it, Prometheus' rule file and the runbook are printed from it.
//
// A rule says what is broken for users, not what is busy. "page": somebody must get up. "ticket": it can wait for the morning.
// One fault is one alert: a rule is silent at a node that has a graver cause to tell of (`unless`).

import { delta, either, increase, now, percent, predicted, type Term } from "./terms.ts";

export interface Condition {
  readonly term: Term;
  readonly is: ">" | "<";
  readonly threshold: number;
}

export interface Rule extends Condition {
  /** Prometheus and the webhook put "Rivulet" before it. */
  readonly name: string;
  readonly severity: "page" | "ticket";
  /** The label that tells its alerts apart; left out: there is one for the cluster. */
  readonly by?: string;
  /** It must hold at every node, not only at one. */
  readonly atEveryNode?: true;
  /** Must hold too, of the same series, for it to begin. */
  readonly also?: Condition;
  /** Metrics of a whole node: while one is 1, what that node tells does not count. */
  readonly unless?: readonly string[];
  readonly forSeconds: number;
  /** {value} is the term's, rounded; {LABEL} is what `by` names. */
  readonly summary: string;
  /** For the runbook: what it means to users, and what to do, in order. Commands stand in backticks. */
  readonly meaning: string;
  readonly steps: readonly string[];
}

const minutes = 60;
const hours = 3_600;
const isSet = (metric: string): Condition => ({ term: now(metric), is: ">", threshold: 0 });
const noMajority = "rivulet_majority_lost";
const diskFull = "rivulet_disk_full";

export const rules: readonly Rule[] = [
  {
    name: "MajorityLost",
    severity: "page",
    ...isSet(noMajority),
    atEveryNode: true,
    forSeconds: 30,
    summary: "No majority of the nodes can be reached: writes have stopped",
    meaning:
      "Writes and consumer groups wait or are refused. Nothing that was acknowledged is lost, and all goes on by itself when a majority runs again.",
    steps: [
      "Run `rivulet cluster status` with the `--url` of each node. If others answer and see each other, only the node that called is cut off: mend its network.",
      "Start the nodes that are down, each with its usual command and its own data folder. Do not empty a folder.",
      "If their addresses have changed, start each with `--join` and the new URL of another node.",
      "Only if their disks are gone for good: `rivulet cluster recover` shows what is left, and changes nothing without `--accept-loss`.",
    ],
  },
  {
    name: "NodeDown",
    severity: "page",
    ...isSet("rivulet_peer_down"),
    by: "node",
    unless: [noMajority],
    forSeconds: 1 * minutes,
    summary: "Node {node} is down",
    meaning:
      "The others serve every partition that has a majority without it. In a cluster of three, one more loss stops all writes.",
    steps: [
      "`rivulet cluster status` shows its address. Read the end of its log there (`journalctl -u rivulet`, `docker logs`).",
      "Start it with its usual command. It catches up by itself.",
      "If it runs, the others cannot reach its peer port: `rivulet doctor` tries every port.",
      "If its disk is gone, start a new one with `--replace` and its id, and `--join` and the URL of another node. With `--secure`, it needs `--invite-file` in place of `--join`: save what `rivulet cluster invite` prints.",
    ],
  },
  {
    name: "PartitionsOffline",
    severity: "page",
    ...isSet("rivulet_partitions_offline"),
    unless: [noMajority, diskFull],
    forSeconds: 1 * minutes,
    summary: "Partitions without a leader: {value}",
    meaning:
      "They can be neither written nor read. Half or more of their replicas are down, full or damaged; a topic with one replica is offline with its node.",
    steps: [
      "`rivulet cluster status` names the partitions and the nodes that are down. Start those nodes.",
      "If all nodes run, `rivulet doctor` shows which disk is full or damaged.",
      "Only if the replicas are gone for good: `rivulet cluster recover` shows what is left.",
    ],
  },
  {
    name: "DiskFull",
    severity: "page",
    ...isSet(diskFull),
    by: "instance",
    forSeconds: 30,
    summary: "The disk of {instance} is full",
    meaning:
      "The node takes no more records, and loses none. It hands its leaderships over. Writes go on where a majority of the replicas has room, but the other disks may be nearly as full.",
    steps: [
      "Grow the volume, or delete something else on it. Never delete a file in the data folder. The node notices room within seconds.",
      "Or keep less: the console's list of topics shows the largest. Of a tiered topic lower local.retention.ms, which loses nothing. Of another, `rivulet topics alter TOPIC --set retention.ms=86400000` deletes what is older than a day, for good and in its mirrors too, at the next check of retention: that may be five minutes away. `rivulet topics delete TOPIC` makes room at once. A replica that has missed records since its disk filled follows only when it has room for those, or when all that it holds is deleted. Old records go only when a majority of a partition's replicas runs and follows, else a deletion of records answers `storage_full` and names the full node. Then first start the nodes that are down, or make room, or delete a whole topic. Where most disks have no byte left and `journal/ballast` is used up, only step 1 helps; a node that cannot start says how many bytes it needs.",
      "`rivulet doctor` shows the room on the other nodes.",
    ],
  },
  {
    name: "NodeNotReady",
    severity: "page",
    term: now("rivulet_ready"),
    is: "<",
    threshold: 1,
    by: "instance",
    unless: [noMajority, diskFull],
    forSeconds: 2 * minutes,
    summary: "{instance} runs, but takes no requests",
    meaning:
      "Its disk has failed or stands still, or it cannot follow the cluster. The other nodes serve as long as they are a majority.",
    steps: [
      "`rivulet status` with its `--url` says why in one sentence.",
      "If that names the storage, look at the disk (`dmesg`), mend it, and restart the node.",
      "If it names a version, upgrade the node.",
    ],
  },
  {
    name: "RecordsDamaged",
    severity: "page",
    ...isSet("rivulet_replicas_with_damage"),
    by: "instance",
    forSeconds: 5 * minutes,
    summary: "{instance} has damaged records that no other node has replaced",
    meaning:
      "Damaged records are never served. A node fetches them again from another replica; here it could not, so this may be the only copy.",
    steps: [
      "`rivulet status` with its `--url` names the first such partition and offset.",
      "If other replicas are down, start their nodes: the damage is then mended by itself.",
      "If there is no other replica, stop the node, copy its folder, and run `rivulet verify` on it. What it names must come from a backup.",
    ],
  },
  {
    name: "ConsumerLosingRecords",
    severity: "page",
    term: now("rivulet_group_retention_used_ratio"),
    is: ">",
    threshold: 0.8,
    also: { term: either("rivulet_group_hosted", "rivulet_group_members"), is: ">", threshold: 0 },
    by: "group",
    forSeconds: 5 * minutes,
    summary: "Retention is about to delete records that group {group} has not read",
    meaning:
      "The oldest record that it has not read has used up four fifths of the topic's retention.ms. Once that is deleted, the group skips it; Kafka's consumers, by their default auto.offset.reset, skip the partition's whole backlog. Only a group with members raises this, or that of a sink, deployed app, SQL query or subscription that is not paused or stopped. A partition in which members have never committed raises only ConsumerBehind.",
    steps: [
      "`rivulet groups describe GROUP` shows the topic, and `rivulet topics describe TOPIC` its own retention.ms, if any: note it. Gain time first: `rivulet topics alter TOPIC --set retention.ms=-1` lets nothing expire by age. The disks fill meanwhile, so undo that once the group has caught up.",
      "Then go on as for ConsumerBehind.",
      "A group keeps its offsets in topics that it reads no more. If it is behind only in such a topic, delete its offsets there: `rivulet groups delete GROUP --topic TOPIC`.",
    ],
  },
  {
    name: "ConsumerBehind",
    severity: "ticket",
    term: now("rivulet_group_lag_seconds"),
    is: ">",
    threshold: 5 * minutes,
    also: { term: delta("rivulet_group_lag_seconds", 2 * minutes), is: ">", threshold: 0 },
    by: "group",
    forSeconds: 2 * minutes,
    summary: "Group {group} is {value} seconds behind, and falls further back",
    meaning:
      "Its consumers are gone, stuck, or slower than the writers. Nothing is lost while the records are within retention.",
    steps: [
      "Open the group in the console, which says why, or run `rivulet groups describe GROUP`.",
      "The groups of sinks (`connect-NAME`), Streams apps, SQL queries (`sql.NAME.N`) and subscriptions never have members: do not delete them while their reader exists. See `rivulet connect status NAME`, `rivulet apps status NAME`, `SHOW QUERIES` in `rivulet sql`, or `rivulet subscriptions describe NAME`.",
      "Another without members: start the application. A group that nobody needs any more, such as that of a deleted sink or subscription: `rivulet groups delete GROUP`.",
      "One partition stands still: its consumer fails at one record. Read that application's log.",
      "A partition without an offset counts from its first record. A consumer that began at the end may be well: this ends at its first commit there.",
      "All move, but slowly: add consumers, up to one for each partition.",
    ],
  },
  {
    name: "SubscriptionFailing",
    severity: "ticket",
    term: now("rivulet_subscription_failing_seconds"),
    is: ">",
    threshold: 5 * minutes,
    by: "subscription",
    forSeconds: 0,
    summary: "Subscription {subscription} has been failing for {value} seconds",
    meaning:
      "Its target is down or refuses, or a partition cannot be read. Records wait and are tried again; with a limit of attempts they become dead letters, or are skipped.",
    steps: [
      "`rivulet subscriptions describe NAME` shows the problem, and `rivulet subscriptions attempts NAME` what the target answered. If its key has ended, as after a rotation, store it again with a valid one.",
      "Mend the target, then try it: `rivulet subscriptions test NAME`. Delivery goes on by itself.",
      "If that takes long, spend no attempts meanwhile: `rivulet subscriptions pause NAME`.",
    ],
  },
  {
    name: "ConnectorFailing",
    severity: "ticket",
    ...isSet("rivulet_connector_tasks_failing"),
    by: "connector",
    unless: [noMajority],
    forSeconds: 5 * minutes,
    summary: "Connector {connector} keeps failing",
    meaning:
      "A task of it is started again and again, and no try lasts a minute. Meanwhile a source's database may pile up its log, or drop changes that were not read.",
    steps: [
      "`rivulet connect status NAME` shows the error.",
      "Mend what it names. The next try comes within five minutes.",
    ],
  },
  {
    name: "TierFailing",
    severity: "ticket",
    term: increase("rivulet_tier_task_failures_total", 5 * minutes),
    is: ">",
    threshold: 0,
    unless: [noMajority],
    forSeconds: 15 * minutes,
    summary: "Uploads to the tier, or reads or deletions there, keep failing",
    meaning:
      "Records that are not uploaded stay on the disks, which fill. While the bucket is away, what only it holds cannot be read.",
    steps: [
      "`rivulet_tier_task_failures_total` in /metrics shows at which node. Its log says why.",
      "Most often the bucket, its credentials or the way to it must be mended. The work goes on by itself, and this ends five minutes later.",
      "If the log names an object, look for it in the bucket: a read also fails where nothing is lost. If it is missing or damaged, put it back. Only if there is no copy, give up its records and all before them, the readable ones too: `DELETE /v1/topics/TOPIC/partitions/N/records?before=OFFSET`, with the offset behind the last that this object holds.",
    ],
  },
  {
    name: "BackupOverdue",
    severity: "ticket",
    term: now("rivulet_backup_overdue_seconds"),
    is: ">",
    threshold: 0,
    by: "backup",
    forSeconds: 5 * minutes,
    summary: "Backups to {backup} have stopped",
    meaning:
      "The last one is older than twice its `--every`. If the cluster were lost now, all that was written since would be too.",
    steps: [
      "See whether the backup command still runs, and read what it says.",
      "Take one by hand, with the same `--every`: `rivulet backup s3://BUCKET/PREFIX --every 10m`.",
      "If backups were ended on purpose, take a last one to the same location without `--every`.",
    ],
  },
  {
    name: "DeadLettersStuck",
    severity: "ticket",
    term: increase("rivulet_share_dead_letter_failures_total", 5 * minutes),
    is: ">",
    threshold: 0,
    unless: [noMajority],
    forSeconds: 10 * minutes,
    summary: "A share group cannot write its dead letters",
    meaning:
      "The records that it has given up are not lost: they stay in its lag until they are written.",
    steps: [
      "`rivulet status` at the node says which group, which topic, and why.",
      "Create that topic if it is missing, mend what it refuses, or name another: the letters that wait go there.",
    ],
  },
  {
    name: "DiskFullSoon",
    severity: "ticket",
    term: predicted("rivulet_disk_free_bytes", { seconds: 1 * hours, ahead: 6 * hours }),
    is: "<",
    threshold: 0,
    by: "instance",
    unless: [diskFull],
    forSeconds: 15 * minutes,
    summary: "The disk of {instance} will be full within six hours",
    meaning: "That is, if it goes on filling as in the last hour. Nothing is refused yet.",
    steps: [
      "The console's list of topics shows which one grows. If that is a mistake, stop its writer.",
      "Grow the volume, or add a node: `rivulet cluster add` (with `--secure`: `rivulet cluster invite`).",
      "Or keep less. Of a tiered topic lower local.retention.ms, which loses nothing. A lower retention.ms or retention.bytes deletes records for good, in the tier and in mirrors too.",
    ],
  },
  {
    name: "DiskUnreliable",
    severity: "ticket",
    term: increase("rivulet_journal_damaged_rows_met_total", 1 * hours),
    is: ">",
    threshold: 0,
    by: "instance",
    forSeconds: 0,
    summary: "The disk of {instance} gave back other bytes than were written",
    meaning:
      "The node noticed, served none of them, and fetches them again from another replica. A disk that did it once does it again.",
    steps: [
      "Look at the disk (`dmesg`, `smartctl`).",
      "To replace it, move everything off the node first: `rivulet cluster drain NODE`.",
    ],
  },
  {
    name: "ReplicaBehind",
    severity: "ticket",
    term: now("rivulet_peer_lag_seconds"),
    is: ">",
    threshold: 1 * minutes,
    by: "node",
    forSeconds: 10 * minutes,
    summary: "Node {node} runs, but is {value} seconds behind the leaders",
    meaning: "Clients notice nothing yet. If another node fails, writes wait for this one.",
    steps: [
      "After a long stop it is catching up: the lag in the console's cluster page falls. Wait.",
      "Otherwise `rivulet doctor` shows whether its disk is slow or full, or the way to it long.",
    ],
  },
  {
    name: "WritesRefused",
    severity: "ticket",
    term: percent(["rivulet_produce_refused_total", "rivulet_produce_batches_total"], 5 * minutes),
    is: ">",
    threshold: 1,
    unless: [noMajority, diskFull, "rivulet_partitions_offline"],
    forSeconds: 10 * minutes,
    summary: "A node refuses {value}% of the batches that it is sent",
    meaning:
      "Most often a writer sends what its topic does not take: too large, against its schema, or on a condition that does not hold. At a quiet node a single refusal makes this pending for five minutes; it fires only if refusals go on.",
    steps: [
      "`rivulet_topic_appends_refused_total` in /metrics names the topic.",
      "Each refusal tells its writer why: read that application's log.",
    ],
  },
  {
    name: "CertificateEnding",
    severity: "ticket",
    term: now("rivulet_tls_certificate_expires_seconds"),
    is: "<",
    threshold: 7 * 24 * hours,
    by: "instance",
    forSeconds: 1 * hours,
    summary: "A certificate of {instance} ends within a week",
    meaning: "From then on clients and other nodes refuse to connect to it.",
    steps: [
      "Certificates of your own: replace the files. It may be an issuer in them or in `--peer-tls-ca` that ends. The node reads the files again without a restart.",
      "Those of `--secure` renew themselves: the node's log says why this one does not.",
    ],
  },
  {
    name: "ClockWrong",
    severity: "ticket",
    ...isSet("rivulet_clock_fault"),
    by: "instance",
    forSeconds: 5 * minutes,
    summary: "The clock of {instance} is off by more than a minute",
    meaning: "Nothing expires by that clock, so the disk may fill.",
    steps: ["Switch on time synchronization on that machine (`timedatectl set-ntp true`)."],
  },
  {
    name: "MaintenanceForgotten",
    severity: "ticket",
    ...isSet("rivulet_peer_maintenance"),
    by: "node",
    forSeconds: 4 * hours,
    summary: "Node {node} is still drained",
    meaning: "It leads nothing, and nobody is woken when it is down.",
    steps: [
      "If the work on it is done: `rivulet cluster undrain NODE`.",
      "If it is not to come back: `rivulet cluster remove NODE`.",
    ],
  },
  {
    name: "Unreachable",
    severity: "page",
    term: now('up{job=~"rivulet.*"}'),
    is: "<",
    threshold: 1,
    atEveryNode: true,
    forSeconds: 1 * minutes,
    summary: "Prometheus reaches no node of the cluster",
    meaning:
      "All nodes are down, or only the way to them. Only Prometheus can raise this: where no node runs, none calls a webhook.",
    steps: [
      "Prometheus' page of targets says why: no connection, a certificate, or a key that was revoked.",
      "Run `rivulet status` on a node's machine. Start the nodes that are down, in any order.",
    ],
  },
];

/** The rule's summary with each {NAME} replaced. */
export function summaryOf({ summary }: Rule, textOf: (name: string) => string): string {
  return summary.replaceAll(/\{(\w+)\}/g, (_, name: string) => textOf(name));
}

/** Where a node at `url` tells what to do. */
export function runbookUrl(url: string, name: string): string {
  return `${url}/docs/alerts#${name.toLowerCase()}`;
}
