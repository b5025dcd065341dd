// Loads for whoever coordinates groups, over Kafka's protocol: commits without end, and members that join all at once.

import { requestBytes, WireClient } from "../kafka/wire-client.ts";

const topicOf = (name: string, offsets: readonly number[]) => ({
  name,
  partitions: offsets.map((committedOffset, partitionIndex) => {
    return { partitionIndex, committedOffset, committedMetadata: "" };
  }),
});

const commitOf = (groupId: string, topic: string, offsets: readonly number[]) => ({
  name: "OffsetCommit",
  version: 8,
  body: {
    groupId,
    generationIdOrMemberEpoch: -1,
    memberId: "",
    topics: [topicOf(topic, offsets)],
  },
});

/** The error in the answer to a commit of one partition. */
const errorOf = (answer: Buffer | null): number => answer?.readInt16BE(answer.length - 5) ?? -1;

/** Until all partitions of the topic in which groups lie have a coordinator: it is made at its first use. */
export async function coordinated(address: string, topic: string): Promise<void> {
  await using client = await WireClient.connect(address);
  const body = { key: "group-0", keyType: 0 };
  for (let group = 0; group < 300;) {
    if (group === 0) await client.ask({ name: "FindCoordinator", version: 2, body });
    await client.send(requestBytes(commitOf(`group-${group}`, topic, [0])));
    if (errorOf(await client.frame()) === 0) group += 1;
    else await Bun.sleep(100);
  }
}

/** Commits of one partition each, by turns for so many groups, on 64 connections; how many were answered. */
export async function commit(
  address: string,
  of: { readonly topic: string; readonly groups: number; readonly seconds: number },
): Promise<number> {
  // What is stored already is not written again: each group commits two offsets in turn.
  const requests = [1, 2].flatMap((offset) =>
    Array.from({ length: of.groups }, (_, group) =>
      requestBytes(commitOf(`group-${group}`, of.topic, [offset])),
    ),
  );
  let next = 0;
  let answered = 0;
  const end = performance.now() + of.seconds * 1_000;
  const work = async (): Promise<void> => {
    await using client = await WireClient.connect(address);
    while (performance.now() < end) {
      await client.send(requests[next++ % requests.length]);
      const error = errorOf(await client.frame());
      if (error !== 0) throw new Error(`A commit was refused: error ${error}`);
      answered += 1;
    }
  };
  await Promise.all(Array.from({ length: 64 }, work));
  return answered;
}

/** Offsets of so many groups, each for every partition of the topic. */
export async function fill(
  address: string,
  of: { readonly topic: string; readonly partitions: number; readonly groups: number },
): Promise<void> {
  const offsets = Array.from({ length: of.partitions }, (_, partition) => partition);
  let next = 0;
  const work = async (): Promise<void> => {
    await using client = await WireClient.connect(address);
    for (let group = next++; group < of.groups; group = next++)
      await client.ask(commitOf(`full-${group}`, of.topic, offsets));
  };
  await Promise.all(Array.from({ length: 16 }, work));
}

/** So many groups of so many members each, who join and say no more: they last for a session, 45 s. */
export async function joinMany(
  address: string,
  of: { readonly topic: string; readonly members: number; readonly groups: number },
): Promise<void> {
  const joins = {
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: [of.topic],
    topicPartitions: [],
  };
  let next = 0;
  const work = async (): Promise<void> => {
    await using client = await WireClient.connect(address);
    for (let n = next++; n < of.groups * of.members; n = next++) {
      const body = { ...joins, groupId: `many-${n % of.groups}`, memberId: `member-${n}` };
      const { errorCode } = await client.ask({ name: "ConsumerGroupHeartbeat", version: 1, body });
      if (errorCode !== 0) throw new Error(`Member ${n} was refused: error ${String(errorCode)}`);
    }
  };
  await Promise.all(Array.from({ length: 256 }, work));
}

interface Answer {
  readonly errorCode: number;
  readonly memberEpoch: number;
  readonly heartbeatIntervalMs: number;
  readonly assignment: { readonly topicPartitions: readonly OfTopic[] } | null;
}
interface OfTopic {
  readonly topicId: string;
  readonly partitions: readonly number[];
}

/** As many members as the topic has partitions join at once, as Kafka 4's consumers do: seconds until each has one, counted
 *  from the last that joined. */
export async function settle(
  address: string,
  of: { readonly topic: string; readonly members: number; readonly groupId: string },
): Promise<number> {
  const owned: (readonly OfTopic[])[] = [];
  const count = (at: number): number =>
    (owned[at] ?? []).reduce((sum, { partitions }) => sum + partitions.length, 0);
  const isSettled = (): boolean => {
    for (let at = 0; at < of.members; at += 1) if (count(at) !== 1) return false;
    return true;
  };
  const over = new AbortController();
  let joined = 0;
  let lastJoinedAt = 0;
  const member = async (at: number): Promise<void> => {
    await using client = await WireClient.connect(address);
    let epoch = 0;
    while (!over.signal.aborted) {
      const joins = { rebalanceTimeoutMs: 60_000, subscribedTopicNames: [of.topic] };
      const body = {
        groupId: of.groupId,
        memberId: `member-${at}`,
        memberEpoch: epoch,
        topicPartitions: epoch === 0 ? [] : owned[at],
        ...(epoch === 0 ? joins : {}),
      };
      const told = await client.ask({ name: "ConsumerGroupHeartbeat", version: 1, body });
      const { errorCode, memberEpoch, heartbeatIntervalMs, assignment } = told as unknown as Answer;
      if (errorCode !== 0) throw new Error(`Member ${at} was refused: error ${errorCode}`);
      if (epoch === 0 && ++joined === of.members) lastJoinedAt = performance.now();
      epoch = memberEpoch;
      const isNews = assignment !== null && !Bun.deepEquals(assignment.topicPartitions, owned[at]);
      if (assignment !== null) owned[at] = assignment.topicPartitions;
      if (joined === of.members && isSettled()) over.abort();
      // What it was told it confirms at once.
      else if (!isNews) await pause(heartbeatIntervalMs, over.signal);
    }
  };
  await Promise.all(Array.from({ length: of.members }, (_, at) => member(at)));
  return (performance.now() - lastJoinedAt) / 1_000;
}

async function pause(ms: number, signal: AbortSignal): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const timer = setTimeout(resolve, ms);
  signal.addEventListener("abort", () => resolve(), { once: true });
  await promise;
  clearTimeout(timer);
}
