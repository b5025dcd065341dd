// The live stream of /v1/stats/live: one look a second for all who ask for the same topics.
//
//   second -> broker.stats.ends() -> what has changed -> everyone who has taken the event before
//                                    all of it        -> who is new, or was too slow for one
//
// Promise: nobody asks the broker while nobody follows; a slow reader has one event waiting at most. Left to others: what
// may be seen (stats.ts).

import { Buffer } from "node:buffer";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import type { Timer } from "../../src/world.ts";
import { retryLine } from "../contract/names.ts";
import type { LiveLine, LiveSource } from "../http/message.ts";
import type { Services } from "./services.ts";
import { topicsNow } from "./stats.ts";

const periodMs = 1_000;
const greeting = encodeUtf8(retryLine());

/** What is followed. */
export interface StatsSubject {
  /** The same for all who see the same. */
  readonly key: string;
  readonly names: () => readonly string[];
}

export class LiveStats {
  readonly #feeds = new Map<string, Feed>();

  connect(
    services: Services,
    { key, names }: StatsSubject,
    reader: { readonly address: string; readonly line: LiveLine },
  ): LiveSource {
    const feed = this.#feeds.get(key) ?? new Feed(services, names, () => this.#feeds.delete(key));
    this.#feeds.set(key, feed);
    return new Follower(services, feed, reader);
  }
}

class Feed {
  readonly #services: Services;
  readonly #names: () => readonly string[];
  readonly #unused: () => void;
  readonly #followers = new Set<Follower>();
  /** JSON by topic, as it was told last. */
  #told: ReadonlyMap<string, string> = new Map();
  #timer: Timer | null = null;
  #isLooking = false;

  constructor(services: Services, names: () => readonly string[], unused: () => void) {
    this.#services = services;
    this.#names = names;
    this.#unused = unused;
  }

  add(follower: Follower): void {
    this.#followers.add(follower);
    // At once: a page waits for its first numbers.
    this.#timer?.cancel();
    void this.#look();
  }

  remove(follower: Follower): void {
    if (!this.#followers.delete(follower) || this.#followers.size > 0) return;
    this.#timer?.cancel();
    this.#unused();
  }

  async #look(): Promise<void> {
    if (this.#isLooking) return;
    this.#isLooking = true;
    const { broker, world } = this.#services;
    const ends = await broker.stats.ends(this.#names()).catch(() => null);
    this.#isLooking = false;
    if (this.#followers.size === 0) return;
    if (ends !== null)
      this.#tell(new Map(topicsNow(ends).map((one) => [one.topic, JSON.stringify(one)])));
    this.#timer = world.setTimer(periodMs, () => void this.#look());
  }

  #tell(now: ReadonlyMap<string, string>): void {
    const before = this.#told;
    this.#told = now;
    const at = this.#services.world.now();
    const all = eventOf(at, true, [...now.values()]);
    const isAnyGone = [...before.keys()].some((topic) => !now.has(topic));
    const changed = [...now].flatMap(([topic, text]) => (before.get(topic) === text ? [] : text));
    const news = isAnyGone ? all : eventOf(at, false, changed);
    for (const follower of this.#followers) follower.take({ all, news });
  }
}

function eventOf(at: number, all: boolean, items: readonly string[]): Uint8Array {
  return encodeUtf8(`data: {"at":${at},"all":${all},"items":[${items.join(",")}]}\n\n`);
}

class Follower implements LiveSource, Member {
  readonly address: string;
  readonly #services: Services;
  readonly #feed: Feed;
  readonly #line: LiveLine;
  #hasRoom = true;
  /** It has not missed an event. */
  #isCurrent = false;
  #isOver = false;

  constructor(
    services: Services,
    feed: Feed,
    { address, line }: { readonly address: string; readonly line: LiveLine },
  ) {
    this.address = address;
    this.#services = services;
    this.#feed = feed;
    this.#line = line;
    services.waiters.take(this);
    feed.add(this);
  }

  take({ all, news }: { readonly all: Uint8Array; readonly news: Uint8Array }): void {
    const isFirst = !this.#isCurrent;
    this.#isCurrent = this.#hasRoom;
    if (this.#hasRoom)
      this.#hasRoom = this.#line.write(isFirst ? Buffer.concat([greeting, all]) : news);
  }

  drained(): void {
    this.#hasRoom = true;
  }

  /** Idempotent: there are too many. */
  drop(): void {
    if (this.#isOver) return;
    this.left();
    this.#line.end();
  }

  /** Idempotent. */
  left(): void {
    this.#isOver = true;
    this.#services.waiters.leave(this);
    this.#feed.remove(this);
  }
}
