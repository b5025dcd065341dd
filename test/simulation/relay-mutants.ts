// Mutants of copies that go through a near replica.

import type { Mutant } from "./mutant-list.ts";

export const relayMutants: readonly Mutant[] = [
  {
    id: "relays: a source sends entries that differ from the leader's",
    file: "src/consensus/relays.ts",
    find: "sumOf(packet) !== sum",
    replace: "sum < 0",
    test: "test/consensus/relays.test.ts",
  },
  {
    id: "relays: the leader waits for a source for ever",
    file: "src/consensus/relay-routes.ts",
    find: "(route.stalledAt ?? now)",
    replace: "now",
    test: "test/consensus/relays.test.ts",
  },
  {
    id: "relays: an order that did not leave counts as sent",
    file: "src/consensus/relay-routes.ts",
    find: "source, append))) return this.#rest(to);",
    replace: "source, append))) now.toFixed();",
    test: "test/consensus/relays.test.ts",
  },
];
