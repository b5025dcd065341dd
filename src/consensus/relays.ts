// Appends that this node sends to a learner near it, in a far leader's stead (relay-routes.ts).
//
//   order --> its turn --> entries from the journal --> last index and term, then the sum, as the leader's? --> bulk lane
//
// Promise: what leaves is byte for byte the leader's append; those for one learner leave in the order of their orders; reads
// share the budget of catch-up.ts. At any doubt nothing is sent and nobody is told: the leader notices that its learner gets
// nothing. The replica's core has no part in it.

import { lengthOf } from "../bytes/join.ts";
import type { Journal, ReadResult } from "../journal/journal.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { readForFollower, type CatchUp } from "./catch-up.ts";
import { nodeOf, replicaOf } from "./identity.ts";
import { entryOf } from "./replica-storage.ts";
import { encodeMessage } from "./wire/message-codec.ts";
import type { MessageSender } from "./wire/message-sender.ts";
import { encodeRelayed, sumOf, type RelayOrder } from "./wire/relay-packets.ts";

/** For one learner: a leader's window of appends. */
const waitingMax = 512;
/** Twice what a leader puts into an append. Its first entry comes whole, however large. */
const appendBytesMax = 2 * 1024 * 1024;

export interface RelaysParts {
  readonly journal: Journal;
  readonly sender: MessageSender;
  readonly catchUp: CatchUp;
  /** The log's replica on this node. */
  readonly numberOf: (logId: string) => LocalReplicaId | undefined;
}

export class Relays {
  readonly counters = { bytes: 0, declined: 0 };
  readonly #parts: RelaysParts;
  /** By log and learner; the first of each is under way. */
  readonly #waiting = new Map<string, RelayOrder[]>();

  constructor(parts: RelaysParts) {
    this.#parts = parts;
  }

  take(order: RelayOrder): void {
    const key = `${order.logId} ${order.append.to}`;
    const orders = this.#waiting.get(key) ?? [];
    this.#waiting.set(key, orders);
    if (orders.length >= waitingMax) this.counters.declined += 1;
    else if (orders.push(order) === 1) this.#next(key, orders);
  }

  #next(key: string, orders: RelayOrder[]): void {
    this.#parts.catchUp.run(nodeOf(orders[0].append.to), async () => {
      const pages = await this.#read(orders[0]);
      if (!this.#send(orders[0], pages)) this.counters.declined += 1;
      for (const page of pages) page.release();
      orders.shift();
      if (orders.length > 0) this.#next(key, orders);
      else this.#waiting.delete(key);
    });
  }

  /** As many of the entries as can be read. A page here may end earlier than the leader's did. */
  async #read(order: RelayOrder): Promise<readonly ReadResult[]> {
    const pages: ReadResult[] = [];
    const end = order.lastIndex + 1;
    for (let lo = order.append.index + 1, maxBytes = appendBytesMax; lo < end && maxBytes > 0;) {
      const replica = this.#holder(order);
      if (replica === null) break;
      const wanted = { replica, lo, end, maxBytes };
      const page = await readForFollower(this.#parts.journal, wanted);
      if (page !== null) pages.push(page);
      if (page === null || page.entries.length === 0) break;
      lo += page.entries.length;
      for (const { batch } of page.entries) maxBytes -= batch?.bytes.length ?? 0;
    }
    return pages;
  }

  /** The replica that the leader means, if it is whole, has not cleaned the entries, and has the last one in the same term. */
  #holder({ logId, source, append, lastIndex, lastTerm }: RelayOrder): LocalReplicaId | null {
    const { journal, numberOf } = this.#parts;
    const replica = numberOf(logId);
    if (replica === undefined) return null;
    const { incarnation, damage, cleaned } = journal.state(replica);
    const isWhole = damage.length === 0 && cleaned.index <= append.index;
    const isSame = journal.term(replica, logIndex(lastIndex)) === lastTerm;
    return incarnation === replicaOf(source).incarnation && isWhole && isSame ? replica : null;
  }

  #send({ logId, append, lastIndex, sum }: RelayOrder, pages: readonly ReadResult[]): boolean {
    const entries = pages.flatMap((page) => page.entries);
    const follow = entries.every(
      ({ index, baseOffset }, at) =>
        index === append.index + 1 + at &&
        (at === 0 || baseOffset === entries[at - 1].baseOffset + entries[at - 1].offsetCount),
    );
    if (!follow || append.index + entries.length !== lastIndex) return false;
    const packet = encodeMessage(logId, { ...append, entries: entries.map(entryOf) });
    if (sumOf(packet) !== sum) {
      packet.release?.();
      return false;
    }
    const bytes = lengthOf(packet.body);
    const hasLeft = this.#parts.sender.sendRelayed(append.to, encodeRelayed(append.from, packet));
    if (hasLeft) this.counters.bytes += bytes;
    return hasLeft;
  }
}
