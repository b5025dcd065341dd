// What this program writes in a level, byte for byte: one sample of each command, packet and record, with every field.
//
//   bun test/levels/formats.ts       writes down the newest level anew; only while no release can do it
//
// Promise: a new command or packet without a sample does not pass the type check, nor does a new field of a command.

import { newMessage } from "../../raft/index.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { encodeState } from "../../src/cluster/cluster-snapshot.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { commandRows, encodeCommand, type Command } from "../../src/cluster/commands.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import { encodeProbe } from "../../src/consensus/liveness/blocked-links.ts";
import { encodeHeartbeat } from "../../src/consensus/liveness/heartbeat.ts";
import { encodeLists, encodeDigest } from "../../src/consensus/liveness/leader-lists.ts";
import { encodeReach } from "../../src/consensus/liveness/reach.ts";
import { ledParts } from "../../src/consensus/liveness/leader-table.ts";
import { encodeSnapshotData } from "../../src/consensus/partition-snapshot.ts";
import { noopPayload, type Payload } from "../../src/consensus/payload.ts";
import { partsToStore } from "../../src/consensus/state-parts.ts";
import { encodeMessage } from "../../src/consensus/wire/message-codec.ts";
import { packetRows } from "../../src/consensus/wire/packet-kinds.ts";
import { encodeOrder, encodeRelayed } from "../../src/consensus/wire/relay-packets.ts";
import { encodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { encodeInitialConfiguration } from "../../src/consensus/wire/initial-configuration.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { firstRange, Levels, thisProgram } from "../../src/levels.ts";
import {
  encodeCommand as encodePartitionCommand,
  encodeDataMeta,
} from "../../src/partition/entry-meta.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { buildControlBatch, controlBatchBytes } from "../../src/records/control-batch.ts";
import { encodeRecord } from "../../src/transactions/transaction-record.ts";
import { encodeHello, encodeHelloAnswer } from "../../src/transport/handshake.ts";
import { id } from "../cluster/states.ts";
import { batchOf } from "../partition/batches.ts";
import { encodeBlocks } from "../../src/consensus/wire/block-pages.ts";
import { cleanedBlock } from "../../src/journal/block.ts";
import { packCopy } from "../../src/journal/control-rows.ts";
import { transactionalBatch } from "../transactions/writer.ts";

/** With every field that may be left out, and nothing null. */
type Whole<T> = T extends object
  ? { readonly [K in keyof T]-?: Whole<Exclude<T[K], null | undefined>> }
  : T;
type Samples = {
  readonly [Kind in Command["kind"]]: Whole<Omit<Extract<Command, { kind: Kind }>, "kind">>;
};

const level = { level: 2, version: "0.1.0" };
const peer = { host: "h", port: 7490 };
const told = {
  version: "0.1.0",
  levels: [2, 2],
  http: "http://h:7480",
  peer,
  region: "eu",
  machine: "m",
  kernel: "b",
  kafka: "h:9092",
  key: "k",
} as const;
const replicas = [
  { nodeId: 1, incarnation: 1 },
  { nodeId: 2, incarnation: 2 },
];
const [topicId, other] = [id(1), id(2)];
const mirrored = {
  originId: id(4),
  epoch: 1,
  other: { clusterId: "d", url: "http://d" },
  mirror: "m",
  history: [{ epoch: 1, clusterId: "d", offsets: [5, 0] }],
  wanted: "switch" as const,
  revision: 1,
};
/** A restore's two fields need no level: older programs keep an owner whole, and may ignore them (backup/restored-topics.ts). */
const owner = mirrored as typeof mirrored & { termBase: number; restoredEnds: number[] };

/** In an order in which a cluster takes them. */
const commands: Samples = {
  formatCluster: { clusterId: "c", level },
  registerNode: { nodeId: 1, expected: 1, incarnation: 1, ...told },
  joinNode: { requestId: "request-1", ...told },
  allocateProducerIds: { count: 1_000 },
  createTopic: {
    name: "a",
    topicId,
    assignments: [replicas, replicas],
    configs: { "retention.ms": "5" },
    explicitFactor: true,
    owner,
    replaces: id(3),
  },
  setTopicOwner: {
    topicId,
    partitions: 2,
    owner: { ...owner, revision: 2 },
    expected: { "retention.ms": "5" },
  },
  addPartitions: { topicId, first: 2, assignments: [replicas], ownerRevision: 2 },
  alterConfigs: {
    topicId,
    changes: { "retention.ms": "6" },
    ownerRevision: 2,
    expected: { "retention.ms": "5" },
  },
  assignReplicas: {
    topicId,
    changes: [{ partition: 0, nodes: [2], expected: [1, 2], readers: [] }],
  },
  replaceReplica: { topicId, partition: 1, replica: replicas[1], lost: true },
  releaseReplicas: { topicId, partition: 1, revision: 1, replicas },
  confirmReplicas: { topicId, partition: 1, revision: 1, voters: replicas, learners: replicas },
  setControllerVoters: { voters: [1], expected: [1] },
  replaceControllerReplica: { nodeId: 2, incarnation: 2, quarantined: true },
  endQuarantine: { nodeId: 2, incarnation: 2 },
  markNode: { nodeId: 2, maintenance: "restart", absent: true, holdsCleanup: true },
  pauseRebalance: { paused: true },
  drainNode: { nodeId: 2 },
  holdLevel: {},
  alterPlacement: { changes: { "placement.only": "eu" } },
  changeSecurity: { changes: [{ table: "facts", key: "auth", row: "on", expected: null }] },
  deleteTopic: { topicId: other },
  confirmDeletions: { topicIds: [other], nodeId: 1 },
  forgetTopics: { topicIds: [other], nodeId: 1 },
  removeNode: { nodeId: 2 },
  raiseLevel: { level: 3, version: "0.2.0", without: [2] },
};

const [from, to] = [raftIdOf(replicas[0]), raftIdOf(replicas[1])];

/** Every number of it is set, also one that comes to be later. */
function wholeMessage(type: "MsgApp" | "MsgAppResp" | "MsgSnap") {
  const message = newMessage<Payload>(type, to, from);
  for (const [field, value] of Object.entries(message))
    if (value === 0) Object.assign(message, { [field]: 7 });
  const data = noopPayload(offset(100), 1_700_000_000_000);
  if (type === "MsgApp")
    message.entries = [{ index: 8, term: 7, type: "normal", data, change: null, bytes: 0 }];
  const confState = {
    voters: [from],
    votersOutgoing: [],
    learners: [to],
    learnersNext: [],
    autoLeave: false,
  };
  if (type === "MsgSnap")
    message.snapshot = { index: 7, term: 7, confState, data: Uint8Array.of(1, 2, 3) };
  return message;
}

const bytesOf = ({ head, body }: { head: Uint8Array; body: Uint8Array | readonly Uint8Array[] }) =>
  Buffer.concat([head, ...(body instanceof Uint8Array ? [body] : body)]);

const statePart = { of: "state", logId: "g", from, to, transfer: 6, index: 5, number: 4 } as const;
const copyPart = { ...statePart, of: "copy" } as const;
const copyHead = packCopy(7, {
  start: { index: logIndex(2), prevTerm: term(1), offset: offset(3) },
  epochs: [{ term: term(1), index: logIndex(1), offset: offset(0) }],
  lastTime: 9,
  cleaned: {
    index: 5,
    offset: 8,
    dirtyOffset: 7,
    rewritten: { index: 4, job: 0 },
    tombstones: [{ offset: 6, time: 9 }],
  },
});
const cleanedRun = { firstIndex: 2, lastIndex: 5, firstOffset: 3, nextOffset: 8, maxTimestamp: 7 };
const copyPage = encodeBlocks("g", [
  cleanedBlock({ ...cleanedRun, term: term(1), time: 9 }, [Uint8Array.of(1, 2, 3)]),
]);

const packets: Readonly<Record<keyof typeof packetRows, () => readonly Uint8Array[]>> = {
  message: () =>
    (["MsgApp", "MsgAppResp", "MsgSnap"] as const).map((type) =>
      bytesOf(encodeMessage("g", wholeMessage(type))),
    ),
  heartbeat: () => {
    const led = { count: 5, a: 6, b: 7 };
    const echo = { echoBootId: 3, echoSequence: 4, led, healthy: true };
    const waits = { oldestFlushMs: 8, appendStalledMs: 9, time: 10 };
    return [bytesOf(encodeHeartbeat({ bootId: 1, sequence: 2, ...echo, ...waits }))];
  },
  question: () => [encodeDigest({ asOf: 1, sums: new Uint32Array(2 * ledParts) }).head],
  page: () => {
    const row = { logId: "g", leader: from, member: to, term: 3 };
    return encodeLists(1, new Map([[0, [row]]])).map(bytesOf);
  },
  welcome: () => {
    const { confState: state } = wholeMessage("MsgSnap").snapshot!;
    return [encodeInitialConfiguration("g", { from, to, index: 5, state })];
  },
  statePart: () => [bytesOf(encodeStatePacket(statePart, Uint8Array.of(1, 2, 3)))],
  copyPart: () => [copyHead, copyPage].map((part) => bytesOf(encodeStatePacket(copyPart, part))),
  copyWanted: () => [bytesOf(encodeStatePacket(copyPart, null))],
  rangePart: () => [bytesOf(encodeStatePacket({ ...statePart, of: "range" }, copyPage))],
  rangeWanted: () => [bytesOf(encodeStatePacket({ ...statePart, of: "range" }, null))],
  relayOrder: () => [bytesOf(encodeOrder("g", 3, wholeMessage("MsgApp")))],
  relayed: () => [bytesOf(encodeRelayed(from, encodeMessage("g", wholeMessage("MsgApp"))))],
  stateWanted: () => [bytesOf(encodeStatePacket(statePart, null))],
  reach: () => [reachIn(2)],
  reachWithGenerations: () => [reachIn(4)],
  briefQuestion: () => [encodeDigest({ asOf: 1, sums: null }).head],
  probe: () => [encodeProbe("probe").head],
  probeEcho: () => [encodeProbe("probeEcho").head],
};

function reachIn(at: number): Uint8Array {
  const told = { bootId: 1, durable: 2, recalledBootId: 3, recalled: 4, asks: true, whole: false };
  const levels = new Levels({ levels: [at, at] });
  return encodeReach({ ...told, generation: 5, recalledGeneration: 6 }, levels);
}

function records(): Readonly<Record<string, Uint8Array>> {
  const hash = new Uint8Array(16).fill(1);
  const counts = { baseOffset: 5, recordCount: 2, maxTimestamp: 7, partitionCount: 3 };
  const logStart = { offset: offset(1), index: logIndex(2), prevTerm: term(3) };
  const [{ bytes }] = partsToStore(logStart, [hash]);
  const offsets = { baseOffset: offset(1), logStartOffset: offset(2) };
  const facts = { stateIndex: logIndex(9), configurationIndex: 4, ...offsets };
  const levels = { range: firstRange, committed: level };
  const who = { levels, clusterId: "c", bootId: "b", nonce: hash, certificate: "" };
  const keyed = [{ keyHash: hash, bodyHash: hash, ...counts }];
  const receipts = encodeDataMeta({ receipts: keyed, serials: [] }, 5)!;
  return {
    "receipts of keyed records": receipts,
    "state of a partition": partitionState(receipts),
    ...transactionFormats(),
    "fence token": encodePartitionCommand({ kind: "fence", token: "t" }),
    "known count of partitions": encodePartitionCommand({ kind: "knownCount", count: 3 }),
    "state of a replica": bytes,
    "snapshot for a follower": encodeSnapshotData({ ...facts, transfer: 6, number: 4, bytes }),
    hello: encodeHello({ purpose: "lanes", from: 1, to: 2, ...who }),
    "answer to a hello": encodeHelloAnswer({ nodeId: 2, session: hash, ...who }),
  };
}

/** A partition's state after one keyed write of an idempotent producer, behind a fence. */
function partitionState(receipts: Uint8Array): Uint8Array {
  const fold = new PartitionState();
  const batch = batchOf({ values: ["x"], producer: { id: 7, epoch: 1, baseSequence: 3 } });
  const entry = { ...noopPayload(offset(0), 1_000), term: term(1), type: "normal" };
  const fence = {
    kind: entryKinds.command,
    meta: encodePartitionCommand({ kind: "fence", token: "t" }),
  };
  fold.apply({ ...entry, ...fence, index: logIndex(1) });
  const data = { kind: entryKinds.data, meta: receipts, batch, offsetCount: 1 };
  fold.apply({ ...entry, ...data, index: logIndex(2) });
  return fold.snapshot();
}

/** Of one transaction that was aborted. */
function transactionFormats(): Readonly<Record<string, Uint8Array>> {
  const producer = { producerId: 7, producerEpoch: 1 };
  const marker = new Uint8Array(controlBatchBytes);
  buildControlBatch(marker, { ...producer, type: "abort", coordinatorEpoch: 2, timestamp: 3 });
  const batch = privateSlice(Buffer.concat([transactionalBatch("x", producer, 0), marker]));
  const meta = encodeDataMeta({ receipts: [], serials: [9] }, 0)!;
  const entry = { ...noopPayload(offset(0), 1_000), term: term(1), index: logIndex(1) };
  const fold = new PartitionState();
  fold.apply({ ...entry, kind: entryKinds.data, meta, batch, offsetCount: 2 });
  const others = { previousProducerId: 6, previousEpoch: 0, nextProducerId: 8 };
  const numbers = { timeoutMs: 3, startTime: 4, updateTime: 5, version: 2, serial: 9 };
  const topics = [{ topic: "a", topicId, partitions: [1] }];
  const atomic = { fenceEpoch: 0, bodyHash: "", receipts: "" };
  const state = {
    ...producer,
    ...others,
    ...numbers,
    ...atomic,
    topics,
    status: "PrepareAbort",
  } as const;
  const { key, value } = encodeRecord({ transactionalId: "t", state });
  return {
    "serials of markers": meta,
    "state of a partition with transactions": fold.snapshot(),
    "state of a transactional id": Buffer.concat([key, value!]),
  };
}

/** Of a transaction that its batch names, and that was open where entries are lost. */
function namedTransactionFormats(): Readonly<Record<string, Uint8Array>> {
  const batch = privateSlice(transactionalBatch("x", { producerId: 7, producerEpoch: 1 }, 0));
  const meta = encodeDataMeta({ receipts: [], serials: [], batchSerials: new Map([[0, 9]]) }, 0)!;
  const entry = { ...noopPayload(offset(0), 1_000), term: term(1), index: logIndex(1) };
  const fold = new PartitionState();
  fold.apply({ ...entry, kind: entryKinds.data, meta, batch, offsetCount: 1 });
  fold.passOver(2);
  const inDoubt = fold.snapshot();
  const settle = encodePartitionCommand({
    kind: "settle",
    type: "commit",
    doubts: fold.doubts.all,
  });
  fold.apply({ ...entry, baseOffset: offset(2), kind: entryKinds.command, meta: settle });
  return {
    "serials of batches": meta,
    "state of a partition with a doubt": inDoubt,
    "settling of a doubt": settle,
    "state of a partition with a settled doubt": fold.snapshot(),
  };
}

/** The controller's snapshot after all of the commands. */
function snapshot(at: number): Uint8Array {
  const state = ClusterState.of({
    ...new ClusterState().data(),
    clusterId: "c",
    level: { level: at, version: "0.1.0", held: false },
  });
  for (const [kind, fields] of Object.entries(commands))
    if (kind !== "raiseLevel" && kind !== "formatCluster")
      state.apply({ kind, ...fields, levels: [2, at] } as unknown as Command, 1_000);
  return encodeState(state);
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString("hex");

/** Hexadecimal, by name; of what the level has. */
export function formatsOf(at: number): Readonly<Record<string, string>> {
  const levels = new Levels();
  levels.follow({ level: at, version: "" });
  const written = Object.entries(commands)
    .map(([kind, fields]) => ({ kind, ...fields }) as unknown as Command)
    .filter(({ kind }) => levels.writes(kind, commandRows[kind].since))
    .map((command) => [`command ${command.kind}`, hex(encodeCommand(command, levels))] as const);
  const sent = Object.entries(packets)
    .filter(([name]) => packetRows[name as keyof typeof packetRows].since <= at)
    .map(([name, sample]) => [`packet ${name}`, sample().map(hex).join(" ")] as const);
  const stored = { ...records(), ...(at >= 4 && namedTransactionFormats()) };
  const kept = Object.entries({ "snapshot of the controller": snapshot(at), ...stored }).map(
    ([name, bytes]) => [name, hex(bytes)] as const,
  );
  return Object.fromEntries([...written, ...sent, ...kept]);
}

export const fileOf = (at: number): string =>
  new URL(`./level-${at}.json`, import.meta.url).pathname;

if (import.meta.main) {
  const [, newest] = thisProgram.levels;
  await Bun.write(fileOf(newest), `${JSON.stringify(formatsOf(newest), null, 2)}\n`);
}
