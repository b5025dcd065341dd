import { expect, test } from "bun:test";
import { fetchErrorCode, produceErrorCode } from "../../src/kafka/errors.ts";

const [corruptMessage, notLeaderOrFollower, kafkaStorageError] = [2, 6, 56];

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
  [5, "storage_damaged", corruptMessage],
  [6, "storage_damaged", corruptMessage],
] as const)("Fetch %d reports %s as error %d", (version, code, error) => {
  expect(fetchErrorCode({ code }, version)).toBe(error);
});
