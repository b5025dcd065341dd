// Commands of the controller: what may change the cluster's metadata, and how a command lies in an entry's meta.
//
//   meta = msgpackr { v, kind, ... }         one command an entry, kind `command` (journal.ts); v: the level (levels.ts)
//
// Assignments are flat: [node id, incarnation, node id, incarnation, ...] a partition, so that a topic of 10,000
// partitions on three nodes fits into one entry.
//
// Promise: decode(encode(c)) equals c but for fields that the committed level does not have; a level or kind of a newer
// program halts instead of being guessed at. Left to others: what a command does (cluster-state.ts), who may submit one
// (controller.ts).

import { Packr } from "msgpackr/pack";
import { assert } from "../assert.ts";
import type { ReplicaIdentity } from "../consensus/identity.ts";
import { Fault, refuse, type Refusal } from "../errors.ts";
import { sinceOf, type Level, type LevelRange, type Levels } from "../levels.ts";
import { securityTables, type RowChange } from "./security-state.ts";
import type { ConfigValues } from "./topic-settings.ts";
import type { TopicOwner } from "./topic-owner.ts";

/** The replicas of one partition, the preferred leader first. */
export type Assignment = readonly ReplicaIdentity[];

/** Where the other nodes reach a node's peer port. */
export interface PeerAddress {
  readonly host: string;
  readonly port: number;
}

/** What a node tells of itself; left out is null. */
export interface NodeInfo {
  /** Of its program. */
  readonly version: string;
  /** What its program can do; left out by a program that knew one level: the first. */
  readonly levels?: LevelRange;
  /** Its advertised URL of the HTTP door. */
  readonly http?: string | null;
  /** null: it runs without a peer port. */
  readonly peer?: PeerAddress | null;
  readonly region?: string | null;
  /** null: it is a machine of its own. */
  readonly machine?: string | null;
  /** Its kernel's boot id: equal for all containers of a host. */
  readonly kernel?: string | null;
  /** "host:port" at which it tells Kafka's clients to reach it; null: it does not speak Kafka. */
  readonly kafka?: string | null;
  /** Its public key (node-key.ts); null: its row keeps the one that it has. */
  readonly key?: string | null;
}

/** A partition's replicas, by node: the state gives a node that had none a fresh incarnation. */
export interface ReassignedPartition {
  readonly partition: number;
  /** Node ids, the preferred leader first. */
  readonly nodes: readonly number[];
  /** Node ids of the assignment that the proposer saw; refused when it is another by now. */
  readonly expected: readonly number[];
  /** Node ids of its learners; left out: those that it has, unless they become voters. */
  readonly readers?: readonly number[];
}

/** A topic that a mirror creates. */
export interface NewCopy {
  readonly owner: TopicOwner;
  /** Id of the topic of that name, at the revision before. It is deleted in the same step, so no write can create it between. */
  readonly replaces?: string;
}

export interface ByMirror {
  /** A mirror makes the change, and saw this revision of the topic's owner. */
  readonly ownerRevision?: number;
}

/** What an operator keeps off a member. restart: leaderships. drain: replicas too. */
export type Maintenance = "none" | "restart" | "drain";

export type Command =
  /** First command of a cluster; refused when there is an id. It works in that level from then on; left out: the first.
   *  */
  | { readonly kind: "formatCluster"; readonly clusterId: string; readonly level?: Level }
  /** The cluster works in the next level from now on: refused while a member cannot, unless it is named in `without`.
   *  */
  | ({ readonly kind: "raiseLevel"; readonly without: readonly number[] } & Level)
  /** The level stays until somebody raises it by hand. */
  | { readonly kind: "holdLevel" }
  /** A node started: its row is replaced. The first one ever becomes the controller's only voter. */
  | ({
      readonly kind: "registerNode";
      readonly nodeId: number;
      /** The row's registeredAt: refused if it is another by now. */
      readonly expected?: number;
      /** Likewise its controllerIncarnation. */
      readonly incarnation?: number;
    } & NodeInfo)
  /** Another node becomes a member: the state gives it its id. The same request gets the same id, however often. */
  | ({ readonly kind: "joinNode"; readonly requestId: string } & NodeInfo)
  /** Everything leaves the node; removeNode follows when nothing is left on it. */
  | { readonly kind: "drainNode"; readonly nodeId: number }
  /** Sets those fields of a member's row that are given. */
  | {
      readonly kind: "markNode";
      readonly nodeId: number;
      readonly maintenance?: Maintenance;
      readonly absent?: boolean;
      readonly holdsCleanup?: boolean;
    }
  /** While it is paused nothing moves for the balance alone. */
  | { readonly kind: "pauseRebalance"; readonly paused: boolean }
  /** The node is no member any more; its id is never used again. */
  | { readonly kind: "removeNode"; readonly nodeId: number }
  /** Wanted voters of the controller's log, node ids: 1, 3 or 5. The other members are its learners. */
  | {
      readonly kind: "setControllerVoters";
      readonly voters: readonly number[];
      /** The voters that the proposer saw. */
      readonly expected: readonly number[];
    }
  /** The node's replica of the controller's log is damaged: it comes back as another. */
  | {
      readonly kind: "replaceControllerReplica";
      readonly nodeId: number;
      readonly incarnation: number;
      /** The node goes on with its disk, which may have lost more (quarantine.ts). Left out: false. */
      readonly quarantined?: boolean;
    }
  /** The node has checked its partitions' replicas. Changes nothing when its replica of the controller's log is no
   *  longer that incarnation. */
  | { readonly kind: "endQuarantine"; readonly nodeId: number; readonly incarnation: number }
  /** The proposer made the topic id and placed the partitions. The same topic id again changes nothing. */
  | ({
      readonly kind: "createTopic";
      readonly name: string;
      readonly topicId: string;
      readonly assignments: readonly Assignment[];
      readonly configs: ConfigValues;
      /** A person chose the replication factor: it is not raised as nodes join. Left out: false. */
      readonly explicitFactor?: boolean;
    } & Partial<NewCopy>)
  /** Refused unless the topic has the revision before, and so many partitions. */
  | {
      readonly kind: "setTopicOwner";
      readonly topicId: string;
      readonly partitions: number;
      readonly owner: TopicOwner;
      /** As that of alterConfigs. */
      readonly expected?: ConfigValues;
    }
  | { readonly kind: "deleteTopic"; readonly topicId: string }
  /** The node takes no part in these deleted topics ever again, not even after a restart. */
  | {
      readonly kind: "confirmDeletions";
      readonly topicIds: readonly string[];
      readonly nodeId: number;
    }
  /** Every replica of these deleted topics is gone from the disk of the node; without one: from every disk. */
  | {
      readonly kind: "forgetTopics";
      readonly topicIds: readonly string[];
      readonly nodeId?: number;
    }
  /** Adds the assignments behind the `first` partitions that there are; refused when there are not `first`. */
  | ({
      readonly kind: "addPartitions";
      readonly topicId: string;
      readonly first: number;
      readonly assignments: readonly Assignment[];
    } & ByMirror)
  /** Where replicas shall lie from now on; the leaders of the logs approach it. */
  | {
      readonly kind: "assignReplicas";
      readonly topicId: string;
      readonly changes: readonly ReassignedPartition[];
    }
  /** A replica is damaged: the same node gets another, or if it is leaving, it is released. Changes nothing when that one is
   *  replaced already. */
  | {
      readonly kind: "replaceReplica";
      readonly topicId: string;
      readonly partition: number;
      readonly replica: ReplicaIdentity;
      /** Its disk is gone: it must not be created again, even if it is leaving. */
      readonly lost?: boolean;
    }
  /** The log's leader is about to remove these replicas from its configuration: no cancel takes them back from now on. */
  | {
      readonly kind: "releaseReplicas";
      readonly topicId: string;
      readonly partition: number;
      /** The move's revision that the leader works toward; refused when it is another by now. */
      readonly revision: number;
      readonly replicas: Assignment;
    }
  /** The log's leader tells the configuration that is applied there, none under way: replicas outside the assignment
   *  and outside of this are gone for good, and their data may die. */
  | {
      readonly kind: "confirmReplicas";
      readonly topicId: string;
      readonly partition: number;
      /** The move's revision that the leader saw before it looked; refused when it is another by now. */
      readonly revision: number;
      readonly voters: Assignment;
      readonly learners: Assignment;
    }
  /** null resets. */
  | ({
      readonly kind: "alterConfigs";
      readonly topicId: string;
      readonly changes: Readonly<Record<string, string | null>>;
      /** The topic's configs that the proposer saw. For the leader alone (config-turns.ts): the state must not read it. */
      readonly expected?: ConfigValues;
    } & ByMirror)
  /** The placement configs of topics that do not set them; null resets. */
  | { readonly kind: "alterPlacement"; readonly changes: Readonly<Record<string, string | null>> }
  /** Rows of the security tables: all of them, or none. */
  | { readonly kind: "changeSecurity"; readonly changes: readonly RowChange[] }
  /** Gives the proposer the next `count` producer ids. Nobody submits it any more: ids are drawn at random. */
  | { readonly kind: "allocateProducerIds"; readonly count: number };

export type CommandKind = Command["kind"];

interface KindRow<Kind extends CommandKind> {
  /** The first level that has it (levels.ts). */
  readonly since: number;
  /** It may be sent again when its first try's fate is unknown. Not what overwrites a value: either try could come behind
   *  a later change, and undo it. */
  readonly repeatable: boolean;
  /** Fields that came later than the command itself, by their first level. */
  readonly later?: Readonly<
    Partial<Record<keyof Extract<Command, { readonly kind: Kind }>, number>>
  >;
}

export const commandRows: {
  readonly [Kind in CommandKind]: KindRow<Kind>;
} = {
  formatCluster: { since: 2, repeatable: false },
  raiseLevel: { since: 2, repeatable: true },
  holdLevel: { since: 2, repeatable: false },
  registerNode: { since: 2, repeatable: true, later: { expected: 4, incarnation: 4 } },
  joinNode: { since: 2, repeatable: true },
  drainNode: { since: 2, repeatable: true },
  markNode: { since: 2, repeatable: false, later: { holdsCleanup: 4 } },
  pauseRebalance: { since: 2, repeatable: false },
  removeNode: { since: 2, repeatable: true },
  setControllerVoters: { since: 2, repeatable: false },
  replaceControllerReplica: { since: 2, repeatable: true },
  endQuarantine: { since: 2, repeatable: true },
  createTopic: { since: 2, repeatable: true },
  setTopicOwner: { since: 2, repeatable: false, later: { expected: 4 } },
  deleteTopic: { since: 2, repeatable: false },
  confirmDeletions: { since: 4, repeatable: true },
  forgetTopics: { since: 2, repeatable: true },
  addPartitions: { since: 2, repeatable: false },
  assignReplicas: { since: 2, repeatable: false },
  replaceReplica: { since: 2, repeatable: true },
  releaseReplicas: { since: 4, repeatable: true },
  confirmReplicas: { since: 2, repeatable: true },
  alterConfigs: { since: 2, repeatable: false, later: { expected: 4 } },
  alterPlacement: { since: 2, repeatable: false },
  changeSecurity: { since: 2, repeatable: false },
  // A block that nobody got is never used: ids are plenty.
  allocateProducerIds: { since: 2, repeatable: true },
};

/** Whether the command may be submitted again when nobody knows whether it was committed. */
export function isRepeatable(command: Command): boolean {
  return commandRows[command.kind].repeatable;
}

/** Why the command cannot be submitted in the cluster's level; null: it can. */
export function levelRefusal(command: Command, levels: Levels): Refusal | null {
  const { kind } = command;
  const rows = kind === "changeSecurity" ? command.changes : [];
  const since = rows.reduce(
    (level, { table }) => Math.max(level, securityTables[table].since),
    commandRows[kind].since,
  );
  if (levels.writes(kind, since)) return null;
  const wanted = sinceOf(levels.program, kind, since);
  const detail = `Cannot submit ${kind}: the cluster works in level ${levels.written}, and ${wanted} is wanted. Finish its upgrade first: rivulet cluster upgrade`;
  return refuse("unsupported_version", detail, { members: { level: levels.written, wanted } });
}

// Plain maps, no record extension: the bytes of one command do not depend on those before it.
const packr = new Packr({ useRecords: false });

/** The command's bytes in the cluster's level, owned by the caller: without fields that came later. A command that
 *  levelRefusal() refuses is a bug. */
export function encodeCommand(command: Command, levels: Levels): Uint8Array {
  const { kind } = command;
  const { since, later = {} } = commandRows[kind];
  assert(levels.writes(kind, since), () => `${kind} is not of level ${levels.written}`);
  const fields = Object.entries(flatten(command)).filter(([name]) =>
    levels.writes(`${kind}.${name}`, (later as Record<string, number>)[name] ?? since),
  );
  return Uint8Array.from(packr.pack({ v: levels.written, ...Object.fromEntries(fields) }));
}

/** Reads what encodeCommand() wrote, in any level that the program can do. Throws Fault unsupported_version for another
 *  one, and for a kind that it does not know. */
export function decodeCommand(meta: Uint8Array, levels: Levels): Command {
  const { v, ...command } = packr.unpack(meta) as { v: unknown; kind: unknown };
  const [oldest, newest] = levels.range;
  if (typeof v !== "number" || v < oldest || v > newest)
    throw unreadable(`the level must be ${oldest} to ${newest}, got ${String(v)}`);
  const { kind } = command;
  if (typeof kind !== "string" || !isKind(kind) || !levels.knows(kind, commandRows[kind].since))
    throw unreadable(`kind ${JSON.stringify(kind)} is unknown`);
  return unflatten(command as Flat);
}

function isKind(kind: string): kind is CommandKind {
  return Object.hasOwn(commandRows, kind);
}

/** A command with flat assignments. */
type Flat = { readonly kind: CommandKind } & Record<string, unknown>;

function flatten(command: Command): object {
  switch (command.kind) {
    case "createTopic":
    case "addPartitions":
      return { ...command, assignments: command.assignments.map(flatAssignment) };
    case "releaseReplicas":
      return { ...command, replicas: flatAssignment(command.replicas) };
    case "confirmReplicas": {
      const { voters, learners } = command;
      return { ...command, voters: flatAssignment(voters), learners: flatAssignment(learners) };
    }
    default:
      return command;
  }
}

function unflatten(flat: Flat): Command {
  switch (flat.kind) {
    case "createTopic":
    case "addPartitions": {
      const assignments = (flat.assignments as number[][]).map(assignmentOf);
      return { ...flat, assignments } as unknown as Command;
    }
    case "releaseReplicas":
      return { ...flat, replicas: assignmentOf(flat.replicas as number[]) } as unknown as Command;
    case "confirmReplicas": {
      const voters = assignmentOf(flat.voters as number[]);
      const learners = assignmentOf(flat.learners as number[]);
      return { ...flat, voters, learners } as unknown as Command;
    }
    default:
      return flat as unknown as Command;
  }
}

/** [node id, incarnation, node id, incarnation, ...] */
export function flatAssignment(assignment: Assignment): number[] {
  return assignment.flatMap(({ nodeId, incarnation }) => [nodeId, incarnation]);
}

export function assignmentOf(flat: readonly number[]): Assignment {
  const replicas = [];
  for (let i = 0; i < flat.length; i += 2)
    replicas.push({ nodeId: flat[i], incarnation: flat[i + 1] });
  return replicas;
}

function unreadable(what: string): Fault {
  const detail = `Cannot apply a controller command: ${what}. Another version of Rivulet wrote this log`;
  return new Fault("unsupported_version", detail);
}
