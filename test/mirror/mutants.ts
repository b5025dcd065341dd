// Plants one fault at a time, which the named test must find: bun test/mirror/mutants.ts

import { join } from "node:path";

const mutants: readonly (readonly [test: string, file: string, find: string, replace: string])[] = [
  ["log start", "mirror/committed-batches", "aborted.of(batch) === null", "true"],
  ["holes", "partition/appender", "header.lastOffsetDelta + 1", "header.recordCount || 1"],
  ["next page", "mirror/puller", "this.#comingEnds.set(log, end);", ""],
  ["next page", "mirror/puller", "sampleIn(this.#link, last)", "Promise.resolve(before)"],
  ["page that failed", "mirror/puller", "log.bounds().logEndOffset !== offset", "false"],
  ["page that failed", "mirror/puller", "this.#comingEnds.delete(log);", ""],
  ["many batches", "mirror/pages", "await nextTurn(world);", ""],
  ["placement", "mirror/source", "allows(rules, label)", "true"],
  ["deletions", "mirror/source", "owner?.originId !== position.originId", "!owner"],
  ["held back", "mirror/clients", "Math.min(one.offset", "Math.max(one.offset"],
  ["switch back", "mirror/source", "await withOffsets(shares, startOffsetsOf)", "[]"],
  ["not move back", "mirror/clients", "await startOffsetsOf(parts, groupId)", "[]"],
  ["left at the end", "mirror/clients", 'from: "earliest"', 'from: "latest"'],
  ["has begun at the end", "mirror/clients", "[...ahead, ...back]", "ahead"],
  ["not move back", "mirror/clients", "copies.get(one.topic)!.isReleased", "true"],
  ["rewound", "mirror/clients", "[...ahead, ...back]", "ahead"],
  ["offsets late", "mirror/clients", "!== owner!.epoch", "=== -1"],
  ["keep it ahead", "mirror/clients", "back.length === 0", "true"],
  ["holds up no other", "mirror/clients", "!lastingCodes.has(code)", "true"],
  ["just now", "mirror/clients", "!lastingCodes.has(code)", "false"],
  ["no lease", "broker/shares/share-offsets", "forget(groupId, places)", "forget(groupId)"],
  ["is to begin", "mirror/clients", "shares?.fromEarliest ?? []", "[]"],
  ["without share groups", "mirror/clients", "told.shares : null", "told.shares : told.shares"],
  ["switch waits", "partition/partition", "producers.firstOpenOffset === undefined", "true"],
  ["switch waits", "partition/partition", "this.#appender.seal.sealed &&", "false &&"],
  ["is behind", "mirror/supervisor", "lagOf(ends, { ends: final }) === 0", "true"],
  ["has lost", "mirror/divergence", "timestamp !== sample.timestamp", "false"],
  ["has lost", "mirror/supervisor", "!hasLost &&", ""],
  ["store is down", "mirror/source", 'code === "tier_unavailable"', "false"],
  ["lacks records", "mirror/supervisor", "isMoving && isNear", "isNear"],
  ["some objects", "mirror/source", "(await isOnDisk(asked, position))", "true"],
  ["late to follow", "mirror/ownership", "!== topic.owner!.revision", "=== -1"],
  ["promotion", "mirror/ownership", "from < end", "false"],
  ["slept", "partition/seal", "seal.sealed ? ownedElsewhere : null", "null"],
  ["slept", "partition/seal", "seal.sealed && seal.epoch === copiedIn", "true"],
  ["slept", "cluster/topic-owner", "(owner?.revision ?? 0) === revision", "true"],
  [
    "under faults",
    "mirror/source",
    "{ epoch, other: { ...to, url }, mirror }",
    "{ epoch, mirror }",
  ],
];

for (const [test, file, find, replace] of mutants) {
  const preload = join(import.meta.dir, "../levels/edited-source.ts");
  const victims = ["mirror", "queues", "tiered-source"].map((name) =>
    join(import.meta.dir, `${name}.test.ts`),
  );
  const { stderr } = Bun.spawnSync(
    [process.execPath, "test", "--preload", preload, ...victims, "-t", test],
    {
      env: { ...process.env, EDIT: JSON.stringify({ file: `src/${file}.ts`, find, replace }) },
    },
  );
  const isFound = stderr.includes("(fail)");
  console.log(isFound ? "found   " : "SURVIVED", file, find);
  if (!isFound) process.exitCode = 1;
}
