import { describe, expect, test } from "bun:test";

import { AgreedClock, leapMsMin } from "../../../src/consensus/liveness/agreed-clock.ts";

const [minute, day] = [60_000, 86_400_000];
const birth = 1_700_000_000_000;

const setTimer = () => ({ cancel: () => undefined });

/** A machine whose clocks a test sets, and the others that it hears. */
class Machine {
  awake = 0;
  asleep = 0;
  /** The wall clock against the right time. */
  ahead: number;
  readonly faults: (string | null)[] = [];
  readonly clock: AgreedClock;

  constructor({ ahead = 0, newest = 0, proven = 0, uptime = day } = {}) {
    this.ahead = ahead;
    this.clock = new AgreedClock({
      world: {
        now: () => this.truth + this.ahead,
        monotonic: () => this.awake,
        uptime: () => Math.floor((uptime + this.awake + this.asleep) / 1_000) * 1_000,
        setTimer,
      },
      newest,
      proven,
      onFault: (fault) => void this.faults.push(fault),
    });
    this.clock.countBy(String);
  }

  get truth(): number {
    return birth + this.awake + this.asleep;
  }
  /** How far the agreed time is from the right one. */
  get error(): number {
    return Math.abs(this.clock.now() - this.truth);
  }
  /** Beats of peers whose clocks are so far ahead. */
  hear(...ahead: readonly number[]): this {
    ahead.forEach((ms, i) => this.clock.hear(i + 2, this.truth + ms));
    return this;
  }
}

test("a member that boots with a wrong clock goes on from its newest entry until others are heard, or for ten seconds", () => {
  const world = {
    now: () => birth + 40 * day + awake,
    monotonic: () => awake,
    uptime: () => awake,
    setTimer,
  };
  let awake = 5_000;
  const faults: (string | null)[] = [];
  const start = (): AgreedClock =>
    new AgreedClock({
      world,
      newest: birth,
      peerIds: () => [2, 3],
      onFault: (fault) => void faults.push(fault),
    });
  const [alone, member] = [start(), start()];
  member.countBy(String);
  awake += 500;
  expect([alone.now(), member.now()]).toEqual([birth + 500, birth + 500]);
  // Every clock is ahead of the newest entry: that is nothing to show in a status.
  expect(alone.aheadMs).toBe(0);
  expect(alone.fault).toContain("40 days ahead of its last write, and no other node has confirmed");
  for (const peer of [2, 3]) member.hear(peer, birth + 1_000);
  expect(member.aheadMs).toBeGreaterThan(39 * day);
  expect(member.now()).toBe(birth + 1_000);
  awake += 10_000;
  expect([alone.now(), member.now()]).toEqual([world.now(), birth + 11_000]);
  expect(faults).toEqual([expect.stringContaining("40 days ahead of the other nodes' clocks")]);
});

test("two clocks that leap ahead by different amounts do not outvote the third", () => {
  const machine = new Machine().hear(0, 38 * day);
  machine.ahead = 23 * day;
  expect(machine.error).toBe(0);
  expect(machine.clock.fault).toContain("23 days ahead");
});

describe("a node among others", () => {
  const table: readonly (readonly [
    what: string,
    own: number,
    peers: number[],
    time: number,
    off: boolean,
  ])[] = [
    ["is right", 0, [0, 0], 0, false],
    ["is ahead of two others", 40 * day, [0, 0], 0, true],
    ["is behind two others", -40 * day, [0, 0], 0, true],
    ["hears one that is wrong", 0, [40 * day, 0], 0, false],
    ["is seconds ahead: nobody minds", 20_000, [0, 0], 20_000, false],
    ["is the later one of two", 2 * day, [0], 0, true],
    ["is the earlier one of two that know nothing else", 0, [2 * day], 0, false],
    ["is one of two later ones of four", 2 * day, [2 * day, 0, 0], 0, true],
  ];
  test.each(table)("%s", (_, own, peers, time, off) => {
    const machine = new Machine();
    machine.ahead = own;
    machine.hear(...peers);
    expect(machine.clock.now() - machine.truth).toBe(time);
    expect(machine.clock.fault !== null).toBe(off);
  });

  test.each([
    [0, -40],
    [-40, 0],
    [40, -40],
  ])(
    "goes on from where most agreed when it is %d days ahead and the only other %d",
    (own, other) => {
      const machine = new Machine().hear(0, 0);
      machine.clock.forget(3);
      machine.ahead = own * day;
      expect(machine.hear(other * day).error).toBe(0);
      expect(machine.clock.wall()).toBe(machine.truth);
    },
  );

  test.each([
    [0, -40],
    [-40, 0],
    [40, 0],
  ])("takes the earliest clock that its log allows, of %d and %d days ahead", (own, other) => {
    const machine = new Machine({ ahead: own * day });
    machine.clock.witness(birth - 8 * day);
    expect(machine.hear(other * day).error).toBe(0);
  });

  test.each([40, -5])(
    "does not go by its clock, %d days ahead, when the others fall silent",
    (own) => {
      const machine = new Machine({ ahead: own * day, newest: birth - 8 * day, uptime: minute });
      machine.hear(0, 0);
      for (const peer of [2, 3]) machine.clock.forget(peer);
      expect(machine.error).toBe(0);
    },
  );

  test.each([
    [0, [0, -40, -40]],
    [-40, [-40, 0, 0]],
  ])("takes a tie for no agreement when it is %d days ahead", (own, others) => {
    const machine = new Machine().hear(0, 0, 0);
    machine.ahead = own * day;
    expect(machine.hear(...others.map((days) => days * day)).error).toBe(0);
    expect(machine.clock.fault !== null).toBe(own !== 0);
  });

  test("keeps the time of all four when two were away, and come back behind", () => {
    const machine = new Machine().hear(0, 0, 0);
    for (const peer of [3, 4]) machine.clock.forget(peer);
    expect(machine.hear(0, -40 * day, -40 * day).error).toBe(0);
  });

  test("settles a tie after its start by its log", () => {
    expect(new Machine({ proven: birth - day }).hear(0, -40 * day, -40 * day).error).toBe(0);
  });

  test("learns from an entry that its machine stood still", () => {
    const machine = new Machine().hear(0, 0);
    machine.clock.forget(3);
    machine.clock.witness(birth + 8 * day);
    expect(machine.hear(8 * day).clock.now()).toBe(birth + 8 * day);
  });

  test("says how far its clock is off, and when it is right again, once each", () => {
    const machine = new Machine().hear(0, 0);
    machine.ahead = 40 * day;
    machine.hear(0, 0).hear(0, 0);
    machine.ahead = 0;
    machine.hear(0, 0);
    expect(machine.faults).toEqual([
      "this node's clock is 40 days ahead of the other nodes' clocks",
      null,
    ]);
  });

  test("keeps the time from the very moment at which its clock leaps", () => {
    const machine = new Machine().hear(0, 0);
    machine.ahead = 2 * day;
    expect(machine.error).toBeLessThan(minute);
  });
});

describe("a node alone", () => {
  test("does not follow a leap that is taken back", () => {
    const machine = new Machine();
    machine.ahead = 2 * day;
    expect(machine.error).toBeLessThan(minute);
    expect(machine.clock.fault).toContain("2 days ahead of where it was until it leapt");
    machine.awake += 3_000;
    machine.ahead = 0;
    expect(machine.error).toBe(0);
    expect(machine.clock.fault).toBeNull();
  });

  test("believes its clock when it stays where it leapt to: it was wrong before", () => {
    const machine = new Machine();
    machine.ahead = 2 * day;
    machine.clock.now();
    machine.awake += leapMsMin;
    expect(machine.clock.now()).toBe(machine.truth + 2 * day);
    expect(machine.clock.fault).toBeNull();
  });

  test.each([40, -40])("dates records by the later time after a leap of %d days", (days) => {
    // Either may be right, and records that are dated too early expire too early.
    const machine = new Machine();
    machine.ahead = days * day;
    expect(machine.clock.wall() - machine.truth).toBe(Math.max(days, 0) * day);
    expect(machine.error).toBe(0);
  });

  test("takes sleep for what it is", () => {
    const machine = new Machine();
    machine.asleep = 12 * 60 * minute;
    expect(machine.error).toBeLessThan(minute);
    expect(machine.faults).toEqual([]);
  });

  test.each([40 * day, -birth])(
    "follows at once when the clock of its boot, %d ms ahead, is set right",
    (ahead) => {
      const machine = new Machine({ ahead, newest: birth - 8 * day });
      machine.ahead = 0;
      expect(machine.error).toBe(0);
    },
  );

  test("follows a leap ahead soon after the boot at once, and lets nothing expire by it for ten minutes", () => {
    const machine = new Machine({ ahead: -8 * day, newest: birth - 8 * day, uptime: minute });
    machine.ahead = 0;
    expect(machine.error).toBe(0);
    machine.awake += leapMsMin - 1;
    expect(machine.clock.fault).toContain("8 days ahead of where it was");
    machine.awake += 1;
    expect(machine.clock.fault).toBeNull();
  });

  test("follows at once when a leap that it took for a setting is taken back, also after sleep", () => {
    const machine = new Machine({ newest: birth - 8 * day });
    machine.ahead = -5 * day;
    machine.clock.now();
    machine.asleep += day;
    machine.ahead = 0;
    expect(machine.error).toBe(0);
    expect(machine.clock.fault).toBeNull();
  });

  test("follows a clock that is set back after ten minutes, and one that drifts", () => {
    const machine = new Machine();
    machine.ahead = -day;
    expect(machine.error).toBe(0);
    machine.awake += leapMsMin;
    expect(machine.clock.now()).toBe(machine.truth - day);
    for (let i = 0; i < 100; i += 1) {
      machine.ahead += 10_000;
      expect(machine.clock.now()).toBe(machine.truth + machine.ahead);
    }
  });
});

test("of two nodes the one whose clock is right gives records no timestamps by the other's", () => {
  const [right, days40] = [1_800_000_000_000, 40 * 86_400_000];
  let now = right;
  const clock = new AgreedClock({
    world: { now: () => now, monotonic: () => 0, uptime: () => 0, setTimer },
  });
  clock.countBy(String);
  clock.hear(2, right - days40);
  expect(clock.wall()).toBe(right);
  expect(clock.fault).not.toBeNull();
  clock.hear(2, right);
  now += days40;
  expect(clock.wall()).toBe(right);
});

test("peers that are heard before their machines are known confirm nothing", () => {
  const world = { now: () => birth, monotonic: () => 0, uptime: () => 0, setTimer };
  const clock = new AgreedClock({ world });
  for (const peer of [2, 3]) clock.hear(peer, birth + 40 * day);
  clock.countBy(() => "one machine");
  clock.compare();
  expect(clock.now()).toBe(birth);
});

test("one slow peer does not date the records of a machine that has slept", () => {
  const machine = new Machine().hear(-8 * day);
  expect(machine.clock.wall()).toBe(machine.truth);
  machine.asleep += day;
  expect(machine.clock.wall()).toBe(machine.truth);
});

test("a sleep is not added to a time that was heard after it", () => {
  const machine = new Machine();
  machine.asleep += day;
  machine.clock.hear(2, birth + day);
  expect(machine.clock.peerAheadMs(2)).toBe(0);
});

test("a sleep is not added to an entry that came after it: one fast clock would be followed", () => {
  const machine = new Machine().hear(0, day);
  machine.clock.forget(2);
  machine.asleep += day;
  machine.clock.witness(machine.truth);
  expect(machine.error).toBe(0);
});
