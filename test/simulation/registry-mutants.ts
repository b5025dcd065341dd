// Mutants of the schema registry: each names the test that must fail with it.

import type { Mutant } from "./mutant-list.ts";

const test = "test/simulation/registry.test.ts";
const file = "src/broker/folded-log.ts";

export const registryMutants: readonly Mutant[] = [
  {
    id: "registry: appends at any offset",
    file: "src/broker/conditional-append.ts",
    find: "{ expectedOffset: offset }",
    replace: "{}",
    test,
  },
  { id: "registry: reads its own replica", file, find: '"linearizable"', replace: '"local"', test },
  {
    id: "registry: folds on over compacted tombstones",
    file,
    find: "records.length < next - fold.offset",
    replace: "false",
    test,
  },
  {
    id: "registry: folds a replica that was away",
    file,
    find: "log.atLeader(verbs.fetch, ",
    replace: "log.fetch(",
    test,
  },
  {
    id: "registry: forgets the highest id",
    file: "src/registry/state.ts",
    find: "value?.maxId ?? 0",
    replace: "0",
    test,
  },
  {
    id: "registry: leaves other spellings of a key",
    file: "src/registry/state.ts",
    find: "key !== text.key",
    replace: "false",
    test: "test/registry/topic.test.ts",
  },
];
