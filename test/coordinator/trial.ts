// A machine on a log in memory, with a clock that the test moves: for rules, without a replica.
//
//   const trial = new Trial(locks);
//   const first = trial.ask({ kind: "lock", ... });     first.answer: what it heard, or undefined while it waits
//   trial.pass(1_000);                                  deadlines come
//   trial.moveLeader();                                 the states are read again from the log; memory and waiters are gone
//
// Each record goes through its bytes; after every decision the states are compared with those of the log, and of a
// snapshot.

import { expect } from "bun:test";

import type { Decision, LogRecord, Machine, MachineTypes } from "../../src/coordinator/machine.ts";
import { StateTable } from "../../src/coordinator/state-table.ts";

export interface Asked<Answer> {
  /** undefined: it waits. */
  answer: Answer | undefined;
}

export class Trial<T extends MachineTypes> {
  /** All that was ever written. */
  readonly log: LogRecord[] = [];
  /** All that were ever begun. */
  readonly tasks: T["task"][] = [];
  /** Moment.now; Moment.time is this much behind the epoch of 2026. */
  now = 1_000;
  replicas = 1;
  /** The log's newest time, by a clock that was ahead: Moment.time stands still until then. */
  stampedTime = 0;
  readonly #machine: Machine<T>;
  #states = new StateTable<T["state"]>();
  /** As a follower has them, which reads the log's records one by one. */
  readonly #followed = new StateTable<T["state"]>();
  #memory: T["memory"];
  #deadlines = new Map<string, number>();
  #waiting: Asked<T["answer"]>[] = [];

  constructor(machine: Machine<T>) {
    this.#machine = machine;
    this.#memory = this.#takeOver();
  }

  get states(): StateTable<T["state"]> {
    return this.#states;
  }

  get memory(): T["memory"] {
    return this.#memory;
  }

  /** Deadlines by name. */
  get deadlines(): ReadonlyMap<string, number> {
    return this.#deadlines;
  }

  ask(request: T["request"]): Asked<T["answer"]> {
    const asked: Asked<T["answer"]> = { answer: undefined };
    const ticket = this.#waiting.push(asked) - 1;
    this.#take(this.#machine.decide(request, this.#moment(), ticket));
    return asked;
  }

  /** Lets time go by; what is due on the way is decided in order. */
  pass(ms: number): void {
    const until = this.now + ms;
    for (;;) {
      const due = [...this.#deadlines].sort(([, a], [, b]) => a - b).at(0);
      if (due === undefined || due[1] > until) break;
      const [name, at] = due;
      this.#deadlines.delete(name);
      this.now = Math.max(this.now, at);
      this.#take(this.#machine.expire(name, this.#moment()));
    }
    this.now = until;
  }

  /** Another node leads: what waited hears nothing any more. */
  moveLeader(): void {
    this.#machine.resign?.(this.#memory);
    this.#states = this.#folded(this.log);
    this.#waiting = [];
    this.#deadlines = new Map();
    this.#memory = this.#takeOver();
  }

  #takeOver(): T["memory"] {
    const { memory, deadlines = [] } = this.#machine.takeOver(this.#moment());
    this.#schedule(deadlines);
    return memory;
  }

  #moment() {
    const time = Math.max(this.stampedTime, Date.UTC(2026, 0) + this.now);
    return {
      states: this.#states,
      memory: this.#memory,
      time,
      now: this.now,
      replicas: this.replicas,
    };
  }

  #take(decision: Decision<T>): void {
    const {
      records = [],
      answers = [],
      immediateAnswers = [],
      deadlines = [],
      tasks = [],
    } = decision;
    this.tasks.push(...tasks);
    const machine = this.#machine;
    if (records.length > 0) {
      machine.apply(this.#states, records, { baseOffset: this.log.length });
      for (const bytes of records.map((record) => machine.encode(record))) {
        this.#apply(this.#followed, [bytes], this.log.length);
        this.log.push(bytes);
      }
    }
    for (const [ticket, answer] of [...immediateAnswers, ...answers]) {
      const asked = this.#waiting[ticket];
      expect(asked?.answer, `ticket ${ticket} is answered once`).toBeUndefined();
      if (asked !== undefined) asked.answer = answer;
    }
    this.#schedule(deadlines);
    if (records.length > 0) this.#compare();
  }

  #schedule(deadlines: readonly (readonly [name: string, at: number | null])[]): void {
    for (const [name, at] of deadlines)
      if (at === null) this.#deadlines.delete(name);
      else this.#deadlines.set(name, at);
  }

  /** fold(log) == live state == fold(snapshot). */
  #compare(): void {
    const live = new Map(this.#states.committed());
    expect(new Map(this.#followed.committed())).toEqual(live);
    const restored = new StateTable<T["state"]>();
    for (const [key, state] of live) {
      const bytes = Array.from(this.#machine.recordsOf(key, state), (record) =>
        this.#machine.encode(record),
      );
      this.#apply(restored, bytes, -1);
    }
    expect(new Map(restored.committed())).toEqual(live);
  }

  /** One by one: how records were batched makes no difference. */
  #folded(log: readonly LogRecord[]): StateTable<T["state"]> {
    const states = new StateTable<T["state"]>();
    log.forEach((record, offset) => this.#apply(states, [record], offset));
    return states;
  }

  #apply(states: StateTable<T["state"]>, bytes: readonly LogRecord[], baseOffset: number): void {
    const records = bytes.flatMap((record) => this.#machine.decode(record) ?? []);
    this.#machine.apply(states, records, { baseOffset });
  }
}
