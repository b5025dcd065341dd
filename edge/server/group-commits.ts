// Commits that a poll does not wait for. Among regions a commit costs a far trip or two, and the read none.
//
//   the coordinator confirms a member --> for heartbeatMs its polls here go on at once, and their commits follow
//   an answer tells of any change, or fails --> the next poll waits for the coordinator
//
// Promise: one request a member is under way, and the newest follows. Nothing here must survive: the token tells what is not
// confirmed. Left to others: that these requests release no partition (group-member.ts).

import { RecencyMap } from "../../src/recency-map.ts";
import type { World } from "../../src/world.ts";

const membersMax = 10_000;

/** Resolves to whether the member stands as it did. */
type Commit = () => Promise<boolean>;

interface Confirmed {
  /** A digest of its epoch, partitions and subscription. */
  readonly standing: string;
  readonly heartbeatMs: number;
  /** When the last request that confirmed it was sent; monotonic, ms. */
  at: number;
  next: Commit | null;
  sending: Promise<void> | null;
}

export class GroupCommits {
  readonly #world: World;
  readonly #members = new RecencyMap<string, Confirmed>();

  constructor(world: World) {
    this.#world = world;
  }

  confirm(member: string, told: Pick<Confirmed, "standing" | "heartbeatMs" | "at">): void {
    this.#members.set(member, { ...told, next: null, sending: null });
    this.#members.keepNewest(membersMax);
  }

  /** Takes the commit and returns the member's heartbeatMs; null: the caller has to ask the coordinator itself. */
  sendBehind(member: string, standing: string, commit: Commit): number | null {
    const known = this.#members.get(member);
    if (known?.standing !== standing || this.#world.monotonic() - known.at >= known.heartbeatMs)
      return null;
    known.next = commit;
    known.sending ??= this.#send(known);
    return known.heartbeatMs;
  }

  /** Before any other request of the member; resolves when nothing is under way that it could overtake. */
  async forget(member: string): Promise<void> {
    const known = this.#members.get(member);
    this.#members.delete(member);
    await known?.sending;
  }

  async #send(known: Confirmed): Promise<void> {
    for (let commit = known.next; commit !== null; commit = known.next) {
      known.next = null;
      const at = this.#world.monotonic();
      known.at = (await commit().catch(() => false)) ? at : -Infinity;
    }
    known.sending = null;
  }
}
