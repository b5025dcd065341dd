// Mutants of what keeps two machines or processes of one node apart.

import type { Mutant } from "./mutant-list.ts";

const test = "test/simulation/late-registration.test.ts";

export const successorMutants: readonly Mutant[] = [
  {
    id: "successor: the late address of a dead process replaces its own",
    file: "src/cluster/node-registry.ts",
    find: "expected !== row.registeredAt || ",
    replace: "",
    test,
  },
  {
    id: "successor: at the original address it leaves the row as it is",
    file: "src/node/address-change.ts",
    find: "controller.state.nodes.size > 1",
    replace: "controller.state.nodes.size < 0",
    test,
  },
  {
    id: "successor: the late news of the machine that it has replaced counts",
    file: "src/cluster/node-registry.ts",
    find: " || incarnation !== row.controllerIncarnation",
    replace: "",
    test,
  },
  {
    id: "successor: it gets names that another machine has used",
    file: "src/cluster/member-service.ts",
    find: "node.registeredAt !== before.registeredAt || !isOn(node, request)",
    replace: "false",
    test,
  },
  {
    id: "successor: a refusal that it reads late proves a second process",
    file: "src/transport/peer-connection.ts",
    find: "return this.#askedAt - this.#occupiedAt",
    replace: "return this.#self.world.monotonic() - this.#occupiedAt",
    test: "test/transport/second-process.test.ts",
  },
];
