// What workers have seen and said of each record, and what must hold of it in the end.
//
// Only a settlement whose answer never came, or came as "unknown", is excused: it may have counted.

import type { LeasedRecord, LeaseOrder, Settlement } from "../../../src/broker/shares.ts";
import type { Refusal } from "../../../src/errors.ts";
import { Violation } from "../cluster/violation.ts";

export const deliveryLimit = 4;

interface Story {
  /** Steps of the ledger at which it came first, and at which an acknowledgement of it left first. */
  firstDelivery: number;
  firstAck: number;
  /** Answered with success. */
  acks: number;
  /** Not refused for certain. */
  possibleAcks: number;
  wasRejected: boolean;
}

export class ShareLedger {
  deliveries = 0;
  readonly #stories = new Map<string, Story>();
  #step = 0;

  /** `isCalm`: no deposed leader can be about. */
  delivered(record: LeasedRecord, { isCalm }: { readonly isCalm: boolean }): void {
    const story = this.#story(record);
    this.deliveries += 1;
    story.firstDelivery = Math.min(story.firstDelivery, ++this.#step);
    if (record.deliveryCount > deliveryLimit)
      throw new Violation("deliveries are bounded", `${nameOf(record)}: ${record.deliveryCount}`);
    if (isCalm && story.acks > 0)
      throw new Violation("acknowledged stays so", `${nameOf(record)} came again`);
  }

  /** Before it is sent; the function takes the answer, if one comes. */
  settling(record: LeasedRecord, { type }: Settlement): (outcome: Refusal | null) => void {
    const story = this.#story(record);
    story.wasRejected ||= type === "reject";
    if (type !== "ack") return () => undefined;
    story.firstAck = Math.min(story.firstAck, ++this.#step);
    story.possibleAcks += 1;
    return (outcome) => {
      if (outcome?.sideEffects === "none") story.possibleAcks -= 1;
      if (outcome === null && ++story.acks > 1)
        throw new Violation("acknowledged once", `${nameOf(record)} was, by two workers`);
    };
  }

  /** `logs`: the values of each partition. Returns how many records were acknowledged, and how many given up. */
  judge(
    logs: readonly (readonly string[])[],
    letters: readonly Readonly<Record<string, string>>[],
    order: LeaseOrder,
  ) {
    const dead = new Map(letters.map((one) => [`${one["partition"]}@${one["offset"]}`, one]));
    let acknowledged = 0;
    for (const [partition, values] of logs.entries()) {
      const lastAcks = new Map<string, number>();
      for (const [offset, value] of values.entries()) {
        const name = nameOf({ partition, offset });
        const story = this.#story({ partition, offset });
        const key = value.split(":")[0];
        judgeRecord(name, { value, story, letter: dead.get(name) });
        if (order === "key" && story.firstDelivery < (lastAcks.get(key) ?? 0))
          throw new Violation("order by key", `${name} came before an earlier one was done`);
        if (dead.has(name)) continue;
        lastAcks.set(key, story.firstAck);
        acknowledged += 1;
      }
    }
    return { acknowledged, deadLetters: dead.size };
  }

  #story(record: Place): Story {
    const story = this.#stories.get(nameOf(record)) ?? {
      firstDelivery: Infinity,
      firstAck: Infinity,
      acks: 0,
      possibleAcks: 0,
      wasRejected: false,
    };
    this.#stories.set(nameOf(record), story);
    return story;
  }
}

type Place = Pick<LeasedRecord, "partition" | "offset">;

const nameOf = ({ partition, offset }: Place): string => `${partition}@${offset}`;

function judgeRecord(
  name: string,
  of: { value: string; story: Story; letter: Readonly<Record<string, string>> | undefined },
): void {
  const { value, story, letter } = of;
  if (letter === undefined) {
    if (story.possibleAcks > 0) return;
    throw new Violation("nothing is lost", `${name} is neither acknowledged nor a dead letter`);
  }
  if (story.acks > 0) throw new Violation("acknowledged stays so", `${name} is a dead letter too`);
  if (letter["value"] !== value)
    throw new Violation("nothing is lost", `the dead letter of ${name} holds ${letter["value"]}`);
  if (!story.wasRejected && Number(letter["delivery.count"]) < deliveryLimit)
    throw new Violation("given up for a reason", `${name}, after ${letter["delivery.count"]}`);
}
