// The broker's verbs about records and groups as the handlers call them: each says who may answer.
//
// Promise: a node that clients reach by its own address answers for what it leads and names the leader of the rest; behind a
// gateway any node answers for all. Left to others: everything else (the broker).

import type {
  Broker,
  FetchPosition,
  FetchRequest,
  FoundOffset,
  Isolation,
  OffsetSpec,
  ProduceRequest,
  Where,
} from "../broker/broker.ts";
import { offsetsTopic } from "../broker/coordinators.ts";
import type { AnswerOf, RequestKind, RequestOf } from "../broker/groups.ts";
import { catchUpWith } from "../broker/late-metadata.ts";
import type { Refusal } from "../errors.ts";

export interface Place {
  readonly topic: string;
  readonly partition: number;
}
export type Position = FetchPosition;
export type RefusedAt = Refusal & { readonly partition: number };

export const isolationOf = (level: number): Isolation =>
  level === 1 ? "committed" : "uncommitted";

export class Records {
  readonly #records: Broker["records"];
  readonly #where: Where;

  constructor(broker: Broker, where: Where) {
    this.#records = broker.records;
    this.#where = where;
  }

  produce(request: Omit<ProduceRequest, "where" | "trusted">, where = this.#where) {
    // Where writes are forwarded, all of a client's writes would stand behind one that waits out its timeout.
    const skipsOffline = where === "anywhere";
    return this.#records.produce({ ...request, trusted: false, where, skipsOffline });
  }

  fetch(request: Omit<FetchRequest, "where">) {
    // A follower answers from its own replica, and leads nothing of it.
    const where = request.consistency === "local" ? "anywhere" : this.#where;
    return this.#records.fetch({ ...request, where, skipsOffline: true });
  }

  async listOffsets(
    wanted: readonly (Place & { readonly at: OffsetSpec })[],
    isolation: Isolation = "uncommitted",
  ): Promise<readonly (FoundOffset | RefusedAt)[]> {
    const found = await this.#records.listOffsets(wanted, {
      where: this.#where,
      isolation,
      skipsOffline: true,
    });
    if (this.#where === "here") return found;
    // The next connection may meet another node, whose epochs a client must not compare with these.
    return found.map((one) => (one.ok ? { ...one, leaderEpoch: -1 } : one));
  }

  /** The first record with the largest timestamp of all: found by asking for later and later ones, some forty times. */
  async largestTimestamp(place: Place, isolation: Isolation): Promise<FoundOffset | RefusedAt> {
    const since = async (timestamp: number) =>
      (await this.listOffsets([{ ...place, at: { timestamp } }], isolation))[0];
    let best = await since(0);
    if (!best.ok || best.offset === -1) return best;
    /** No record is that young. */
    let none = Number.MAX_SAFE_INTEGER;
    for (let step = 1; best.timestamp + 1 < none; step *= 8) {
      const middle = best.timestamp + Math.ceil((none - best.timestamp) / 2);
      const at = Math.min(best.timestamp + step, middle);
      const next = await since(at);
      if (!next.ok) return next;
      if (next.offset === -1) none = at;
      else best = next;
    }
    return best;
  }

  /** At any node: Kafka's followers answer too, and `find-hanging --broker-id` fails at the first refusal. */
  producers(topic: string, partition: number) {
    return this.#records.producers(topic, partition);
  }
}

export class Groups {
  readonly #broker: Broker;
  readonly #where: Where;

  constructor(broker: Broker, where: Where) {
    this.#broker = broker;
    this.#where = where;
  }

  ask<K extends RequestKind>(request: RequestOf<K>): Promise<AnswerOf<K>> {
    return this.#broker.groups.ask(request, { where: this.#where });
  }

  async list() {
    const refusal = await refuseList(this.#broker, offsetsTopic, this.#where);
    return refusal ?? (await this.#broker.groups.list({ where: this.#where }));
  }

  async configured() {
    const refusal = await refuseList(this.#broker, offsetsTopic, "anywhere");
    return refusal ?? (await this.#broker.groups.configured({ where: "anywhere" }));
  }
}

/** A node that has not heard of the coordinators' topic would tell an empty list for the whole cluster. null: it may list. */
export async function refuseList(broker: Broker, topic: string, where: Where) {
  if (where === "here") return null;
  const caughtUp = await catchUpWith(broker, [{ topic }]);
  return caughtUp.ok ? null : caughtUp;
}
