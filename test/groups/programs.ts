// Consumers for plays (play.ts), which treat answers and errors as Java's client does. One program is one run of a process.
//
// A step sends one request or hears one answer: anything may happen in between, and the answer may be lost.
// Promise: a program throws at an error that would end a real one.

import { readAssignment, readSubscription } from "../../src/groups/consumer-protocol.ts";
import type { AnswerOf, RequestKind, RequestOf } from "../../src/groups/requests.ts";
import { idOf, type Club } from "./club.ts";
import { assignmentOf, byTopic, subscriptionOf } from "./members.ts";

export interface Stage {
  readonly club: Club;
  /** All that happened, for whoever reads a failure. */
  readonly story: unknown[][];
  /** Version of the topics by which a classic leader assigned last. */
  assignedAt: number;
}

export interface Reading {
  readonly topics: readonly string[];
  readonly pattern: string | null;
}

export interface Setup {
  readonly name: string;
  readonly instanceId: string | null;
  /** An earlier run of the instance has died with the new protocol, and may hold its place for a session. */
  readonly mayBeUnreleased: boolean;
  readonly protocols: readonly string[];
  /** kafka-go writes fewer fields than it announces; librdkafka's sticky assignor leaves user data. */
  readonly library: "java" | "kafka-go" | "librdkafka";
}

export abstract class Program {
  /** "topic:partition" of everything that it works on. */
  has = new Set<string>();
  reading: Reading;
  readonly setup: Setup;
  protected readonly stage: Stage;
  protected memberId = "";
  /** Or generation; 0: it has none. */
  epoch = 0;
  /** It has to join, or to say everything again. */
  protected hasNews = true;
  #hear: (() => void) | null = null;

  constructor(stage: Stage, setup: Setup, reading: Reading) {
    this.stage = stage;
    this.setup = setup;
    this.reading = reading;
  }

  protected abstract speak(): void;
  abstract close(): void;

  step(): void {
    if (this.#hear === null) this.speak();
    else this.#hear();
  }

  /** It never hears what it waits for. */
  disconnect(): void {
    this.#hear = null;
  }

  subscribe(reading: Reading): void {
    this.reading = reading;
    this.hasNews = true;
  }

  wants(topic: string): boolean {
    const { topics, pattern } = this.reading;
    return topics.includes(topic) || (pattern !== null && new RegExp(`^${pattern}$`).test(topic));
  }

  commit(): void {
    for (const { topic, partitions } of byTopic(this.has))
      this.stage.club.commit({ [partitions[0]]: 1 }, this.who, topic);
  }

  protected get who() {
    return { memberId: this.memberId, instanceId: this.setup.instanceId, generation: this.epoch };
  }

  protected ask<K extends RequestKind>(
    kind: K,
    request: Partial<RequestOf<K>>,
    hear?: (answer: AnswerOf<K>) => void,
  ): void {
    const { club, story } = this.stage;
    const asked = club.ask(kind, { ...this.who, ...request });
    story.push([this.setup.name, kind, this.memberId, this.epoch, [...this.has]]);
    this.#hear = () => {
      if (asked.answer === undefined) return;
      this.#hear = null;
      hear?.(asked.answer);
      const outcome = asked.answer.ok ? "ok" : asked.answer.code;
      story.push([this.setup.name, "hears", outcome, this.epoch, [...this.has]]);
    };
  }

  /** Its partitions are lost; any other code is its end. */
  protected startOver(code: string, bearable: readonly string[]): void {
    if (!bearable.includes(code))
      throw new Error(`A living member is ended by ${code}: ${this.setup.name}`);
    this.has = new Set();
    this.epoch = 0;
    this.hasNews = true;
  }
}

/** KIP-848. It says only what has changed. */
export class NewProgram extends Program {
  protected override memberId = this.setup.name;
  #assigned: ReadonlySet<string> | null = null;

  protected speak(): void {
    const { topics, pattern } = this.reading;
    const tellsOwned = this.hasNews || this.#assigned !== null;
    this.has = new Set(this.#assigned ?? this.has);
    const owned = byTopic(this.has).map(({ topic, partitions }) => ({
      topicId: idOf(topic),
      partitions,
    }));
    const whole = {
      topics,
      pattern: pattern ?? (this.epoch === 0 ? null : ""),
      rebalanceTimeoutMs: 60_000,
    };
    const request = {
      memberEpoch: this.epoch,
      ...(tellsOwned && { owned }),
      ...(this.hasNews && whole),
    };
    this.hasNews = false;
    this.#assigned = null;
    this.ask("consumerHeartbeat", request, (answer) => this.#heard(answer));
  }

  #heard(answer: AnswerOf<"consumerHeartbeat">): void {
    if (!answer.ok) {
      const mayWait = this.setup.mayBeUnreleased && this.epoch === 0;
      return this.startOver(answer.code, [
        mayWait ? "unreleased_instance_id" : "fenced_member_epoch",
      ]);
    }
    this.epoch = answer.memberEpoch;
    if (answer.assignment === null) return;
    const { topics } = this.stage.club;
    this.#assigned = setOf(
      answer.assignment.map((one) => ({ ...one, topic: topics.withId(one.topicId)!.name })),
    );
    this.has = this.has.union(this.#assigned);
  }

  override disconnect(): void {
    super.disconnect();
    this.hasNews = true;
  }

  close(): void {
    this.ask("consumerHeartbeat", { memberEpoch: this.setup.instanceId === null ? -1 : -2 });
  }
}

type Joined = Extract<AnswerOf<"joinGroup">, { ok: true }>;

/** Cooperative (KIP-429) when it knows no other protocol: it reads on while it joins. */
export class ClassicProgram extends Program {
  #joined: Joined | null = null;
  #joinedWith: Reading | null = null;
  #leads = false;
  #joins = 0;

  protected speak(): void {
    const { club, assignedAt } = this.stage;
    if (this.#joined !== null) this.#sync(this.#joined);
    else if (this.hasNews || (this.#leads && assignedAt !== club.topics.version)) this.#join();
    else this.ask("heartbeat", {}, (answer) => answer.ok || this.#refused(answer.code));
  }

  #join(): void {
    const { name, protocols, library } = this.setup;
    const isCooperative = protocols.join() === "cooperative-sticky" && library !== "kafka-go";
    if (!isCooperative) this.has = new Set();
    this.hasNews = true;
    this.#joinedWith = this.reading;
    const whole = subscriptionOf(this.reading.topics, this.has);
    const metadata = library === "kafka-go" ? whole.subarray(0, -4) : whole;
    const newMemberId = `${name}-${(this.#joins += 1)}`;
    const request = {
      newMemberId,
      mustKnowId: true,
      protocols: protocols.map((one) => ({ name: one, metadata })),
    };
    this.ask("joinGroup", request, (answer) => {
      if (answer.ok) {
        this.#joined = answer;
        this.memberId = answer.memberId;
        this.epoch = answer.generation;
        this.#leads = answer.leader === answer.memberId;
      } else if (answer.code === "member_id_required") this.memberId = newMemberId;
      else this.#refused(answer.code);
    });
  }

  #sync(joined: Joined): void {
    this.#joined = null;
    const assignments = this.#leads && !joined.skipAssignment ? this.#assign(joined) : [];
    const { version } = this.stage.club.topics;
    this.ask("syncGroup", { protocol: joined.protocol, assignments }, (answer) => {
      if (!answer.ok) return this.#refused(answer.code);
      if (assignments.length > 0) this.stage.assignedAt = version;
      const assigned = setOf(readAssignment(answer.assignment)!.assignedPartitions);
      this.hasNews = !this.has.isSubsetOf(assigned) || this.#joinedWith !== this.reading;
      this.has = assigned;
    });
  }

  /** In turn among a topic's readers. What another member still owns is nobody's, until that one has joined again. */
  #assign({ members, protocol }: Joined) {
    const { topics } = this.stage.club;
    const all = members.map(({ memberId, metadata }) => {
      const said = readSubscription(Buffer.concat([metadata, Buffer.alloc(4)]))!;
      return {
        memberId,
        reads: said.topics,
        owns: setOf(said.ownedPartitions),
        gets: new Set<string>(),
      };
    });
    for (const topic of topics.names()) {
      const readers = all.filter(({ reads }) => reads.includes(topic));
      for (let n = 0; readers.length > 0 && n < topics.named(topic)!.partitions; n += 1) {
        const [reader, partition] = [readers[n % readers.length], `${topic}:${n}`];
        if (all.every((one) => one === reader || !one.owns.has(partition)))
          reader.gets.add(partition);
      }
    }
    const isSticky = this.setup.library === "librdkafka" && protocol === "cooperative-sticky";
    return all.map(({ memberId, gets }) => ({
      memberId,
      assignment: assignmentOf(gets, isSticky ? "echo" : ""),
    }));
  }

  #refused(code: string): void {
    this.hasNews = true;
    if (code === "rebalance_in_progress") return;
    this.startOver(code, ["illegal_generation", "unknown_member_id"]);
    if (code === "unknown_member_id") this.memberId = "";
  }

  close(): void {
    if (this.setup.instanceId === null)
      this.ask("leaveGroup", { members: [{ ...this.who, reason: null }] });
  }
}

function setOf(named: readonly { topic: string; partitions: readonly number[] }[]): Set<string> {
  return new Set(named.flatMap(({ topic, partitions }) => partitions.map((n) => `${topic}:${n}`)));
}
