// One table of options: flags, RIVULET_* variables, the config file's keys and --help all come from it.
//
//   flag  >  variable  >  config file  >  default        (a layered list: all of them, name by name)
//
// Promise: an option that is not in the table does not exist. Left to others: how values are read and checked
// (values.ts), which command takes which option (cli/commands.ts), what an option does, how a file is read
// (cli/config-file.ts).

import { accessOptions } from "./access.ts";
import { backupOptions } from "./backup.ts";
import { consumeOptions } from "./consume.ts";
import { groupOptions } from "./group.ts";
import { jobOptions } from "./job.ts";
import { machineOptions } from "./machine.ts";
import { mirrorOptions } from "./mirror.ts";
import { monitoringOptions } from "./monitoring.ts";
import { flag, text, withDefaults, type Option } from "./option.ts";
import { pushOptions } from "./push.ts";
import { schemaOptions } from "./schema.ts";
import { sqlOptions } from "./sql.ts";
import { tlsOptions } from "./tls.ts";
import { tokenOptions } from "./token.ts";
import { upgradeOptions } from "./upgrade.ts";
import { userOptions } from "./user.ts";

/** Every option of every command, in the order of --help. */
export const optionTable = withDefaults({
  data: {
    flag: "data",
    env: "RIVULET_DATA",
    default: "./rivulet-data",
    unit: "DIR",
    why: "The folder that holds everything the node keeps; start makes it",
  },
  http: {
    flag: "http",
    env: "RIVULET_HTTP",
    default: "127.0.0.1:7480",
    form: "address",
    unit: "HOST:PORT",
    why: "Where the HTTP door listens; port 0 takes a free one",
  },
  kafka: {
    flag: "kafka",
    env: "RIVULET_KAFKA",
    default: "127.0.0.1:9092",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "Where Kafka clients connect, or off. If the default port is taken at the first start, the next free one is used and kept",
  },
  kafkaAdvertise: {
    flag: "kafka-advertise",
    env: "RIVULET_KAFKA_ADVERTISE",
    form: "address",
    unit: "HOST:PORT",
    why: "Where Kafka's clients are told to find this node; the default is the address that the client connected to",
  },
  kafkaGateway: {
    flag: "kafka-gateway",
    env: "RIVULET_KAFKA_GATEWAY",
    form: "address",
    unit: "HOST:PORT",
    why: "One address for Kafka's clients in front of all nodes: a load balancer, tunnel or NAT; any node then serves all",
  },
  registry: {
    flag: "registry",
    env: "RIVULET_REGISTRY",
    default: "127.0.0.1:8081",
    form: "addressOrOff",
    unit: "HOST:PORT",
    why: "The schema registry's own port, or off; it is always at /compat/registry too. If the default port is taken, the next free one is used and kept",
  },
  ...tlsOptions,
  hosts: {
    flag: "host",
    env: "RIVULET_HOST",
    kind: "list",
    form: "host",
    unit: "NAME",
    why: "A name or address of this node: accepted as Host, and put into the certificate of --secure; may be given more than once",
  },
  corsOrigins: {
    flag: "cors-origin",
    env: "RIVULET_CORS_ORIGIN",
    kind: "list",
    form: "origin",
    unit: "ORIGIN",
    why: "An origin whose web pages may call this node ('*': all, to read public topics); may be given more than once",
  },
  peer: {
    flag: "peer",
    env: "RIVULET_PEER",
    form: "address",
    unit: "HOST:PORT",
    why: "Where the other nodes of a cluster reach this one; without it the node is alone",
  },
  join: {
    flag: "join",
    env: "RIVULET_JOIN",
    kind: "list",
    form: "nodeUrl",
    unit: "URL",
    why: "A node of the cluster to join at the first start; may be given more than once",
  },
  advertiseHttp: {
    flag: "advertise-http",
    env: "RIVULET_ADVERTISE_HTTP",
    form: "nodeUrl",
    unit: "URL",
    why: "Where clients reach this node's HTTP door; the default is --http where others can reach that",
  },
  advertisePeer: {
    flag: "advertise-peer",
    env: "RIVULET_ADVERTISE_PEER",
    form: "address",
    unit: "HOST:PORT",
    why: "Where the other nodes reach this one; the default is --peer, needed when that is 0.0.0.0 or [::]",
  },
  ...machineOptions,
  clusterSecret: {
    flag: "cluster-secret",
    env: "RIVULET_CLUSTER_SECRET",
    secret: true,
    unit: "TEXT",
    why: "The secret that lets a node join, 16 characters or more",
  },
  clusterSecretFile: {
    flag: "cluster-secret-file",
    env: "RIVULET_CLUSTER_SECRET_FILE",
    unit: "FILE",
    why: "A file that holds the cluster's secret",
  },
  peerTlsCert: {
    flag: "peer-tls-cert",
    env: "RIVULET_PEER_TLS_CERT",
    unit: "FILE",
    why: "TLS between nodes: this node's certificate (PEM), used as server and as client",
  },
  peerTlsKey: {
    flag: "peer-tls-key",
    env: "RIVULET_PEER_TLS_KEY",
    unit: "FILE",
    why: "TLS between nodes: the key of that certificate (PEM)",
  },
  peerTlsCa: {
    flag: "peer-tls-ca",
    env: "RIVULET_PEER_TLS_CA",
    unit: "FILE",
    why: "TLS between nodes: the authority (PEM) that must have signed every node's certificate",
  },
  durability: {
    flag: "durability",
    env: "RIVULET_DURABILITY",
    kind: "choice",
    choices: ["full", "os"],
    default: "full",
    unit: "full|os",
    why: "full: fsync before acknowledging. os: no fsync, so a power failure can lose writes; not with --peer",
  },
  config: {
    flag: "config",
    env: "RIVULET_CONFIG",
    kind: "list",
    layered: true,
    unit: "NAME=VALUE",
    why: "A broker setting under Kafka's name, e.g. num.partitions=3; may be given more than once",
  },
  configFile: {
    flag: "config-file",
    env: "RIVULET_CONFIG_FILE",
    unit: "FILE",
    why: "A TOML file with options under their flags' names; a flag or a variable wins over it",
  },
  stopTimeoutMs: {
    flag: "stop-timeout-ms",
    env: "RIVULET_STOP_TIMEOUT_MS",
    kind: "integer",
    default: 10_000,
    min: 0,
    max: 600_000,
    unit: "MS",
    why: "How long requests under way may take once the node was told to stop",
  },
  logLevel: {
    flag: "log-level",
    env: "RIVULET_LOG_LEVEL",
    kind: "choice",
    choices: ["debug", "info", "warn", "error"],
    default: "info",
    unit: "debug|info|warn|error",
    why: "The least important line that is logged; logs go to standard error",
  },
  logFormat: {
    flag: "log-format",
    env: "RIVULET_LOG_FORMAT",
    kind: "choice",
    choices: ["auto", "pretty", "json"],
    default: "auto",
    unit: "auto|pretty|json",
    why: "auto: pretty on a terminal, a JSON object a line elsewhere",
  },
  url: {
    flag: "url",
    env: "RIVULET_URL",
    default: "http://127.0.0.1:7480",
    unit: "URL",
    why: "The node's URL, or several separated by commas for failover",
  },
  partitions: {
    flag: "partitions",
    kind: "integer",
    min: 1,
    max: 10_000,
    unit: "N",
    why: "Number of partitions",
  },
  replicationFactor: {
    flag: "replication-factor",
    kind: "integer",
    min: 1,
    max: 32_767,
    unit: "N",
    why: "Number of replicas of each partition",
  },
  set: {
    flag: "set",
    kind: "list",
    unit: "NAME=VALUE",
    why: "A setting of the topic, group or connector, e.g. retention.ms=3600000; may be given more than once",
  },
  reset: {
    flag: "reset",
    kind: "list",
    unit: "NAME",
    why: "A config that goes back to its default; may be given more than once",
  },
  prefix: text("prefix", "TEXT", "Only names with this prefix"),
  internal: flag("internal", "Show the topics that Rivulet keeps for itself too"),
  partition: {
    flag: "partition",
    kind: "integer",
    min: 0,
    max: 9_999,
    unit: "N",
    why: "Only this partition",
  },
  from: text(
    "from",
    "WHERE",
    "earliest, latest, an offset, or a time as RFC 3339; the default is latest, with --until-end earliest",
  ),
  ...accessOptions,
  ...tokenOptions,
  ...userOptions,
  ...mirrorOptions,
  ...monitoringOptions,
  ...backupOptions,
  ...jobOptions,
  ...sqlOptions,
  ...schemaOptions,
  ...groupOptions,
  ...pushOptions,
  ...consumeOptions,
  noOpen: flag("no-open", "Do not open the console in a browser"),
  printAs: {
    flag: "format",
    kind: "choice",
    choices: ["value", "json", "kv"],
    default: "value",
    unit: "value|json|kv",
    why: "value: the value alone. kv: key, separator, value. json: the whole record, an object a line",
  },
  readAs: {
    flag: "format",
    kind: "choice",
    choices: ["value", "json"],
    default: "value",
    unit: "value|json",
    why: "value: a line is a value. json: a line is a record, as `consume --format json` prints it",
  },
  keySeparator: text(
    "key-separator",
    "TEXT",
    "What separates key and value in a line; \\t is a tab",
  ),
  topic: text(
    "topic",
    "TOPIC",
    "Use this topic instead of a temporary one. An existing topic is written to only with --yes, and is kept",
  ),
  ofTopic: text("topic", "TOPIC", "The topic to act on"),
  controller: flag(
    "controller",
    "Act on the controller, which holds the metadata of nodes and topics",
  ),
  force: flag("force", "Remove it now, and lose the records that only this node has"),
  tier: {
    flag: "tier",
    env: "RIVULET_TIER",
    kind: "list",
    unit: "[REGION=]URL",
    why: "s3://BUCKET/PREFIX for the older records of topics with remote.storage.enable",
  },
  acceptLoss: flag(
    "accept-loss",
    "Give up the records that only lost nodes or files have, including acknowledged ones",
  ),
  clusterId: text("cluster-id", "ID", "Confirms which cluster is meant, instead of typing it"),
  plan: flag("plan", "Print the steps, and start none of them"),
  ...upgradeOptions,
  watch: flag(
    "watch",
    "Go on until Ctrl-C: a live table of nodes, leaders, lags and gaps; one line per event when piped",
  ),
  durationMs: {
    flag: "duration",
    kind: "duration",
    default: "10s",
    min: 100,
    max: 3_600_000,
    unit: "TIME",
    why: "How long each part is measured: 500ms, 10s, 2m",
  },
  recordBytes: {
    flag: "record-bytes",
    kind: "integer",
    default: 200,
    min: 1,
    max: 1_000_000,
    unit: "BYTES",
    why: "Size of each record's value",
  },
  batch: {
    flag: "batch",
    kind: "integer",
    default: 1,
    min: 1,
    max: 10_000,
    unit: "N",
    why: "Records per write request",
  },
  inFlight: {
    flag: "in-flight",
    kind: "integer",
    default: 64,
    min: 1,
    max: 256,
    unit: "N",
    why: "Write requests under way at once",
  },
  only: {
    flag: "only",
    kind: "list",
    choices: ["write", "read", "tail"],
    unit: "PART,...",
    why: "Measure only these: write, read, tail; the default is all three",
  },
  yes: flag("yes", "Confirm acting on another machine, an existing topic or a running node"),
  json: flag("json", "Answer in JSON on standard output"),
});

export type OptionName = keyof typeof optionTable;

/** What makes a node one of several; without the first, the others make no sense. */
export const peerOptionNames = [
  "peer",
  "join",
  "replaceNode",
  "advertiseHttp",
  "advertisePeer",
  "region",
  "machine",
  "clusterSecret",
  "clusterSecretFile",
  "peerTlsCert",
  "peerTlsKey",
  "peerTlsCa",
] as const satisfies readonly OptionName[];

type ValueOf<O extends Option> = O["kind"] extends "flag"
  ? boolean
  : O["kind"] extends "list"
    ? readonly string[]
    : Optional<O, O["kind"] extends "integer" | "duration" ? number : ChoiceOf<O>>;
type Optional<O extends Option, Value> = O["default"] extends null ? Value | null : Value;
type ChoiceOf<O extends Option> = O extends { choices: readonly (infer Choice)[] }
  ? Choice
  : string;

/** The values of all options; those that a command does not take have their defaults. */
export type Options = { readonly [Name in OptionName]: ValueOf<(typeof optionTable)[Name]> } & {
  /** What commands send as Bearer. It has no flag (cli/credential.ts). A function gives a local.key. */
  readonly token?: string | ((refused?: string) => string);
  /** What commands send by, where an authority is trusted (cli/target.ts). */
  readonly fetch?: (url: string, init: RequestInit) => Promise<Response>;
};

/** A flag as it stood on the command line; true for a flag without a value. */
export interface GivenFlag {
  readonly flag: string;
  readonly value: string | true;
}

/** A value that cannot be used: what a person reads, and exit code 2. */
export interface OptionFault {
  readonly ok: false;
  readonly message: string;
}

/** One value of a config file; `origin` is "rivulet.toml line 3". */
export interface FileValue {
  readonly flag: string;
  readonly values: readonly string[];
  readonly origin: string;
}

/** What a config file gives, checked by its reader; a list may stand there in several places. */
export type FileLayer = readonly FileValue[];

/** Where values come from, the strongest first. */
export interface OptionSources {
  readonly flags: readonly GivenFlag[];
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly file: FileLayer;
}

/** What one source gave: "--http", "RIVULET_HTTP" or "rivulet.toml line 3", and the texts there. */
export interface Given {
  readonly origin: string;
  readonly values: readonly (string | true)[];
}

/** What was used of each option that was given, the weakest first; an option at its default is not there. */
export type Origins = ReadonlyMap<OptionName, readonly Given[]>;
