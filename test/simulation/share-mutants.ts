// Mutants of share groups: each names the test that must fail with it, which for some is their simulator.

import type { Mutant } from "./mutant-list.ts";

const simulator = "test/simulation/shares.test.ts";
const leases = "test/shares/leases.test.ts";

export const shareMutants: readonly Mutant[] = [
  {
    id: "shares: the start offset passes records that are leased",
    file: "src/shares/share-partition.ts",
    find: "this.#slots.keys().next().value ?? this.#end",
    replace: "this.#end",
    test: simulator,
  },
  {
    id: "shares: a successor takes what was not written down for done",
    file: "src/shares/share-partition.ts",
    find: "while (this.#end < batch.firstOffset) this.add(this.#end);",
    replace: "this.#end = batch.firstOffset;",
    test: simulator,
  },
  {
    id: "shares: an acknowledgement is not saved",
    file: "src/broker/shares/saved-state.ts",
    find: "const outcome = await write(progress);",
    replace: "const outcome = await write({ ...progress, stateBatches: [] });",
    test: simulator,
  },
  {
    id: "shares: a later record of a key passes an earlier one",
    file: "src/shares/acquisition.ts",
    find: "return first === offset;",
    replace: "return true;",
    test: simulator,
  },
  {
    id: "shares: a leader that is dropped wakes nobody",
    file: "src/broker/shares/led-share.ts",
    find: "    this.#whose.dropped();\n    this.#tellAll();",
    replace: "    this.#whose.dropped();",
    test: leases,
  },
  {
    id: "shares: a record is archived though its dead letter failed",
    file: "src/broker/shares/led-share.ts",
    find: "    return 0;",
    replace: "    return letters.length;",
    test: leases,
  },
  {
    id: "shares: an acknowledgement is answered before it is committed",
    file: "src/broker/shares/led-share.ts",
    find: "(await this.#follow()) ?? {",
    replace: "void this.#follow() ?? {",
    test: leases,
  },
  {
    id: "shares: a lease settles a later delivery",
    file: "src/shares/share-partition.ts",
    find: ' !== "acquired" || slot.terms!.holder !== holder',
    replace: ' !== "acquired"',
    test: leases,
  },
  {
    id: "shares: aborted records are leased",
    file: "src/broker/shares/taking.ts",
    find: " || aborted.of(batch) !== null",
    replace: "",
    test: leases,
  },
  {
    id: "shares: a waiter that is served does not wake the next",
    file: "src/broker/shares/waits.ts",
    find: "if (mayBeMore) wakeFirst(line);",
    replace: "",
    test: leases,
  },
  {
    id: "shares: a write from before new offsets counts",
    file: "src/shares/state-machine.ts",
    find: " || before.stateEpoch !== request.stateEpoch || before.leaderEpoch !== leaderEpoch",
    replace: "",
    test: "test/shares/state.test.ts",
  },
  {
    id: "shares: a deposed leader waits for its coordinator",
    file: "src/broker/shares/saved-state.ts",
    find: "if (!isLed()) return deposed;",
    replace: "",
    test: "test/shares/deposed-leader.test.ts",
  },
];
