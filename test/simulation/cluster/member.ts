// A consumer in a group, as clients behave: joins, reads what it was given, commits, keeps alive; and now and then it dies
// without a word, stands still for longer than its session, leaves, or sends a request twice.
//
// Promise: it tells the ledger what it hears, and asks again wherever the group may be coordinated. A commit is sent when
// the one before was answered, or given up, as over one connection. Left to others: what must hold (group-ledger.ts).

import { verbs } from "../../../src/broker/partition-verbs.ts";
import type { AnswerOf, OfTopic, RequestKind, RequestOf } from "../../../src/groups/requests.ts";
import type { GroupLedger } from "./group-ledger.ts";
import type { SimulatedNode } from "./node.ts";
import type { Stream } from "../../world/random.ts";
import type { VirtualTime } from "../../world/virtual-time.ts";

export interface MemberParts {
  readonly time: VirtualTime;
  readonly random: Stream;
  readonly nodes: ReadonlyMap<number, SimulatedNode>;
  /** Of the partition that coordinates the group. */
  readonly logId: string;
  readonly topic: { readonly topic: string; readonly topicId: string };
  readonly ledger: GroupLedger;
  /** How long a member lives without a heartbeat, and waits for an answer, ms. */
  readonly sessionMs: number;
  readonly patienceMs: number;
  readonly trace: (line: string) => void;
}

const client = { clientId: "sim", clientHost: "/sim" };
const text = new TextEncoder();
const bytes = new TextDecoder();

type Position = Map<number, number>;
type Next = "goes on" | "joins again" | "is unknown";

export class Member {
  readonly #parts: MemberParts;
  readonly #name: string;
  #lives = 0;
  #asked = 0;
  #isCalm = false;
  #isStopped = false;
  idle = true;

  constructor(parts: MemberParts, name: string) {
    this.#parts = parts;
    this.#name = name;
  }

  /** Nothing happens to it any more. */
  calm(): void {
    this.#isCalm = true;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** One life after the other, until stop(). */
  async run(protocol: "classic" | "consumer"): Promise<void> {
    this.idle = false;
    while (!this.#isStopped) {
      this.#lives += 1;
      if (protocol === "classic") await this.#classicLife();
      else await this.#consumerLife();
      await this.#rest(200);
    }
    this.idle = true;
  }

  get #id(): string {
    return `${this.#name}.${this.#lives}`;
  }

  async #classicLife(): Promise<void> {
    let memberId = "";
    while (!this.#isStopped) {
      const joined = await this.#join(memberId);
      if (joined === null) return;
      memberId = joined.memberId;
      const speaker = { memberId, generation: joined.generation, instanceId: null };
      const synced = await this.#ask("syncGroup", {
        ...speaker,
        protocolType: null,
        protocol: null,
        assignments: this.#assign(joined.members),
      });
      if (synced === null || !synced.ok) {
        if (synced?.code === "unknown_member_id") return;
        continue;
      }
      const mine = JSON.parse(bytes.decode(synced.assignment) || "[]") as number[];
      this.#parts.ledger.owns(memberId, joined.generation, mine);
      const at: Position = new Map();
      let next = await this.#begin(at, mine);
      while (next === "goes on") next = await this.#classicRound(speaker, at);
      if (next === "is unknown") return;
    }
  }

  async #join(memberId: string) {
    const joined = await this.#ask("joinGroup", {
      ...client,
      memberId,
      newMemberId: this.#id,
      instanceId: null,
      protocolType: "consumer",
      protocols: [{ name: "any", metadata: text.encode(this.#id) }],
      sessionTimeoutMs: this.#parts.sessionMs,
      rebalanceTimeoutMs: this.#parts.sessionMs,
      reason: null,
      mustKnowId: false,
      maySkipAssignment: false,
    });
    return joined?.ok === true ? joined : null;
  }

  #assign(members: readonly { readonly memberId: string }[]) {
    const { partitions } = this.#parts.ledger;
    const all = Array.from({ length: partitions }, (_, partition) => partition);
    return members.map(({ memberId }, i) => {
      const his = all.filter((partition) => partition % members.length === i);
      return { memberId, assignment: text.encode(JSON.stringify(his)) };
    });
  }

  async #classicRound(
    speaker: Pick<RequestOf<"heartbeat">, "memberId" | "generation" | "instanceId">,
    at: Position,
  ): Promise<Next> {
    const whim = await this.#live(() =>
      this.#ask("leaveGroup", { members: [{ ...speaker, reason: null }] }),
    );
    if (whim !== "goes on") return whim;
    const committed = await this.#commit(speaker, at);
    if (committed !== "goes on") return committed;
    return nextOf(await this.#ask("heartbeat", speaker));
  }

  async #consumerLife(): Promise<void> {
    const memberId = this.#id;
    const at: Position = new Map();
    const usual = { ...client, memberId, instanceId: null, rackId: null, pattern: null };
    const { topic, topicId } = this.#parts.topic;
    let memberEpoch = 0;
    while (!this.#isStopped) {
      const told = await this.#ask("consumerHeartbeat", {
        ...usual,
        memberEpoch,
        rebalanceTimeoutMs: this.#parts.sessionMs,
        topics: [topic],
        assignor: null,
        owned: memberEpoch === 0 ? [] : [{ topicId, partitions: [...at.keys()] }],
        sessionTimeoutMs: -1,
      });
      if (told?.ok === false && nextOf(told) !== "goes on") return;
      if (told?.ok !== true) continue;
      memberEpoch = told.memberEpoch;
      const mine = told.assignment?.flatMap(({ partitions }) => partitions) ?? [...at.keys()];
      this.#parts.ledger.owns(memberId, memberEpoch, mine);
      for (const partition of at.keys()) if (!mine.includes(partition)) at.delete(partition);
      const fresh = mine.filter((partition) => !at.has(partition));
      if ((await this.#begin(at, fresh)) !== "goes on") return;
      const whim = await this.#live(() =>
        this.#ask("consumerHeartbeat", {
          ...usual,
          memberEpoch: -1,
          rebalanceTimeoutMs: -1,
          topics: null,
          assignor: null,
          owned: null,
          sessionTimeoutMs: -1,
        }),
      );
      if (whim !== "goes on") return;
      const speaker = { memberId, generation: memberEpoch, instanceId: null };
      if ((await this.#commit(speaker, at)) === "is unknown") return;
    }
  }

  /** Where the group is in these partitions. */
  async #begin(at: Position, partitions: readonly number[]): Promise<Next> {
    const { ledger, topic } = this.#parts;
    while (partitions.length > 0 && !this.#isStopped) {
      const { floors, losses } = ledger;
      const told = await this.#ask("fetchOffsets", {
        memberId: null,
        memberEpoch: -1,
        topics: [{ ...topic, partitions }],
      });
      if (told?.ok !== true) continue;
      for (const { partition, offset } of told.topics.flatMap((one) => one.partitions)) {
        const begins = Math.max(0, offset);
        if (losses === ledger.losses) ledger.begins(partition, begins, floors[partition]);
        at.set(partition, begins);
      }
      return "goes on";
    }
    return "goes on";
  }

  /** Reads for a while, unless something else comes to its mind. */
  async #live(leave: () => Promise<unknown>): Promise<Next> {
    const { random, time } = this.#parts;
    await this.#rest(this.#parts.sessionMs / 4);
    if (this.#isStopped) return "is unknown";
    if (this.#isCalm) return "goes on";
    const whim = random.below(60);
    // Without a word, and somebody else comes later.
    if (whim === 0) return "is unknown";
    if (whim === 1) {
      await leave();
      return "is unknown";
    }
    // It wakes up, and believes that all is as it was.
    if (whim === 2) await time.sleep(this.#parts.sessionMs * 3);
    return "goes on";
  }

  async #commit(
    speaker: Pick<RequestOf<"heartbeat">, "memberId" | "generation" | "instanceId">,
    at: Position,
  ): Promise<Next> {
    const { ledger, topic, random } = this.#parts;
    const { losses } = ledger;
    for (const [partition, from] of at) {
      const end = from + random.below(5);
      ledger.reads(partition, end);
      at.set(partition, end);
    }
    const partitions = Array.from(at, ([partition, offset]) => ({
      partition,
      offset,
      leaderEpoch: -1,
      metadata: "",
    }));
    const topics: readonly OfTopic<(typeof partitions)[number]>[] = [{ ...topic, partitions }];
    const told = await this.#ask("commitOffsets", { ...speaker, topics, knowsEpochs: true });
    if (told?.ok !== true) return nextOf(told);
    const outcomes = told.topics.flatMap((one) => one.partitions);
    if (losses === ledger.losses)
      for (const { partition, code } of outcomes)
        if (code === null) ledger.commits(partition, at.get(partition)!);
    return "goes on";
  }

  async #rest(msMax: number): Promise<void> {
    const { time, random } = this.#parts;
    await time.sleep(random.next() * msMax);
  }

  /** null: nobody answered, or nobody who coordinates the group. */
  async #ask<K extends RequestKind>(
    kind: K,
    asked: Omit<RequestOf<K>, "kind" | "groupId">,
  ): Promise<AnswerOf<K> | null> {
    const { time, random, nodes, logId, ledger, trace } = this.#parts;
    const ids = [...nodes.keys()];
    const node = nodes.get(ids[this.#asked % ids.length]);
    const partition = node?.partition(logId);
    const question = {
      request: { kind, groupId: ledger.groupId, ...asked },
      changesNothing: false,
    };
    const { promise: late, resolve } = Promise.withResolvers<null>();
    const timer = time.after(this.#parts.patienceMs, () => resolve(null));
    const ask = () =>
      partition == null ? null : node!.alive(verbs.coordinate.run(partition, question));
    const answering = ask();
    // A client that has not heard may say it again.
    if (random.below(20) === 0) void ask();
    const answer = (await Promise.race([answering, late])) as AnswerOf<K> | null;
    timer.cancel();
    const isElsewhere = answer?.ok === false && answer.code === "not_leader_or_follower";
    trace(
      `${this.#id} ${kind} at n${node?.id}: ${answer?.ok === false ? answer.code : answer?.ok}`,
    );
    // Clients back off.
    if (answer?.ok !== true) await time.sleep(10);
    if (answer !== null && !isElsewhere) return answer;
    this.#asked += 1;
    // Who looks for a coordinator has one elected.
    void partition?.replica.leader(this.#parts.patienceMs).catch(() => undefined);
    return null;
  }
}

const again: ReadonlySet<string> = new Set(["rebalance_in_progress", "illegal_generation"]);
const unknown: ReadonlySet<string> = new Set([
  "unknown_member_id",
  "fenced_member_epoch",
  "group_id_not_found",
]);

function nextOf(answer: AnswerOf<RequestKind> | null): Next {
  if (answer === null || answer.ok) return "goes on";
  if (unknown.has(answer.code)) return "is unknown";
  return again.has(answer.code) ? "joins again" : "goes on";
}
