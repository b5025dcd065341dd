// One group's life, drawn from a seed. Programs (programs.ts) come, close, die, subscribe anew, and restart with other topics
// or protocols; answers are lost, joins refused, topics come and grow, and the coordinator moves, between any two steps.
//
//   always        no partition has two owners; no living member hears a fatal error; offsets of what is read do not expire
//   when quiet    every subscribed partition has a reader, nobody reads anything else, and the group is stable
//
// Acts are short, and each ends in quiet: the next rebalance would hide what this one forgot. Nobody who lives misses a
// session, so nothing has to be forgiven. Left to others: pauses, disks and networks (test/simulation/groups.test.ts).

import { Stream } from "../world/random.ts";
import { Club } from "./club.ts";
import { ClassicProgram, NewProgram, type Program, type Reading, type Stage } from "./programs.ts";

const acts = 8;
const settings = {
  consumerSessionTimeoutMs: 10_000,
  offsetsRetentionMs: 5_000,
  sweepIntervalMs: 1_000,
};

export class Play implements Stage {
  readonly club = new Club({ orders: 3, audit: 2 }, settings);
  readonly story: unknown[][] = [];
  assignedAt = 0;
  readonly #programs = new Set<Program>();
  readonly #unreleased = new Set<string | null>();
  /** Of ten programs. */
  readonly #classic: number;
  readonly #static: number;
  /** What a classic program may know. One protocol is in all. */
  readonly #protocols: readonly (readonly string[])[];
  readonly #programsMax: number;
  readonly #random: Stream;
  #named = 0;
  /** When it was last seen settled, with members. */
  #livedAt = -Infinity;

  readonly #events: Readonly<Record<string, (one: Program) => void>> = {
    "another comes": () => this.#come(),
    closes: (one) => this.#close(one),
    dies: (one) => this.#die(one),
    "restarts as it was": (one) => {
      this.#close(one);
      this.#start(
        one instanceof NewProgram ? NewProgram : ClassicProgram,
        one.setup.instanceId,
        one,
      );
    },
    "restarts as another": (one) => {
      if (this.#random.below(10) === 0) this.#die(one);
      else this.#close(one);
      this.#start(this.#kind(), one.setup.instanceId);
    },
    subscribes: (one) => one.subscribe(this.#reading(one.constructor)),
    "loses its connection": (one) => one.disconnect(),
    "the coordinator moves": () => {
      this.club.trial.moveLeader();
      for (const one of this.#programs) one.disconnect();
    },
    "a topic comes or grows": () => {
      const name = this.#random.pick(["orders", "offers"]);
      this.club.topics.set(name, (this.club.topics.named(name)?.partitions ?? 0) + 1);
    },
    "a join is refused": () => {
      const joining = { memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000 };
      this.club.ask("consumerHeartbeat", { ...joining, memberId: "wrong", pattern: "(" });
      this.club.ask("joinGroup", { protocols: [] });
    },
  };

  constructor(seed: number) {
    this.#random = new Stream(seed, "play");
    this.#programsMax = this.#random.pick([1, 2, 2, 3, 3, 4]);
    this.#classic = this.#random.pick([0, 5, 7, 8, 8, 10]);
    this.#static = this.#random.pick([0, 5, 10]);
    const sticky = "cooperative-sticky";
    const both = ["range", sticky];
    this.#protocols = this.#random.pick([[[sticky]], [[sticky], both, both, both.toReversed()]]);
  }

  /** Throws at the first thing that does not hold. */
  run(): void {
    // A few kinds of events in each play meet one another more often than all in all.
    const names = [
      "another comes",
      "restarts as another",
      ...this.#random.some(Object.keys(this.#events), 3),
    ];
    for (let act = 0; act < acts; act += 1) {
      for (let left = this.#random.between(2, 5); left > 0; left -= 1) {
        if (this.#programs.size === 0) this.#come();
        const [name, one] = [this.#random.pick(names), this.#random.pick([...this.#programs])];
        this.story.push([one.setup.name, name]);
        this.#events[name](one);
        this.#advance();
        if (this.#random.below(5) === 0) this.#passSecond();
      }
      this.#settle();
      if (this.#programs.size > 0) this.#livedAt = this.club.trial.now;
      if (this.#random.below(4) === 0) for (const one of this.#programs) one.commit();
    }
  }

  #come(): void {
    if (this.#programs.size === this.#programsMax) return;
    this.#start(this.#kind(), this.#random.below(10) < this.#static ? `host${this.#named}` : null);
  }

  #kind() {
    return this.#random.below(10) < this.#classic ? ClassicProgram : NewProgram;
  }

  #start(
    Kind: typeof ClassicProgram | typeof NewProgram,
    instanceId: string | null,
    like?: Program,
  ): void {
    const setup = {
      protocols: this.#random.pick(this.#protocols),
      library: this.#random.pick(["java", "java", "librdkafka", "kafka-go"] as const),
      ...like?.setup,
      name: `m${(this.#named += 1)}`,
      instanceId,
      mayBeUnreleased: this.#unreleased.has(instanceId),
    };
    const program = new Kind(this, setup, like?.reading ?? this.#reading(Kind));
    this.story.push([Kind.name, setup, program.reading]);
    this.#programs.add(program);
    if (this.#random.chance(0.7)) this.#step(program);
  }

  #reading(Kind: object): Reading {
    if (Kind === NewProgram && this.#random.below(3) === 0)
      return { topics: [], pattern: this.#random.pick(["o.*", "a.*", ".*"]) };
    return {
      topics: this.#random.pick([["orders"], ["orders", "audit"], ["audit", "offers"]]),
      pattern: null,
    };
  }

  #close(one: Program): void {
    this.#programs.delete(one);
    one.close();
  }

  #die(one: Program): void {
    this.#programs.delete(one);
    if (one instanceof NewProgram && one.setup.instanceId !== null)
      this.#unreleased.add(one.setup.instanceId);
  }

  /** Into a rebalance: until so many members have heard of another epoch or assignment. Some speak in bursts. */
  #advance(): void {
    const all = [...this.#programs];
    let changes = this.#random.below(2 * all.length + 1);
    let [one] = all;
    for (let steps = 12 * all.length; steps > 0 && changes > 0; steps -= 1) {
      if (this.#random.chance(0.4)) one = this.#random.pick(all);
      const { epoch, has } = one;
      this.#step(one);
      if (one.epoch !== epoch || one.has.size > has.size) changes -= 1;
    }
  }

  #step(one: Program): void {
    one.step();
    for (const other of this.#programs)
      if (other !== one && !one.has.isDisjointFrom(other.has))
        throw new Error(`A partition has two owners: ${one.setup.name} and ${other.setup.name}`);
  }

  #passSecond(): void {
    for (const one of [...this.#programs, ...this.#programs]) this.#step(one);
    const committed = () => new Set(this.club.now("fetchOffsets").topics.map(({ topic }) => topic));
    const before = committed();
    const { answer: group } = this.club.ask("describeGroup");
    this.club.trial.pass(1_000);
    this.story.push(["a second passes"]);
    const wasJustLeft =
      group?.ok === true &&
      group.members.length === 0 &&
      this.club.trial.now - this.#livedAt < settings.offsetsRetentionMs;
    for (const topic of before.difference(committed()))
      if (wasJustLeft || (this.#unsettled() === null && this.#readers(topic).length > 0))
        throw new Error(`Offsets of a living group expire: ${topic}`);
  }

  #settle(): void {
    for (let seconds = 0, quiet = 0; quiet < 2; seconds += 1) {
      this.#passSecond();
      const why = this.#unsettled();
      quiet = why === null ? quiet + 1 : 0;
      if (why !== null && seconds > 50) throw new Error(why);
    }
  }

  #unsettled(): string | null {
    const { topics } = this.club;
    const all = [...this.#programs];
    for (const topic of topics.names()) {
      const readers = this.#readers(topic);
      const { partitions } = topics.named(topic)!;
      const owners = Array.from({ length: partitions }, (_, n) =>
        all.find(({ has }) => has.has(`${topic}:${n}`)),
      );
      if (owners.some((one) => one !== undefined && !readers.includes(one)))
        return `A member reads what it does not want: ${topic}`;
      if (readers.length > 0 && owners.includes(undefined))
        return `A partition has no reader: ${topic}`;
      if (partitions >= readers.length && readers.some(({ has }) => has.size === 0))
        return `A member gets no share: ${topic}`;
    }
    const { answer } = this.club.ask("describeGroup");
    return all.length === 0 || (answer?.ok === true && answer.state === "Stable")
      ? null
      : "The group is not stable";
  }

  #readers(topic: string): readonly Program[] {
    return [...this.#programs].filter((one) => one.wants(topic));
  }
}
