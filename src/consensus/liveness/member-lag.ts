// How long each member has been behind its leader, as Kafka counts it: since it last had everything that the leader had
// at some earlier moment, so that a member that keeps up with a busy log is not behind.
//
// Each tick samples the log's end. A member that reaches a sample had everything until the next entry was appended. It keeps
// its sample until it has reached it: over a long link, or with a slow disk, that takes several ticks.
//
// Promise: pure; a new leader gives every member the benefit of the doubt for one lag. Left to others: what follows.

interface Sample {
  readonly lastIndex: number;
  /** The log ended there until this time at least. */
  until: number;
  isPassed: boolean;
}

export class MemberLag {
  #newest: Sample = { lastIndex: 0, until: 0, isPassed: false };
  readonly #members = new Map<number, { readonly caughtUpAt: number; readonly next: Sample }>();
  #beganAt = 0;
  #inheritedIndex = 0;

  /** A term begins. */
  begin(now: number, lastIndex: number): void {
    this.#beganAt = now;
    this.#inheritedIndex = lastIndex;
    this.#newest = { lastIndex, until: now, isPassed: false };
    this.#members.clear();
  }

  /** An entry is about to be appended. A log that rests is not sampled for hours. */
  appends(now: () => number): void {
    if (this.#newest.isPassed) return;
    this.#newest.isPassed = true;
    this.#newest.until = now();
  }

  /** Called about every 100 ms while this replica leads and a member lacks something. */
  tick(now: number, lastIndex: number, matched: Iterable<readonly [number, number]>): void {
    this.appends(() => now);
    const next = { lastIndex, until: now, isPassed: false };
    for (const [id, match] of matched) {
      const hasReached = match >= (this.#members.get(id)?.next.lastIndex ?? 0);
      if (hasReached) this.#members.set(id, { caughtUpAt: this.#caughtUpAt(id, match), next });
    }
    this.#newest = next;
  }

  /** ms; 0 while it has everything. */
  behindMs(
    id: number,
    match: number,
    { now, lastIndex }: { readonly now: number; readonly lastIndex: number },
  ): number {
    return match >= lastIndex ? 0 : now - this.#caughtUpAt(id, match);
  }

  /** It has not shown the log that this leader began with: it may have been behind for much longer than behindMs(). */
  lacksInherited(match: number): boolean {
    return match < this.#inheritedIndex;
  }

  #caughtUpAt(id: number, match: number): number {
    if (match >= this.#newest.lastIndex) return this.#newest.until;
    const member = this.#members.get(id);
    if (member === undefined) return this.#beganAt;
    return match >= member.next.lastIndex ? member.next.until : member.caughtUpAt;
  }
}
