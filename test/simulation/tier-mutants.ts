// Mutants of tiered storage (mutant-list.ts says what a mutant is).

import type { Mutant } from "./mutant-list.ts";

const test = "test/tier/tier.test.ts";

export const tierMutants: readonly Mutant[] = [
  {
    id: "tier: an upload is not read back",
    file: "src/tier/buckets.ts",
    find: "Buffer.compare(found, bytes) !== 0",
    replace: "false",
    test,
  },
  {
    id: "tier: a block is not checked",
    file: "src/tier/buckets.ts",
    find: " && crc32c(bytes) === range.sum",
    replace: "",
    test,
  },
  {
    id: "tier: a listing is believed",
    file: "src/tier/buckets.ts",
    find: "key.startsWith(prefix)",
    replace: "true",
    test,
  },
  {
    id: "tier: a copy of the folder deletes the original's objects",
    file: "src/tier/buckets.ts",
    find: "this.#claims.get(region)!.isSole",
    replace: "region !== null",
    test,
  },
  {
    id: "tier: a twin is forgotten when it restarts",
    file: "src/tier/claim.ts",
    find: "afterTwin: 2_880",
    replace: "afterTwin: 3",
    test,
  },
  {
    id: "tier: a request waits for ever",
    file: "src/tier/buckets.ts",
    find: "givenUp.reject(new Error(why));",
    replace: "",
    test,
  },
  {
    id: "tier: a sweep takes later terms",
    file: "src/tier/partition-tiering.ts",
    find: "if (term > this.#term) return false;",
    replace: "if (term > this.#term) return true;",
    test,
  },
  {
    id: "tier: a sweep takes uploads that its log never began",
    file: "src/tier/partition-tiering.ts",
    find: "serial <= (begun.get(writer) ?? 0)",
    replace: "true",
    test,
  },
  {
    id: "tier: an upload is committed in a later term",
    file: "src/tier/partition-tiering.ts",
    find: " && role.term === this.#term",
    replace: "",
    test,
  },
  {
    id: "tier: the disk is freed for a vanished object",
    file: "src/tier/partition-tiering.ts",
    find: "await buckets.verify(logId, object);",
    replace: ";",
    test,
  },
  {
    id: "tier: the disk is freed before the upload",
    file: "src/tier/partition-tiering.ts",
    find: "const end = this.#nextOffset;",
    replace: "const end = replica.highWatermark;",
    test,
  },
  {
    id: "tier: a deletion leaves the manifest alone",
    file: "src/partition/partition.ts",
    find: "wanted > (this.manifest?.startOffset ?? wanted)",
    replace: "false",
    test,
  },
  {
    id: "tier: old local records expire the tier",
    file: "src/partition/partition.ts",
    find: "tieredEnd(this.manifest) !== null",
    replace: "false",
    test,
  },
  {
    id: "tier: a cut beyond the objects leaves a gap",
    file: "src/partition/tier-manifest.ts",
    find: "offset <= (tieredEnd(manifest) ?? 0)",
    replace: "true",
    test,
  },
  {
    id: "tier: a snapshot lacks the manifest",
    file: "src/partition/partition-state.ts",
    find: "state.manifest ?? null",
    replace: "null",
    test,
  },
  {
    id: "tier: a start loads no manifest",
    file: "src/broker/tiering.ts",
    find: "tiered.length > 0",
    replace: "false",
    test,
  },
  {
    id: "tier: a topic is forgotten before its objects",
    file: "src/broker/retention.ts",
    find: "purged?.has(topicId) ?? true",
    replace: "true",
    test,
  },
  {
    id: "tier: placement.only binds no bucket",
    file: "src/broker/tier-rounds.ts",
    find: "only?.includes(region) ?? true",
    replace: "true",
    test,
  },
];
