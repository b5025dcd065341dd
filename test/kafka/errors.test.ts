import { expect, test } from "bun:test";
import type { Call } from "../../src/kafka/api.ts";
import { listOffsets } from "../../src/kafka/apis/02-list-offsets.ts";
import { fetchErrorCode, groupErrorCode, produceErrorCode } from "../../src/kafka/errors.ts";
import { describeTopic } from "../../src/kafka/topic-metadata.ts";
import { noUuid } from "../../src/schema/field.ts";

const [corruptMessage, leaderNotAvailable, notLeaderOrFollower, kafkaStorageError] = [2, 5, 6, 56];

test.each([
  [3, "storage_failed", notLeaderOrFollower],
  [3, "storage_full", notLeaderOrFollower],
  [4, "storage_failed", kafkaStorageError],
] as const)("Produce %d reports %s as error %d", (version, code, error) => {
  expect(produceErrorCode({ code }, version)).toBe(error);
});

test.each([
  [5, "storage_failed", notLeaderOrFollower],
  [6, "storage_failed", kafkaStorageError],
  [12, "overloaded", notLeaderOrFollower],
  [12, "request_timed_out", notLeaderOrFollower],
  [12, "policy_violation", -1],
  [5, "storage_damaged", corruptMessage],
  [6, "storage_damaged", corruptMessage],
] as const)("Fetch %d reports %s as error %d", (version, code, error) => {
  expect(fetchErrorCode({ code }, version)).toBe(error);
});

test("a coordinator whose log is damaged sends its clients to look for another", () => {
  expect(groupErrorCode({ code: "storage_damaged" })).toBe(16);
});

test("ListOffsets reports a node with too many searches by a code that clients retry", async () => {
  const call = {
    may: () => true,
    signal: new AbortController().signal,
    budget: {
      each: <T>(all: T[], work: (one: T) => Promise<object>) => Promise.all(all.map(work)),
    },
    services: { records: { listOffsets: () => [{ ok: false, code: "overloaded" }] } },
  } as unknown as Call;
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, timestamp: 1 }] }];
  expect(await listOffsets.handle({ topics }, call)).toMatchObject({
    topics: [{ partitions: [{ errorCode: leaderNotAvailable }] }],
  });
});

test.each([
  ["request_timed_out", leaderNotAvailable],
  ["not_leader_or_follower", leaderNotAvailable],
  ["overloaded", leaderNotAvailable],
  ["storage_failed", kafkaStorageError],
])("Metadata reports a creation refused with %s as error %d", async (code, errorCode) => {
  const topics = { named: () => null, forWrite: () => ({ ok: false, code }) };
  const call = { may: () => true, services: { config: {}, broker: { topics } } } as unknown as Call;
  const how = { mayCreate: () => true, tellsRights: false, call };
  expect(await describeTopic({ name: "t", topicId: noUuid }, how)).toMatchObject({ errorCode });
});
