// Consumers as their coordinator sees them, for groups under trial: what a real client does between two requests.
//
//   NewMember       KIP-848: heartbeats, gives up what it is no longer assigned, says what it has
//   ClassicMember   joins, assigns when it leads, syncs; gives everything up before it joins again
//
// Each step of a member is one request at most.

import type { AnswerOf } from "../../src/groups/requests.ts";
import type { Asked } from "../coordinator/trial.ts";
import type { Club } from "./club.ts";

export interface Member {
  readonly memberId: string;
  /** "topic id:partition" of everything that it works on. */
  readonly has: ReadonlySet<string>;
  step(): void;
  leave(): void;
}

export class NewMember implements Member {
  readonly memberId: string;
  has = new Set<string>();
  heartbeatMs = 0;
  readonly #club: Club;
  readonly #topics: readonly string[];
  #epoch = 0;
  #assigned: ReadonlySet<string> = new Set();

  constructor(club: Club, memberId: string, topics: readonly string[]) {
    this.#club = club;
    this.memberId = memberId;
    this.#topics = topics;
  }

  step(): void {
    // To finish with what it has to give up took it until now.
    this.has = new Set(this.#assigned);
    const answer = this.#beat();
    if (answer?.ok !== true) {
      this.has = new Set();
      this.#assigned = this.has;
      this.#epoch = 0;
      return;
    }
    this.#epoch = answer.memberEpoch;
    this.heartbeatMs = answer.heartbeatIntervalMs;
    if (answer.assignment === null) return;
    this.#assigned = new Set(
      answer.assignment.flatMap(({ topicId, partitions }) =>
        partitions.map((partition) => `${topicId}:${partition}`),
      ),
    );
    for (const partition of this.#assigned) this.has.add(partition);
  }

  #beat() {
    const isJoining = this.#epoch === 0;
    const { answer } = this.#club.ask("consumerHeartbeat", {
      memberId: this.memberId,
      memberEpoch: this.#epoch,
      owned: isJoining
        ? []
        : byTopic(this.has).map(({ topic, partitions }) => ({ topicId: topic, partitions })),
      ...(isJoining ? { topics: this.#topics, rebalanceTimeoutMs: 60_000 } : {}),
    });
    return answer;
  }

  leave(): void {
    const { memberId } = this;
    this.has = new Set();
    this.#club.ask("consumerHeartbeat", { memberId, memberEpoch: -1 });
  }
}

export function byTopic(has: ReadonlySet<string>) {
  const topics = new Map<string, number[]>();
  for (const one of has) {
    const [topic, partition] = one.split(":");
    topics.set(topic, [...(topics.get(topic) ?? []), Number(partition)]);
  }
  return Array.from(topics, ([topic, partitions]) => ({ topic, partitions }));
}

export class ClassicMember implements Member {
  memberId: string;
  has = new Set<string>();
  readonly #club: Club;
  readonly #metadata: Uint8Array;
  #generation = -1;
  #joining: Asked<AnswerOf<"joinGroup">> | null = null;
  #syncing: Asked<AnswerOf<"syncGroup">> | null = null;

  constructor(club: Club, memberId: string, topics: readonly string[]) {
    this.#club = club;
    this.memberId = memberId;
    this.#metadata = subscriptionOf(topics);
  }

  step(): void {
    if (this.#joining !== null) this.#joined(this.#joining.answer);
    else if (this.#syncing !== null) this.#synced(this.#syncing.answer);
    else if (this.#generation < 0) this.#join();
    else {
      const { memberId } = this;
      const generation = this.#generation;
      const { answer } = this.#club.ask("heartbeat", { memberId, generation });
      if (answer?.ok !== true) this.#giveUp();
    }
  }

  leave(): void {
    this.has = new Set();
    this.#club.ask("leaveGroup", {
      members: [{ memberId: this.memberId, instanceId: null, reason: null }],
    });
  }

  #giveUp(): void {
    this.has = new Set();
    this.#generation = -1;
    this.#joining = null;
    this.#syncing = null;
  }

  #join(): void {
    this.#joining = this.#club.ask("joinGroup", {
      memberId: this.#isKnown ? this.memberId : "",
      newMemberId: this.memberId,
      protocols: [{ name: "range", metadata: this.#metadata }],
    });
    this.#joined(this.#joining.answer);
  }
  #isKnown = false;

  #joined(answer: AnswerOf<"joinGroup"> | undefined): void {
    if (answer === undefined) return;
    this.#joining = null;
    this.#isKnown = answer.ok;
    if (!answer.ok) return;
    const { memberId, generation, members } = answer;
    this.#generation = generation;
    const ids = members.map((member) => member.memberId);
    const assignments = ids.map((id, place) => ({
      memberId: id,
      assignment: shareOf(this.#club, place, ids.length),
    }));
    this.#syncing = this.#club.ask("syncGroup", { memberId, generation, assignments });
    this.#synced(this.#syncing.answer);
  }

  #synced(answer: AnswerOf<"syncGroup"> | undefined): void {
    if (answer === undefined) return;
    this.#syncing = null;
    if (answer.ok) this.has = partitionsIn(this.#club, answer.assignment);
    else this.#giveUp();
  }
}

/** The protocol's own bytes, version 1: topics, no user data, what is owned. */
export function subscriptionOf(topics: readonly string[], owned = new Set<string>()): Uint8Array {
  return Buffer.concat([int16(1), array(topics.map(text)), int32(-1), partitionsOf(owned)]);
}

export function assignmentOf(assigned: ReadonlySet<string>, userData: string): Uint8Array {
  return Buffer.concat([
    int16(1),
    partitionsOf(assigned),
    int32(userData.length),
    Buffer.from(userData),
  ]);
}

function partitionsOf(named: ReadonlySet<string>): Buffer {
  return array(
    byTopic(named).map(({ topic, partitions }) =>
      Buffer.concat([text(topic), array(partitions.map(int32))]),
    ),
  );
}

/** Every so-many-th partition of each topic. */
function shareOf({ topics }: Club, place: number, of: number): Uint8Array {
  const shares = [...topics.names()].map((name) => {
    const { partitions = 0 } = topics.named(name) ?? {};
    const mine = Array.from({ length: partitions }, (_, n) => n).filter((n) => n % of === place);
    return Buffer.concat([text(name), array(mine.map(int32))]);
  });
  return Buffer.concat([int16(1), array(shares), int32(-1)]);
}

function partitionsIn({ topics }: Club, assignment: Uint8Array): Set<string> {
  const has = new Set<string>();
  const view = Buffer.from(assignment);
  if (view.length === 0) return has;
  let at = 6;
  for (let left = view.readInt32BE(2); left > 0; left -= 1) {
    const length = view.readInt16BE(at);
    const name = view.toString("utf8", at + 2, at + 2 + length);
    at += 2 + length;
    const count = view.readInt32BE(at);
    for (let n = 0; n < count; n += 1)
      has.add(`${topics.named(name)?.topicId}:${view.readInt32BE(at + 4 + 4 * n)}`);
    at += 4 + 4 * count;
  }
  return has;
}

function int16(value: number): Buffer {
  const bytes = Buffer.alloc(2);
  bytes.writeInt16BE(value);
  return bytes;
}
function int32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
}
const text = (value: string): Buffer => Buffer.concat([int16(value.length), Buffer.from(value)]);
const array = (of: readonly Buffer[]): Buffer => Buffer.concat([int32(of.length), ...of]);
