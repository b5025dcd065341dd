// One table of limits: every size, count and wait that a peer controls. GET /v1/limits prints it.
//
// The relations between them are asserted at import, so that a changed number cannot make a legal request impossible.

import { assert } from "./assert.ts";

const KiB = 1024;
const MiB = 1024 * KiB;

export const limits = {
  /** HTTP body, as sent and after Content-Encoding; streams of lines may go on. */
  requestBodyBytesMax: 16 * MiB,
  /** Body of a request about topics, offsets or nodes: it is checked in one go. */
  adminBodyBytesMax: 1 * MiB,
  /** One request of Kafka's protocol: socket.request.max.bytes. */
  kafkaRequestBytesMax: 100 * MiB,
  /** Large ones are not read while those that are not answered take so much: queued.max.request.bytes. */
  kafkaQueuedBytesMax: 32 * MiB,
  /** Those above it wait for room of their own, so that one of them does not keep all others out. */
  kafkaHugeRequestBytes: 8 * MiB,
  /** All that was read and is not answered, small requests too, and the texts and lists made of it; beyond it connections are closed ... */
  kafkaIncomingBytesMax: 256 * MiB,
  /** ... or while memory is short. */
  kafkaShortIncomingBytesMax: 112 * MiB,
  /** What fetches take while they wait for records: 131,072 partitions. Beyond it they are answered early. */
  kafkaWaitingBytesMax: 96 * MiB,
  /** Elements of all arrays of one such request: three for each partition of a node. */
  kafkaRequestElementsMax: 60_000,
  /** Its texts together, which take six times their size where an answer repeats them: room for the names of all topics. */
  kafkaRequestTextBytesMax: 8 * MiB,
  /** Answers of the Kafka port that lie unsent. */
  kafkaUnsentBytesMax: 64 * MiB,
  /** Before its login a connection may have so many bytes unanswered, which is room for a large JWT ... */
  kafkaStrangerBytesMax: 32 * 1024,
  /** ... and has so long for it, ms. */
  kafkaLoginMsMax: 15_000,
  /** One batch after decompression, and what a stream of lines may hold beyond a hundred times what was sent. */
  decodedBytesMax: 64 * MiB,
  /** Default of max.message.bytes: one batch as stored, Kafka's own number. */
  messageBytesMax: 1_048_588,
  /** Records in one JSON request. */
  recordsPerRequestMax: 10_000,
  /** One atomic commit sent as lines, which lie in memory until the last has come. */
  commitRecordsMax: 100_000,
  commitBytesMax: 32 * MiB,
  /** What one atomic commit writes to; it may have as many conditions as partitions. */
  commitTopicsMax: 100,
  commitPartitionsMax: 1_000,
  commitBatchesMax: 4_000,
  /** So long an atomic commit's Idempotency-Key is remembered under any load: longer than the client retries. */
  commitKeyAgeMsMin: 180_000,
  /** The offsets of a sink and the fences of connectors stay so long unused, also where the node's settings say less. */
  connectorKeptMsMin: 7 * 24 * 3_600_000,
  /** Atomic commits that one node works on at once. */
  commitsUnderWayMax: 2_000,
  /** Record batches in one request over HTTP. */
  batchesPerRequestMax: 1_000,
  /** Headers of one record. */
  headersPerRecordMax: 1_000,
  /** Headers of all records of one JSON request: each takes a hundred bytes while it is read. */
  headersPerRequestMax: 200_000,
  /** JSON that is stored as its text (valueJson, keyJson): all of it is looked through in one go, 10 ms a MiB. */
  jsonValueCharsMax: 4 * MiB,
  responseBytesMax: 16 * MiB,
  /** A fetch of no more partitions is not wide, and a Kafka request of no more elements not long: they wait for no crowd. */
  shortElementsMax: 32,
  /** A fetch reads no further when it has so many batches, for a small one is several times its size as objects ... */
  fetchBatchesMax: 8_192,
  /** ... or has read for so long since it found the first, ms: single records of a thousand partitions took minutes from the disk. */
  fetchReadMsMax: 1_000,
  /** What waits for HTTP's callers, of all together: answers that lie unread, heads and bodies that are not whole.
   *  Beyond it the quietest of the address that has most is cut off. */
  heldBytesMax: 48 * MiB,
  /** HTTP requests until their handlers have ended, of connections that have logged in and as much of the others; and the objects
   *  of Kafka's writes, with its requests whose connections have ended. One address has a third of it. */
  underWayBytesMax: 128 * MiB,
  /** Large bodies that are read, checked and written at once: each takes about five times its size. */
  workedBytesMax: 32 * MiB,
  /** While memory is very short: what waits for HTTP's callers, and as much of bodies that wait to be read. */
  shortBytesMax: 18 * MiB,
  /** Records that are made into pages at once, as they are stored: each takes about as much. */
  pagedBytesMax: 8 * MiB,
  /** Stored bytes that one filtered read looks through before it answers with a cursor. */
  scannedBytesMax: 16 * MiB,
  /** Consumers leave a replica that is older for its leader. */
  followerAgeMsMax: 5_000,
  /** Receipts of a stream of lines that may lie unread before no more of it is read ... */
  unreadReceiptBytesMax: 1 * MiB,
  /** ... and how long they may lie. */
  receiptsWaitMsMax: 30_000,
  /** Deflated receipts that wait for the end of a body of known length; with more the answer begins. */
  receiptBacklogBytesMax: 4 * MiB,
  /** Long polls and tails waiting at once on a node. */
  waitersMax: 10_000,
  waitMsMax: 30_000,
  /** Bytes in the journal's queue before appends are refused with `overloaded`. */
  journalQueueBytesMax: 64 * MiB,
  /** Batches that leaders on other nodes sent and that are not durable here; one message more is taken when there are
   *  none. Beyond it they are dropped, and sent again. */
  receivedBytesMax: 32 * MiB,
  /** One Raft entry: this much or one batch, whichever is larger. */
  entryBytesMax: 1 * MiB,
  /** One part of the state of a state machine, on its way to the disk or to another node. */
  statePartBytesMax: 1 * MiB,
  /** One flush of all replicas. */
  flushBytesMax: 8 * MiB,
  /** A journal file is full at this size ... */
  fileBytesMax: 64 * MiB,
  /** ... or at this many rows. */
  fileRowsMax: 100_000,
  topicNameCharsMax: 249,
  partitionsPerTopicMax: 10_000,
  partitionsPerNodeMax: 20_000,
  /** Partitions that one tail may follow. */
  tailPartitionsMax: 200,
  /** Of one tail of many topics: its cursor must fit into a URL. */
  tailTopicsMax: 200,
  tailPartitionsOfAllMax: 800,
  /** Bytes buffered for one slow tail. */
  tailBufferBytesMax: 256 * KiB,
  /** Beside its cursor, which may also take what the headers leave of their room. */
  urlBytesMax: 16 * KiB,
  headerBytesMax: 64 * KiB,
  idempotencyKeysPerPartitionMax: 100_000,
  idempotencyKeyAgeMsMax: 24 * 3_600_000,
  fenceBytesMax: 64,
  /** Producers remembered per partition. */
  producersPerPartitionMax: 100_000,
  /** A body must arrive within this time. */
  bodyMsMax: 30_000,
  listPageMax: 1_000,
  /** Clocks of nodes that differ by less count as equal: heartbeats travel, and NTP steps by less every day. */
  clockMsMax: 60_000,
  /** How long a new leader tells a member as in sync that has not yet shown that it has the log. */
  newLeaderDoubtMs: 2_000,
  /** Members of one cluster. */
  nodesMax: 1_000,
  /** A node's version, host name, region, and the id of its request to join ... */
  nodeTextCharsMax: 255,
  /** ... and its advertised URL. */
  nodeUrlCharsMax: 2_048,
  /** Head of a packet between nodes: a Raft message without its entries' bytes. */
  packetHeadBytesMax: 1 * MiB,
  /** Body of a packet between nodes: a forwarded request, or one entry of the largest batch, with room to spare. */
  packetBodyBytesMax: 32 * MiB,
  /** Packets of one lane that wait here for one peer. */
  laneQueueBytesMax: 64 * MiB,
  /** A packet goes in fragments of at most this much: four requests of 8 MB at once ended a connection. */
  fragmentBytesMax: 256 * KiB,
  /** Bytes of a lane that the peer has not acknowledged: as much as Deno's HTTP/2 window. What waits inside Bun's
   *  client costs it CPU: 16 KB packets took 2.2 CPU seconds a GB to send with 4 MiB, 1.25 with 1 MiB (November 2026).
   *  */
  laneWindowBytes: 1 * MiB,
  /** What that window may grow to toward a far peer. */
  laneWindowBytesMax: 16 * MiB,
  /** Packets of one lane whose fragments are under way together. */
  openPacketsMax: 8,
  /** A hello, a question to join and their answers. */
  helloBytesMax: 64 * KiB,
  /** Hellos whose lanes have yet to come. */
  hellosWaitingMax: 1_000,
  /** Room for a chain of four certificates. Few longer ones wait: each may hold three times its bytes. */
  shortHelloBytesMax: 8 * KiB,
  longHellosWaitingMax: 64,
  /** Questions under way to other nodes, and as many again from them ... */
  callsUnderWayMax: 10_000,
  /** ... and their bytes, each way. */
  callBytesMax: 128 * MiB,
} as const;

assert(
  limits.messageBytesMax <= limits.requestBodyBytesMax,
  "One message must fit into one request",
);
assert(
  Math.max(limits.requestBodyBytesMax, limits.responseBytesMax) < limits.shortBytesMax,
  "One body or answer must leave room for others",
);
assert(
  limits.kafkaRequestBytesMax < limits.kafkaShortIncomingBytesMax,
  "One Kafka request must leave room for others",
);
assert(limits.entryBytesMax <= limits.flushBytesMax, "One entry must fit into one flush");
assert(
  limits.requestBodyBytesMax <= limits.journalQueueBytesMax,
  "One request must fit into the journal's queue",
);
assert(limits.flushBytesMax < limits.fileBytesMax, "A flush must be smaller than a file");
assert(
  limits.requestBodyBytesMax + limits.packetHeadBytesMax <= limits.packetBodyBytesMax &&
    limits.responseBytesMax + limits.packetHeadBytesMax <= limits.packetBodyBytesMax,
  "A forwarded request and its answer must fit into a packet",
);
assert(
  limits.packetHeadBytesMax + limits.packetBodyBytesMax <= limits.laneQueueBytesMax &&
    limits.packetBodyBytesMax <= limits.callBytesMax,
  "One packet must fit into a lane's queue and into the calls under way",
);
