import { expect, test } from "bun:test";
import { brokerSettingNames, parseBrokerSettings } from "../../src/cluster/broker-settings.ts";
import { groupDefaults } from "../../src/groups/settings.ts";

const settings = (given: Record<string, string>) => {
  const parsed = parseBrokerSettings(given);
  if (!parsed.ok) throw new Error(parsed.detail);
  return parsed.settings;
};

test("the defaults are Kafka's", () => {
  const { groups: _, ...others } = settings({});
  expect(others).toEqual({
    autoCreateTopics: true,
    deleteTopics: true,
    numPartitions: 1,
    replicationFactor: null,
    sessionMsMax: Infinity,
    secondVoter: false,
    stateBytesMax: 67_108_864,
    producerIdsMax: 200_000,
    registryBytesMax: 268_435_456,
    absentMs: { node: 15 * 60_000, region: 6 * 3_600_000 },
    moveBytesPerSecond: 50_000_000,
    replicaLagMsMax: 30_000,
    tierIntervalMs: 30_000,
    retentionCheckMs: 300_000,
    cleanerBackoffMs: 15_000,
    cleanerKeyBytesMax: 67_108_864,
    transactions: { timeoutMsMax: 900_000, idExpirationMs: 604_800_000 },
    topicDefaults: {},
  });
});

test("a synonym becomes the default of its topic config, in the config's unit", () => {
  expect(settings({ "log.retention.hours": "2" }).topicDefaults).toEqual({
    "retention.ms": "7200000",
  });
  expect(settings({ "log.retention.minutes": "-1" }).topicDefaults).toEqual({
    "retention.ms": "-1",
  });
  expect(settings({ "message.max.bytes": "10" }).topicDefaults).toEqual({
    "max.message.bytes": "10",
  });
});

test("of several synonyms the finest unit wins, as in Kafka", () => {
  const given = {
    "log.retention.hours": "0",
    "log.retention.ms": "5",
    "log.retention.minutes": "9",
  };
  expect(settings(given).topicDefaults).toEqual({ "retention.ms": "5" });
});

test.each<[Record<string, string>, string]>([
  [{ "auto.create.topic.enable": "true" }, "auto.create.topics.enable"],
  [{ "num.partitions": "0" }, "from 1"],
  [{ "log.local.retention.ms": "-3" }, "-2"],
  [{ "log.retention.hours": "1.5" }, "integer"],
  [{ "log.retention.hours": "0" }, "-1 keeps"],
  [{ "log.retention.ms": "0" }, "-1 keeps"],
  [{ "retention.ms": "1" }, "log.retention.ms"],
  [{ "group.max.session.timeout.ms": "5999" }, "group.min.session.timeout.ms (6000)"],
])("refuses %p", (given, part) => {
  const parsed = parseBrokerSettings(given);
  expect(parsed).toMatchObject({ ok: false, code: "invalid_config" });
  if (!parsed.ok) expect(parsed.detail).toContain(part);
});

test("every name is known once", () => {
  expect(new Set(brokerSettingNames).size).toBe(brokerSettingNames.length);
});

test("groups live by the same numbers where nobody sets any", () => {
  expect(groupDefaults).toMatchObject({ ...settings({}).groups });
  expect(settings({ "offsets.retention.minutes": "2" }).groups.offsetsRetentionMs).toBe(120_000);
});
