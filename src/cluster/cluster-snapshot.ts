// The controller's state as bytes.
//
//   msgpackr [level, clusterId, nodes, topics, deleted, nextProducerId, rest, security]
//   rest     [controllerVoters, nextNodeId, nextIncarnation, version, held, placementDefaults, rebalancePaused]
//            version: who can do the level at all
//
// Nodes, topics, deleted topics and moves are rows of the columns below; assignments are flat, as in commands.ts.
//
// Promise: written in the cluster's level; equal states have equal bytes, so that two states are compared by their
// snapshots; a level that this program cannot do halts, and names the version that can. Left to others: what a level is
// (levels.ts).

import { Packr } from "msgpackr/pack";
import { Fault } from "../errors.ts";
import {
  firstLevel,
  firstRange,
  misfit,
  sinceOf,
  thisProgram,
  type Level,
  type LevelRange,
  type Program,
} from "../levels.ts";
import { ClusterState } from "./cluster-state.ts";
import { assignmentOf, flatAssignment } from "./commands.ts";
import type { DeletedTopic } from "./deleted-topics.ts";
import { newcomer, type NodeState } from "./node-registry.ts";
import { noSecurity, type SecurityData } from "./security-state.ts";
import type { Reassignment, TopicState } from "./topic-state.ts";

const packr = new Packr({ useRecords: false });

interface PackedNode {
  readonly nodeId: number;
  readonly version: string;
  readonly registeredAt: number;
  readonly http: string | null;
  readonly host: string | null;
  readonly port: number;
  readonly region: string | null;
  readonly controllerIncarnation: number;
  readonly requestId: string | null;
  readonly draining: boolean;
  readonly removedAt: number | null;
  readonly levels?: LevelRange;
  readonly kafka?: string | null;
  readonly quarantined?: boolean;
  readonly key?: string | null;
  readonly keySince?: number;
  readonly machine?: string | null;
  readonly kernel?: string | null;
  readonly maintenance?: NodeState["maintenance"];
  readonly absent?: boolean;
  readonly holdsCleanup?: boolean;
}
interface PackedTopic {
  readonly name: string;
  readonly topicId: string;
  readonly createdAt: number;
  readonly assignments: readonly number[][];
  readonly configs: Readonly<Record<string, string>>;
  /** [partitions, until, partitions, until, ...] */
  readonly earlierCounts: readonly number[];
  readonly factor?: number | null;
  readonly moves?: readonly Packed[];
  readonly owner?: TopicState["owner"] | null;
}
interface PackedMove {
  readonly partition: number;
  readonly initial: readonly number[];
  readonly removing: readonly number[];
  readonly revision: number;
  readonly settled: boolean;
  readonly grown: boolean;
  readonly readers?: readonly number[];
  readonly sole?: readonly number[];
  readonly unharmed?: readonly number[];
  readonly retained?: readonly number[];
}
type PackedDeleted = Omit<DeletedTopic, "quorums"> & Partial<DeletedTopic>;

interface Rows {
  readonly node: PackedNode;
  readonly topic: PackedTopic;
  readonly move: PackedMove;
  readonly deleted: PackedDeleted;
}

/** Every column by the first level that has it, in the order of a row: a new one goes to the end. */
const columns: {
  readonly [Kind in keyof Rows]: { readonly [Name in keyof Rows[Kind]]-?: number };
} = {
  node: {
    nodeId: 2,
    version: 2,
    registeredAt: 2,
    http: 2,
    host: 2,
    port: 2,
    region: 2,
    controllerIncarnation: 2,
    requestId: 2,
    draining: 2,
    removedAt: 2,
    levels: 2,
    kafka: 2,
    quarantined: 2,
    key: 2,
    keySince: 2,
    machine: 2,
    kernel: 2,
    maintenance: 2,
    absent: 2,
    holdsCleanup: 4,
  },
  topic: {
    name: 2,
    topicId: 2,
    createdAt: 2,
    assignments: 2,
    configs: 2,
    earlierCounts: 2,
    factor: 2,
    moves: 2,
    owner: 2,
  },
  move: {
    partition: 2,
    initial: 2,
    removing: 2,
    revision: 2,
    settled: 2,
    grown: 2,
    readers: 2,
    sole: 2,
    unharmed: 2,
    retained: 4,
  },
  deleted: { topicId: 2, name: 2, partitions: 2, deletedAt: 2, holders: 2, quorums: 4 },
};

type Packed = readonly unknown[];
type PackedRest = readonly [
  voters: readonly number[],
  nextNodeId: number,
  nextIncarnation: number,
  version?: string,
  held?: boolean,
  placementDefaults?: PackedTopic["configs"],
  rebalancePaused?: boolean,
];
type PackedState = readonly [
  level: number,
  clusterId: string | null,
  nodes: readonly Packed[],
  topics: readonly Packed[],
  deleted: readonly Packed[],
  nextProducerId: number,
  rest: PackedRest,
  security?: SecurityData,
];

/** The state's bytes in its own level, owned by the caller. */
export function encodeState(state: ClusterState, program: Program = thisProgram): Uint8Array {
  const { clusterId, nodes, topics, deleted, nextProducerId, nextIncarnation, level, security } =
    state.data();
  const at = { program, level: level.level };
  const packed: PackedState = [
    level.level,
    clusterId,
    nodes.nodes.map((node) => nodeRow(node, at)),
    topics.map((topic) => topicRow(topic, at)),
    deleted.map((topic) => pack("deleted", topic, at)),
    nextProducerId,
    [
      nodes.controllerVoters,
      nodes.nextNodeId,
      nextIncarnation,
      level.version,
      level.held,
      state.placementDefaults,
      state.rebalancePaused,
    ],
    security,
  ];
  return Uint8Array.from(packr.pack(packed));
}

/** Reads what encodeState() wrote, in any level that the program can do. Throws Fault unsupported_version for another.
 *  */
export function decodeState(bytes: Uint8Array, program: Program = thisProgram): ClusterState {
  const packed = packr.unpack(bytes) as PackedState;
  const level = levelIn(packed);
  const fault = misfit(program.levels, level);
  if (fault !== null) throw new Fault("unsupported_version", `Cannot follow the cluster: ${fault}`);
  const [, clusterId, nodes, topics, deleted, nextProducerId, rest, security = noSecurity] = packed;
  const [
    controllerVoters,
    nextNodeId,
    nextIncarnation,
    ,
    held = false,
    placementDefaults = {},
    rebalancePaused = false,
  ] = rest;
  return ClusterState.of({
    clusterId,
    nodes: { nodes: nodes.map(unpackNode), controllerVoters, nextNodeId },
    topics: topics.map(unpackTopic),
    deleted: deleted.map((row) => ({ quorums: [], ...unpack("deleted", row) })),
    nextProducerId,
    nextIncarnation,
    level: { ...level, held },
    placementDefaults,
    rebalancePaused,
    security,
  });
}

/** What every Rivulet finds in a snapshot of any level, so that it can say which version is wanted. */
function levelIn([level, , , , , , rest]: PackedState): Level {
  const [, , , version = firstLevel.version] = rest;
  return { level, version };
}

interface At {
  readonly program: Program;
  readonly level: number;
}
const everything: At = { program: thisProgram, level: Infinity };

function pack<Kind extends keyof Rows>(kind: Kind, row: Rows[Kind], at: At): Packed {
  const known: Readonly<Record<string, number>> = columns[kind];
  return Object.entries(known)
    .filter(([name, since]) => sinceOf(at.program, `${kind}.${name}`, since) <= at.level)
    .map(([name]) => (row as unknown as Readonly<Record<string, unknown>>)[name]);
}

/** Columns that the row's level did not have are left out. */
function unpack<Kind extends keyof Rows>(kind: Kind, packed: Packed): Rows[Kind] {
  const names = Object.keys(columns[kind]).slice(0, packed.length);
  return Object.fromEntries(names.map((name, i) => [name, packed[i]])) as unknown as Rows[Kind];
}

/** One node as a snapshot holds it; left out: with all that is known. */
export function nodeRow({ peer, ...node }: NodeState, at = everything): Packed {
  return pack("node", { ...node, host: peer?.host ?? null, port: peer?.port ?? 0 }, at);
}

/** For the columns that a row may lack. */
const untold = {
  levels: firstRange,
  kafka: null,
  key: null,
  keySince: 0,
  machine: null,
  kernel: null,
};

function unpackNode(packed: Packed): NodeState {
  const { host, port, ...node } = unpack("node", packed);
  return { ...newcomer, ...untold, ...node, peer: host === null ? null : { host, port } };
}

/** One topic as a snapshot holds it; left out: with all that is known. */
export function topicRow(topic: TopicState, at = everything): Packed {
  const packed = {
    ...topic,
    owner: topic.owner ?? null,
    assignments: topic.assignments.map(flatAssignment),
    earlierCounts: topic.earlierCounts.flatMap(({ partitions, until }) => [partitions, until]),
    moves: [...topic.moves].map((move) => moveRow(move, at)),
  };
  return pack("topic", packed, at);
}

function moveRow([partition, move]: readonly [number, Reassignment], at: At): Packed {
  return pack("move", { ...move, partition, ...listsOf(move, flatAssignment) }, at);
}

function unpackTopic(packed: Packed): TopicState {
  const {
    assignments,
    earlierCounts,
    factor = null,
    moves = [],
    owner,
    ...topic
  } = unpack("topic", packed);
  return {
    ...topic,
    factor,
    ...(owner && { owner }),
    assignments: assignments.map(assignmentOf),
    earlierCounts: unpackCounts(earlierCounts),
    moves: new Map(moves.map(unpackMove)),
  };
}

function unpackMove(packed: Packed): [number, Reassignment] {
  const { partition, ...move } = unpack("move", packed);
  return [partition, { ...move, ...listsOf(move, (flat) => assignmentOf(flat ?? [])) }];
}

const moveLists = ["initial", "removing", "readers", "sole", "unharmed", "retained"] as const;
type MoveList = (typeof moveLists)[number];

/** A move's lists of replicas, each converted. */
function listsOf<Move extends Partial<Record<MoveList, unknown>>, To>(
  move: Move,
  convert: (list: Move[MoveList]) => To,
): Record<MoveList, To> {
  const lists = moveLists.map((name) => [name, convert(move[name])]);
  return Object.fromEntries(lists) as Record<MoveList, To>;
}

function unpackCounts(flat: readonly number[]): TopicState["earlierCounts"] {
  const counts = [];
  for (let i = 0; i < flat.length; i += 2) counts.push({ partitions: flat[i], until: flat[i + 1] });
  return counts;
}
