// Consumer groups on a simulated cluster: one log that coordinates them, and their members.
//
// Promise: under load members come and go; after healing every partition of every group is read and committed again, and
// all replicas of the log have the same states. Left to others: a member's life (member.ts), what must hold
// (group-ledger.ts, and committed-log.ts for the states).

import { Coordinator } from "../../../src/coordinator/coordinator.ts";
import { groupMachine } from "../../../src/groups/machine.ts";
import { TrialTopics } from "../../groups/club.ts";
import { GroupLedger } from "./group-ledger.ts";
import { Member, type MemberParts } from "./member.ts";
import type { Group } from "./node.ts";
import type { Stream } from "../../world/random.ts";

const partitions = 4;
const lookMs = 1_000;
const protocols = ["classic", "consumer"] as const;

/** A round of commit and heartbeat must fit into a session, also among regions. */
export const paces = {
  near: { sessionMs: 600, patienceMs: 2_000 },
  far: { sessionMs: 3_000, patienceMs: 10_000 },
} as const;

export interface ConsumersParts extends Omit<MemberParts, "random" | "ledger" | "topic" | "logId"> {
  readonly stream: (concern: string) => Stream;
  readonly fail: (error: unknown) => void;
}

export class Consumers {
  readonly logId = "offsets/0";
  readonly #parts: ConsumersParts;
  readonly #topics = new TrialTopics({ work: partitions });
  readonly #ledgers = protocols.map((protocol) => new GroupLedger(protocol, partitions));
  readonly #members: Member[] = [];
  #isLookedFor = false;
  /** Committed when the cluster was healed. */
  #healedAt: readonly (readonly number[])[] | null = null;

  constructor(parts: ConsumersParts) {
    this.#parts = parts;
  }

  /** What the log's records mean on a node. */
  readonly records: NonNullable<Group["records"]> = (on) =>
    new Coordinator({
      ...on,
      machine: groupMachine({
        topics: this.#topics,
        settings: {
          sessionTimeoutMsMin: this.#parts.sessionMs,
          consumerSessionTimeoutMs: this.#parts.sessionMs,
          initialRebalanceDelayMs: 50,
          assignmentIntervalMs: 100,
        },
      }),
    });

  start(count: number): void {
    const { stream, fail } = this.#parts;
    const { name: topic, topicId } = this.#topics.named("work")!;
    for (const [i, protocol] of protocols.entries())
      for (let n = 0; n < count; n += 1) {
        const name = `${protocol}-${n}`;
        const of = { random: stream(name), ledger: this.#ledgers[i], topic: { topic, topicId } };
        const member = new Member({ ...this.#parts, ...of, logId: this.logId }, name);
        this.#members.push(member);
        member.run(protocol).catch(fail);
      }
  }

  /** The log has lost what was committed. */
  lose(): void {
    for (const ledger of this.#ledgers) ledger.lose();
  }

  heal(): void {
    for (const member of this.#members) member.calm();
    this.#healedAt = this.#ledgers.map(({ floors }) => floors);
  }

  /** What is not well yet after healing; null: all is, and the members are gone. */
  problem(): string | null {
    this.#lookForLeader();
    for (const [i, { groupId, floors }] of this.#ledgers.entries()) {
      const rests = floors.findIndex((floor, partition) => floor <= this.#healedAt![i][partition]);
      if (rests >= 0) return `nobody commits partition ${rests} of group ${groupId}`;
    }
    for (const member of this.#members) member.stop();
    return this.#members.every(({ idle }) => idle) ? null : "a member is not answered";
  }

  /** After a restart of all nodes a log is led at its first use, and the members are gone. */
  #lookForLeader(): void {
    if (this.#isLookedFor) return;
    this.#isLookedFor = true;
    const { nodes, time } = this.#parts;
    for (const node of nodes.values())
      node
        .replica(this.logId)
        ?.leader(lookMs)
        .catch(() => undefined);
    time.after(lookMs, () => void (this.#isLookedFor = false));
  }
}
