// One table of commands: what each takes, what --help says of it, and where it lives.
//
// Promise: the command line knows nothing that is not here; a command's code is loaded only when it runs.

import { peerOptionNames, type OptionName, type Options, type Origins } from "../options/table.ts";
import { jobOptionNames } from "../options/job.ts";
import { accessCommands } from "./access-commands.ts";
import { tlsOptionNames } from "../options/tls.ts";
import type { Terminal } from "./terminal.ts";
import { tokenCommands } from "./token-commands.ts";
import { userCommands } from "./user-commands.ts";
import { maintenanceCommands } from "./maintenance-commands.ts";
import { schemaCommands } from "./schema-commands.ts";
import { connectCommands } from "./connect-commands.ts";
import { appCommands } from "./app-commands.ts";
import { sqlCommands } from "./sql-commands.ts";
import { queueCommands } from "./queue-commands.ts";
import { monitoringCommands } from "./monitoring-commands.ts";
import { backupCommands } from "./backup-commands.ts";
import { mirrorCommands } from "./mirror-commands.ts";

/** One run of a command. */
export interface Invocation {
  readonly options: Options;
  /** Where the options' values come from. */
  readonly origins: Origins;
  readonly positionals: readonly string[];
  readonly terminal: Terminal;
}

/** Resolves to the exit code; throws Failure or ClosedPipe (failure.ts). */
export type Run = (call: Invocation) => Promise<number>;

export interface Command {
  /** As typed: "start", "topics list". */
  readonly name: string;
  /** Arguments without a flag: TOPIC, [DIR]. In brackets: may be left out. */
  readonly positionals: readonly string[];
  readonly summary: string;
  readonly about: string;
  readonly options: readonly OptionName[];
  /** Command lines that work, and what each does. */
  readonly examples: readonly (readonly [line: string, does: string])[];
  /** It may run for ever, and so is told when nobody reads what it prints. */
  readonly isEndless?: true;
  readonly load: () => Promise<Run>;
}

/** What `start` runs with, and `config` shows. */
const nodeOptionNames: readonly OptionName[] = [
  "data",
  "http",
  "kafka",
  "kafkaAdvertise",
  "kafkaGateway",
  "registry",
  ...tlsOptionNames,
  ...peerOptionNames,
  "nodes",
  "hosts",
  "corsOrigins",
  "durability",
  "tier",
  ...jobOptionNames,
  "pushAllow",
  "alertWebhook",
  "alertRules",
  "config",
  "configFile",
  "stopTimeoutMs",
  "logLevel",
  "logFormat",
];

const rows: readonly Command[] = [
  {
    name: "start",
    isEndless: true,
    positionals: [],
    summary: "Run a node",
    about:
      "Runs a node in the foreground until Ctrl-C or SIGTERM. Everything it keeps is in one folder: the same folder\n" +
      "brings the same log back, also after a crash. A second Ctrl-C leaves at once; nothing acknowledged is lost.\n" +
      "With --peer the node is a member of a cluster: the first one forms it, each further one names any member with\n" +
      "--join, at its first start. A node that ran alone becomes the first of a cluster by a start with --peer.",
    options: [...nodeOptionNames, "acceptLoss", "clusterId", "json"],
    examples: [
      ["rivulet start", "on 127.0.0.1:7480, data in ./rivulet-data"],
      ["rivulet start --data /var/lib/rivulet --http 127.0.0.1:9000", "elsewhere"],
      ["rivulet start --http 0.0.0.0:7480 --secure", "for other machines, with keys and TLS"],
      ["rivulet start --config num.partitions=3", "new topics get three partitions"],
      ["rivulet start --nodes 4", "four nodes as one machine, on ports 7480 to 7483"],
      ["rivulet start --peer 127.0.0.1:7490", "the first node of a cluster"],
      [
        "rivulet start --data ./node-2 --http 127.0.0.1:7481 --peer 127.0.0.1:7491 --join http://127.0.0.1:7480",
        "the second one, on the same machine",
      ],
      ["RIVULET_LOG_LEVEL=debug rivulet start", "every option has a variable"],
      ["rivulet start --config-file rivulet.toml", "and a key in a config file"],
    ],
    load: async () => (await import("./start.ts")).start,
  },
  {
    name: "demo",
    isEndless: true,
    positionals: [],
    summary: "Run three nodes with a busy shop, and open the console",
    about:
      "Runs a cluster of three nodes in this process until Ctrl-C, in memory. A shop with an hour of history writes to it,\n" +
      "and five consumer groups read: one keeps up, four are behind, each for another reason. The first node listens at\n" +
      "--http, or on a free port when the default one is taken.",
    options: ["http", "noOpen", "json"],
    examples: [
      ["rivulet demo", "look around in the browser"],
      ["rivulet demo --no-open", "only print the addresses"],
    ],
    load: async () => (await import("./demo.ts")).demo,
  },
  {
    name: "config",
    positionals: [],
    summary: "Show what a node would run with, and why",
    about:
      "Prints every option and broker setting with its value, and whether a flag, a variable, a line of the config file\n" +
      "or the default gives it. A flag wins over a variable, a variable over the file. What it prints is itself a config\n" +
      "file (TOML). No file is read unless --config-file or RIVULET_CONFIG_FILE names it. Nothing is started.\n" +
      "Buckets, alerts and allowed hosts are checked only by start.",
    options: [...nodeOptionNames, "url", "json"],
    examples: [
      ["rivulet config > rivulet.toml", "a file to begin with"],
      ["rivulet config --config-file rivulet.toml", "check a file, see what it changes"],
      ["rivulet config --config num.partitions=3 --json", "for a program"],
    ],
    load: async () => (await import("./config.ts")).config,
  },
  {
    name: "topics list",
    positionals: [],
    summary: "List the topics",
    about: "Lists the topics in the order of their names.",
    options: ["url", "configFile", "prefix", "internal", "json"],
    examples: [
      ["rivulet topics list", "name, partitions, replicas"],
      ["rivulet topics list --prefix orders --json", "one JSON object a line"],
    ],
    load: async () => (await import("./topics.ts")).listTopics,
  },
  {
    name: "topics create",
    positionals: ["TOPIC"],
    summary: "Create a topic",
    about: "Creates a topic. Configs have Kafka's names and defaults.",
    options: ["url", "configFile", "partitions", "replicationFactor", "set", "json"],
    examples: [
      ["rivulet topics create orders --partitions 3", "three partitions"],
      ["rivulet topics create clicks --set retention.ms=3600000", "records live for an hour"],
    ],
    load: async () => (await import("./topics.ts")).createTopic,
  },
  {
    name: "topics describe",
    positionals: ["TOPIC"],
    summary: "Show a topic's partitions and configs",
    about:
      "Shows each partition's leader, replicas, first offset and end, and the configs that are not at their default.",
    options: ["url", "configFile", "json"],
    examples: [
      ["rivulet topics describe orders", "for a person"],
      ["rivulet topics describe orders --json", "everything, every config included"],
    ],
    load: async () => (await import("./topics.ts")).describeTopic,
  },
  {
    name: "topics alter",
    positionals: ["TOPIC"],
    summary: "Add partitions, set or reset configs",
    about:
      "Changes a topic. The number of partitions can only grow, and keys are then placed anew:\n" +
      "later records of a key may go to another partition than earlier ones.",
    options: ["url", "configFile", "partitions", "set", "reset", "json"],
    examples: [
      ["rivulet topics alter orders --partitions 6", "grow to six partitions"],
      ["rivulet topics alter orders --set retention.bytes=1000000000", "keep 1 GB a partition"],
      ["rivulet topics alter orders --reset retention.bytes", "back to the default"],
    ],
    load: async () => (await import("./topics.ts")).alterTopic,
  },
  {
    name: "topics delete",
    positionals: ["TOPIC"],
    summary: "Delete a topic and all its records",
    about: "Deletes a topic with all its records, at once and for good.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet topics delete orders", "the records are gone when it returns"]],
    load: async () => (await import("./topics.ts")).deleteTopic,
  },
  {
    name: "produce",
    isEndless: true,
    positionals: ["TOPIC"],
    summary: "Write records, a line each, from standard input",
    about:
      "Reads lines from standard input and writes each as a record. Lines are sent in batches;\n" +
      "order is kept, and a line is written once even when an answer was lost and the request was sent again.\n" +
      "With --json each record's receipt (partition, offset, timestamp) is printed. A line of --format json is an object\n" +
      "with value, valueJson or valueBase64, and may have key, headers, timestamp, partition. What consume printed is copied:\n" +
      "records are partitioned by key; those without a key keep their partition, modulo the partition count.\n" +
      "A line that exceeds max.message.bytes is skipped and reported, and the exit code is 1. One of over 16 MiB ends it.\n" +
      "A node that goes away is waited for, about half a minute; a partition without a leader, about five. After Ctrl-C or\n" +
      "SIGTERM the whole lines that are there are still written; the exit code is then 130 or 143.",
    options: [
      "url",
      "configFile",
      "partition",
      "keySeparator",
      "readAs",
      "schemaFile",
      "schemaType",
      "references",
      "properties",
      "json",
    ],
    examples: [
      ["echo hello | rivulet produce greetings", "one record"],
      ["rivulet produce greetings", "type records, end with Ctrl-D"],
      ["echo 'user-1:login' | rivulet produce events --key-separator :", "with a key"],
      ["rivulet produce orders --schema order.avsc", "each line is JSON, stored as Avro"],
      ["tail -F app.log | rivulet produce logs", "ship a log: each line as it is written"],
      [
        `echo '{"key":"user-1","valueJson":{"n":1}}' | rivulet produce events --format json`,
        "a whole record",
      ],
      [
        "rivulet consume a --until-end --format json | rivulet produce b --format json",
        "copy a topic",
      ],
    ],
    load: async () => (await import("./produce.ts")).produce,
  },
  {
    name: "consume",
    isEndless: true,
    positionals: ["TOPIC"],
    summary: "Print records, and follow new ones",
    about:
      "Prints records as they are written and goes on until Ctrl-C. When the node goes away it waits for it and goes on\n" +
      "after the last record that it printed. A topic that is not there yet is waited for. A null value is printed as\n" +
      "null. --key-separator is a tab unless given. Only --format json keeps a record with line ends on one line.\n" +
      "If records are deleted before their turn, --until-end says so, prints the rest and, without --group, exits with 1.\n" +
      "A tail whose topic is deleted ends, with 1 if it has not reached --max.\n" +
      "With --group it is a member: it prints its share, commits what is printed, and hands over when it ends.\n" +
      "An output that is closed from the start (>&-) counts as /dev/null: what goes there is committed too.\n" +
      "--until-end then stops once the group has passed the end, or when this member has got nothing for 3 s.\n" +
      "It exits with 1 if records are left and no other member that reads the topic is heard within 20 s.\n" +
      "With --file, --accept-loss rewrites a folder that has lost its newest wal file from what is left.",
    options: [
      "url",
      "configFile",
      "group",
      "partition",
      "from",
      "last",
      "max",
      "untilEnd",
      "file",
      "acceptLoss",
      "where",
      "uncommitted",
      "consistency",
      "decode",
      "properties",
      "printAs",
      "keySeparator",
      "json",
    ],
    examples: [
      ["rivulet consume orders", "what is written from now on"],
      ["rivulet consume orders --until-end", "what is there, then stop"],
      ["rivulet consume orders --from 2026-01-31T12:00:00Z", "since that time, then follow"],
      ["rivulet consume orders --from 1200 --partition 0", "from an offset"],
      ["rivulet consume orders --until-end --format json | jq .key", "whole records"],
      ["rivulet consume orders --until-end --where 'total>100'", "search the history"],
      ["rivulet consume orders --until-end --consistency local", "what this region has"],
      ["rivulet consume orders --group billing", "a share of them, together with others"],
    ],
    load: async () => (await import("./consume.ts")).consume,
  },
  {
    name: "groups list",
    positionals: [],
    summary: "List the consumer groups",
    about: "Lists the consumer groups by name, of HTTP and Kafka clients alike.",
    options: ["url", "configFile", "prefix", "json"],
    examples: [["rivulet groups list", "name, type, state"]],
    load: async () => (await import("./groups.ts")).listGroups,
  },
  {
    name: "groups describe",
    positionals: ["GROUP"],
    summary: "Show a group's members, offsets and lag",
    about:
      "Shows the members with what they read, the offsets that are committed, the lag in records and in time, and why the\n" +
      "group rebalanced last. The exit code is 1 if a partition cannot be read and counts as having no lag.",
    options: ["url", "configFile", "json"],
    examples: [
      ["rivulet groups describe billing", "for a person"],
      ["rivulet groups describe billing --json | jq .lag", "for a program"],
    ],
    load: async () => (await import("./groups.ts")).describeGroup,
  },
  {
    name: "groups reset",
    positionals: ["GROUP"],
    summary: "Reset a group's offsets in a topic",
    about:
      "Sets where a group resumes, in all partitions of a topic or in one. The group must have no members: stop them first.",
    options: ["url", "configFile", "ofTopic", "partition", "to", "dryRun", "json"],
    examples: [
      ["rivulet groups reset billing --topic orders --to earliest --dry-run", "see it first"],
      ["rivulet groups reset billing --topic orders --to 2026-01-31T12:00:00Z", "since that time"],
      [
        "rivulet groups reset billing --topic orders --partition 0 --to +1",
        "skip an offset: a record, or a transaction's marker",
      ],
    ],
    load: async () => (await import("./groups.ts")).resetGroup,
  },
  {
    name: "groups delete",
    positionals: ["GROUP"],
    summary: "Delete a group, or its offsets in one topic",
    about:
      "Deletes a group that has no members, with its offsets. With --topic only the offsets of that topic go.",
    options: ["url", "configFile", "ofTopic", "json"],
    examples: [
      ["rivulet groups delete billing", "the group"],
      ["rivulet groups delete billing --topic orders", "only its offsets in orders"],
    ],
    load: async () => (await import("./groups.ts")).deleteGroup,
  },
  ...queueCommands,
  ...accessCommands,
  ...tokenCommands,
  ...userCommands,
  ...mirrorCommands,
  ...monitoringCommands,
  ...backupCommands,
  ...sqlCommands,
  ...connectCommands,
  ...appCommands,
  ...schemaCommands,
  {
    name: "verify",
    positionals: ["[DIR]"],
    summary: "Check every stored byte of a stopped node",
    about:
      "Reads everything in a data folder (./rivulet-data unless named) and checks it. Damage is named by file, row,\n" +
      "topic, partition and offset, and makes the exit code 1. It changes nothing. The node must be stopped.",
    options: ["data", "configFile", "json"],
    examples: [
      ["rivulet verify", "check ./rivulet-data"],
      ["rivulet verify /var/lib/rivulet --json", "one JSON object for each damage, then a summary"],
    ],
    load: async () => (await import("./verify.ts")).verify,
  },
  {
    name: "bench",
    positionals: [],
    summary: "Measure a node: write, read, tail",
    about:
      "Measures a running node as its clients see it: writes, then reads what was written, then the time from sending\n" +
      "a record to seeing it in a tail. It uses a topic of its own and deletes it at the end, also after Ctrl-C; then the\n" +
      "figures so far are printed. It writes at most 1 GB, and asks another machine only with --yes.\n" +
      "Each part also shows the bench's own longest pause: latencies up to that may not be caused by the node.",
    options: [
      "url",
      "configFile",
      "topic",
      "durationMs",
      "recordBytes",
      "batch",
      "inFlight",
      "only",
      "yes",
      "json",
    ],
    examples: [
      ["rivulet bench", "ten seconds each of single records of 200 bytes, 64 requests in flight"],
      ["rivulet bench --batch 100 --in-flight 4", "as a client that gathers records writes"],
      ["rivulet bench --only tail --duration 30s", "from sending a record to seeing it"],
      ["rivulet bench --only read --topic orders", "how fast a topic is read; it is not changed"],
      ["rivulet bench --json | jq .phases", "for a program"],
    ],
    load: async () => (await import("./bench.ts")).bench,
  },
  {
    name: "status",
    positionals: [],
    summary: "Show whether a node is ready",
    about:
      "Asks a node whether it is ready, and what it holds. The exit code is 1 when it is not ready.\n" +
      "With --watch it goes on, and shows the whole cluster: which nodes are down since when, who leads what, how far the\n" +
      "others are behind, and how long nobody led when a leader was lost. It asks every node of the cluster, and\n" +
      "keeps running when one fails. With --json too it prints only what changes, a line an event.",
    options: ["url", "configFile", "watch", "json"],
    examples: [
      ["rivulet status", "the node on this machine"],
      ["rivulet status --watch", "the cluster, live"],
      ["rivulet status --url http://node-2:7480 --json", "another one, for a script"],
    ],
    load: async () => (await import("./status.ts")).status,
  },
  {
    name: "cluster status",
    positionals: [],
    summary: "Show nodes, leaders and who is behind",
    about:
      "Shows every node of the cluster, where it is reached and what it leads, the controller, and the partitions that\n" +
      "have no leader or a replica that is behind. The exit code is 1 when something has no leader.",
    options: ["url", "configFile", "json"],
    examples: [
      ["rivulet cluster status", "for a person"],
      ["rivulet cluster status --json | jq .nodes", "for a program"],
    ],
    load: async () => (await import("./cluster.ts")).clusterStatus,
  },
  {
    name: "cluster add",
    positionals: [],
    summary: "Print the command that starts one more node",
    about:
      "Prints the command line that starts a new node and lets it join. Nothing is changed: the node joins by itself when\n" +
      "it is started, and topics without a replication factor of their own are raised to at most three replicas.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet cluster add", "the command to paste"]],
    load: async () => (await import("./cluster.ts")).clusterAdd,
  },
  {
    name: "cluster invite",
    positionals: [],
    summary: "Print the line with which a node joins a secure cluster",
    about:
      "Prints a peer port, the fingerprint of the cluster's authority and a secret, as one line. Give it to the new node by\n" +
      "RIVULET_INVITE or --invite-file. It ends after an hour, and as soon as a node is removed.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet cluster invite", "on a member's machine"]],
    load: async () => (await import("./cluster-invite.ts")).clusterInvite,
  },
  {
    name: "cluster ca",
    positionals: [],
    summary: "Print the certificate authority of a secure cluster",
    about:
      "Prints the certificate that curl, browsers and Kafka's clients must trust. It needs no key. On another machine,\n" +
      "give the fingerprint that the node printed at its start: --ca sha256:HEX.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet cluster ca > ca.pem", "for curl --cacert ca.pem"]],
    load: async () => (await import("./cluster-invite.ts")).clusterCa,
  },
  {
    name: "cluster remove",
    positionals: ["NODE"],
    summary: "Remove a node for good",
    about:
      "Takes a node out of the cluster: its replicas are moved to the others first, and it can never come back with the\n" +
      "data that it has. For a node that is lost, or that is no longer wanted; a node that only restarts is not removed.\n" +
      "Waits until it is removed. One that is down and alone has some records, or may still take writes to a deleted topic,\n" +
      "is removed only with --force: stop it first.",
    options: ["url", "configFile", "yes", "force", "json"],
    examples: [
      ["rivulet cluster remove 3", "a node that is down"],
      ["rivulet cluster remove 3 --yes", "also when it is up"],
      ["rivulet cluster remove 3 --force", "now, even if records are lost with it"],
    ],
    load: async () => (await import("./cluster.ts")).clusterRemove,
  },
  {
    name: "cluster placement",
    positionals: [],
    summary: "Show or set where topics lie by default",
    about:
      "Shows the placement.* configs of topics that do not set them, the machines, and each topic that does not lie as its\n" +
      "configs want; then the exit code is 1. A changed default moves existing topics too.",
    options: ["url", "configFile", "set", "reset", "json"],
    examples: [
      ["rivulet cluster placement", "is every promise kept?"],
      ["rivulet cluster placement --set placement.leader=eu", "leaders stand in eu"],
    ],
    load: async () => (await import("./cluster-placement.ts")).clusterPlacement,
  },
  ...maintenanceCommands,
  {
    name: "cluster transfer",
    positionals: ["NODE"],
    summary: "Let another node lead a partition, or the controller",
    about:
      "Hands a leadership to another voter of the partition; writers notice next to nothing. It returns when that node leads.",
    options: ["url", "configFile", "ofTopic", "partition", "controller", "json"],
    examples: [
      ["rivulet cluster transfer 2 --topic orders --partition 0", "a partition"],
      ["rivulet cluster transfer 2 --controller", "the controller"],
    ],
    load: async () => (await import("./cluster.ts")).clusterTransfer,
  },
  {
    name: "cluster settle",
    positionals: ["TOPIC", "PARTITION", "PRODUCER", "OFFSET", "OUTCOME"],
    summary: "Say how a transaction in doubt has ended",
    about:
      "Where damage may have taken a transaction's marker, committed readers fail, and their error names this command.\n" +
      "OUTCOME is commit or abort: the transaction's other partitions or its producer tell which. It is final, and holds for\n" +
      "this partition only. A transaction that is still open is never ended.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet cluster settle orders 0 4711 52 commit", "readers get its records"]],
    load: async () => (await import("./cluster-settle.ts")).settleDoubt,
  },
  {
    name: "cluster recover",
    positionals: [],
    summary: "Recover after losing a majority of the nodes or of a partition's replicas",
    about:
      "Asks a node that is left, and shows the best copy of each partition, how old it is, and from when on answered writes\n" +
      "may be missing. With --accept-loss, and the cluster's id typed or given, the cluster goes on with these copies. Offsets\n" +
      "jump by two billion, past those of the lost records. A lost node that comes back after all joins anew; what it had\n" +
      "is kept in its folder under set-aside/, for rivulet consume --file. While the cluster has a leader it shows the partitions\n" +
      "that can have none any more, because too many of their replicas are damaged or were removed, and goes on with those.",
    options: ["url", "configFile", "acceptLoss", "clusterId", "json"],
    examples: [
      ["rivulet cluster recover --url http://node-1:7480", "what would be left"],
      ["rivulet cluster recover --accept-loss", "go on with it; asks for the cluster's id"],
    ],
    load: async () => (await import("./cluster-recover.ts")).clusterRecover,
  },
  {
    name: "cluster upgrade",
    positionals: [],
    summary: "Restart node after node, or show, finish or hold an upgrade",
    about:
      "During a rolling upgrade the cluster uses only the older version's features, so any node can be rolled back. New\n" +
      "features are enabled one day after the last node was upgraded. A node that is skipped with --without, or rolled back\n" +
      "after that, is shut out until it runs the new version.\n" +
      "--each moves a node's leaderships away, runs your command, and waits until the node is back and nobody is behind.\n" +
      "It stops at the first node that does not come back. Example: --each 'ssh {host} systemctl restart rivulet'",
    options: [
      "url",
      "configFile",
      "plan",
      "each",
      "waitSeconds",
      "allowOutage",
      "finish",
      "hold",
      "without",
      "json",
    ],
    examples: [
      ["rivulet cluster upgrade --plan", "which node to restart next"],
      ["rivulet cluster upgrade --each ./restart-{node}.sh", "all nodes, one at a time"],
      ["rivulet cluster upgrade", "what it waits for"],
      ["rivulet cluster upgrade --finish", "now, and not in a day"],
    ],
    load: async () => (await import("./cluster-upgrade.ts")).clusterUpgrade,
  },
  {
    name: "completion",
    positionals: ["SHELL"],
    summary: "Teach a shell (bash, zsh, fish) to complete this command",
    about:
      "Prints a script for bash, zsh or fish: with it, TAB completes commands, options, their values and, when the node\n" +
      "answers quickly, the names of topics. The command must be on the PATH as rivulet.",
    options: [],
    examples: [
      [`eval "$(rivulet completion bash)"`, "bash, this terminal; in ~/.bashrc every new one"],
      [`eval "$(rivulet completion zsh)"`, "zsh; in ~/.zshrc behind the line that calls compinit"],
      ["rivulet completion fish > ~/.config/fish/completions/rivulet.fish", "fish"],
    ],
    load: async () => (await import("./completion.ts")).completion,
  },
];

/** Whatever asks a node takes a credential too, or finds one in the node's data folder. */
export const commands: readonly Command[] = rows.map((row) =>
  row.options.includes("url")
    ? { ...row, options: [...new Set([...row.options, "tokenFile", "ca", "data"] as const)] }
    : row,
);
