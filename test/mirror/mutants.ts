// Plants one fault at a time, which the named test must find: bun test/mirror/mutants.ts [REGEX of tests]

import { join } from "node:path";

const mutants: readonly (readonly [test: string, file: string, find: string, replace: string])[] = [
  ["log start", "mirror/committed-batches", "aborted.of(batch) === null", "true"],
  ["holes", "partition/appender", "header.lastOffsetDelta + 1", "header.recordCount || 1"],
  ["next page", "mirror/puller", "this.#comingEnds.set(log, end);", ""],
  ["next page", "mirror/puller", "lastIn(this.#link, last)", "Promise.resolve(before)"],
  ["page that failed", "mirror/puller", "log.bounds().logEndOffset !== offset", "false"],
  ["page that failed", "mirror/puller", "this.#comingEnds.delete(log);", ""],
  ["many batches", "mirror/pages", "await nextTurn(world);", ""],
  ["placement", "mirror/source", "allows(rules, label)", "true"],
  ["deletions", "mirror/source", "owner?.originId !== position.originId", "!owner"],
  ["held back", "mirror/groups", "Math.min(one.offset", "Math.max(one.offset"],
  ["switch back", "mirror/source", "groups: shares,", "groups: [],"],
  ["left at the end", "mirror/groups", 'from: "earliest"', 'from: "latest"'],
  ["has begun at the end", "mirror/groups", "return movesBack ||", "return"],
  ["not move back", "mirror/groups", "copyOf(one).isDue && isAhead", "isAhead"],
  ["rewound", "mirror/groups", "return movesBack ||", "return"],
  ["offsets late", "mirror/site", "!== owner!.epoch", "=== -1"],
  ["skips none", "mirror/groups", "held.get(one) ?? one.offset", "one.offset"],
  ["is new in such", "mirror/groups", "starts.get(one.partition)!", "0"],
  ["is refused while", "mirror/groups", "groupIds.length > 0", "false"],
  ["has no offset", "mirror/groups", " || isUnset(one)", ""],
  ["before the release", "mirror/supervisor", "else if (ahead.length > 0)", "else if (false)"],
  ["is named until", "mirror/supervisor", "isLast && !isNoted", "false && !isNoted"],
  ["is named until", "mirror/status", "owner.epoch <= leftIn", "true"],
  ["is named until", "mirror/groups", "isMirrored(state.topic(one.topic)!)", "true"],
  ["is named until", "mirror/groups", "?? Infinity) <= one.offset", "?? Infinity) < Infinity"],
  ["reads on", "mirror/groups", "?? Infinity) <= one.offset", "?? Infinity) < 0"],
  ["copy's log start", "mirror/groups", "floor: one.logStartOffset", "floor: 0"],
  ["a promotion moves", "mirror/mirrors", "moveBack(parts, groupsAheadOf(parts, name))", "[]"],
  ["is a queue's", "mirror/clients", '"group_id_not_found",', ""],
  ["ACLs late", "mirror/acls", "await checkSameOwners(parts, topics);", ""],
  ["ACLs late", "mirror/acls", "!parts.broker.controller.leads", "false"],
  ["ACLs late", "mirror/acls", "mirrorTable.replace(mirror, parts.mirror, parts.mirror),", ""],
  ["stands still", "mirror/puller", "void this.#stalls.write();", ""],
  ["left behind", "mirror/stalls", "b.at - a.at", "0"],
  ["silent store", "mirror/source", "tier.silence = refusal", "void 0"],
  ["holds up no other", "mirror/clients", "!lastingCodes.has(code)", "true"],
  ["just now", "mirror/clients", "!lastingCodes.has(code)", "false"],
  ["no lease", "broker/shares/share-offsets", "forget(groupId, places)", "forget(groupId)"],
  ["is to begin", "mirror/clients", "told.shares?.fromEarliest ?? []", "[]"],
  ["without share groups", "mirror/groups", "hasShareGroups(parts) ?", "true ?"],
  ["switch waits", "partition/partition", "producers.firstOpenOffset === undefined", "true"],
  ["switch waits", "partition/partition", "this.#appender.seal.sealed &&", "false &&"],
  ["is behind", "mirror/supervisor", "lagOf(ends, { ends: final }) === 0", "true"],
  ["no switch", "mirror/puller", "if (isLacking)", "if (false)"],
  ["no switch", "mirror/supervisor", "lacking.includes(true)", "false"],
  ["sets aside", "mirror/tails", "confirmed[at] < ownEnds[at]", "false"],
  ["have jumped", "mirror/divergence", "await isReplaced(parts, place, sample.offset)", "false"],
  ["has lost", "mirror/supervisor", "!hasLost && isReady", "isReady"],
  ["store is down", "mirror/source", 'refusal.code !== "tier_unavailable"', "true"],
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
    "{ epoch, other: { ...to, url }, mirror, expected }",
    "{ epoch, mirror }",
  ],
];

for (const [test, file, find, replace] of mutants) {
  if (!new RegExp(process.argv[2] ?? "").test(test)) continue;
  const preload = join(import.meta.dir, "../levels/edited-source.ts");
  const victims = ["mirror", "groups", "queues", "restored-source", "tiered-source"].map((name) =>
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
