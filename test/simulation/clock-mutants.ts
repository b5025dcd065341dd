// Mutants of the time by which a node stamps, each killed by a test; those that seeds find are in drawn-mutants.ts.

import type { Mutant } from "./mutant-list.ts";

export const clockMutants: readonly Mutant[] = [
  {
    id: "a leader stamps entries by a clock that is off",
    file: "src/consensus/durable-log.ts",
    find: "Math.max(this.#parts.context.clock.now(), ",
    replace: "Math.max(this.#parts.context.world.now(), ",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "one clock moves the time from where the clocks agreed",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "Math.max(this.#confirmed, clocks[0])",
    replace: "clocks[0]",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "the first node's own stamps prove its clock right",
    file: "src/consensus/liveness/entry-times.ts",
    find: "logId !== controllerLogId && ",
    replace: "",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a node forgets at its start what time its logs prove",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "    if (proven > 0) this.witness(proven);",
    replace: "",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a node alone follows a clock that is set back behind its entries",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "return !isBehind(own, this.#floor);",
    replace: "return true;",
    test: "test/consensus/liveness/agreed-clock.test.ts",
  },
  {
    id: "a clock that is set after the boot stamps early for ten minutes",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: " || this.#world.uptime() < bootMsMax",
    replace: "",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a clock that once was behind the entries may leap ahead for ever",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "this.#newest - this.#world.monotonic()",
    replace: "this.#floor",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a clock that a peer has outvoted is followed when that is silent",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "    if (this.#hasHeard) return false;",
    replace: "",
    test: "test/consensus/liveness/agreed-clock.test.ts",
  },
  {
    id: "records expire by a leap that looks like a setting",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "this.#leap?.from ?? agreed",
    replace: "agreed",
    test: "test/consensus/liveness/agreed-clock.test.ts",
  },
  {
    id: "the end of a leap that was followed counts as a new leap",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "this.#leap?.from ?? this.#agreed",
    replace: "this.#agreed",
    test: "test/consensus/liveness/agreed-clock.test.ts",
  },
  {
    id: "an append is stamped before its leader knows the time",
    file: "src/partition/partition.ts",
    find: "    const submit = (): void => this.#appender.submit(this.#stamped(request), answer);",
    replace:
      "    this.#stamped(request); const submit = (): void => this.#appender.submit(request, answer);",
    test: "test/partition/partition.test.ts",
  },
  {
    id: "records keep the stamps of a node that booted alone with a wrong clock",
    file: "src/broker/produce.ts",
    find: "request.trusted && !stampTime",
    replace: "false",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "the first clock that is heard ends the comparison",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "if (this.#confirmed > -Infinity) this",
    replace: "if (this.#hasHeard) this",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a leader that was long alone stamps before it has compared its clock",
    file: "src/consensus/durable-log.ts",
    find: "clock.defersForOthers(resume)",
    replace: "clock.defers(resume)",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a member alone believes a clock that is behind its last write",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "    if (this.#isContradicted(own)) return this.#floor;",
    replace: "",
    test: "test/broker/wrong-clock.test.ts",
  },
  {
    id: "a member alone follows a stamp that nobody confirmed into the future",
    file: "src/consensus/liveness/agreed-clock.ts",
    find: "this.#written > -Infinity ? this.#written : this.#floor",
    replace: "this.#floor",
    test: "test/broker/wrong-clock.test.ts",
  },
];
