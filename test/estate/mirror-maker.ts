// MirrorMaker 2 between Apache Kafka and three nodes, both ways at once and exactly once, while each node is killed.
//
//   bun test/estate/mirror-maker.ts [--keep]
//
// Each side has a compacted topic "orders" and a group that has read some of it. Records, configs and the group's offsets
// must arrive at the other side.

import { join } from "node:path";
import { ConfigResourceTypes, Kafka, logLevel, type Admin } from "kafkajs";
import { sparePort } from "../../src/testing/spare-port.ts";
import { kafkaClasses, startKafka } from "../clients/apache-kafka.ts";
import { programClasses } from "../clients/java-programs.ts";
import { Flow, fromTopic, recordOf, toTopic, type Inlet, type Outlet } from "./flow.ts";
import { java, needed } from "./program.ts";
import { runTrial, type Settings, type Trial } from "./trial.ts";

const apache = needed(kafkaClasses());
const mirrorMaker = [
  ...java(needed(programClasses("mirror"))),
  "org.apache.kafka.connect.mirror.MirrorMaker",
];

const settings: Settings = {
  clusters: "kafka,rivulet",
  "kafka->rivulet.enabled": true,
  "rivulet->kafka.enabled": true,
  // Without a cluster's name these are silently ignored.
  ...each("kafka rivulet", ".exactly.once.source.support", "enabled"),
  ...each("kafka rivulet", ".plugin.discovery", "service_load"),
  ...each("kafka rivulet", ".consumer.isolation.level", "read_committed"),
  "dedicated.mode.enable.internal.rest": true,
  "sync.group.offsets.enabled": true,
  // Each side's own default: Kafka is one node here.
  "replication.factor": -1,
  ...each("config offset status", ".storage.replication.factor", -1),
  ...each("checkpoints heartbeats offset-syncs", ".topic.replication.factor", -1),
  ...each("emit.checkpoints sync.group.offsets sync.topic.configs", ".interval.seconds", 5),
  // Configs are copied only to topics that a refresh has seen.
  "refresh.topics.interval.seconds": 20,
};

await runTrial(async (trial) => {
  const server = await startKafka(apache, join(trial.folder, "kafka"));
  trial.resources.defer(() => server.stop());
  const sides = { kafka: clientOf(server.address), rivulet: clientOf(trial.kafka) };
  const admins = { kafka: sides.kafka.admin(), rivulet: sides.rivulet.admin() };
  await Promise.all(Object.values(admins).map((admin) => prepare(trial, admin)));
  const config = trial.properties("mirror-maker", {
    ...settings,
    "kafka.bootstrap.servers": server.address,
    "rivulet.bootstrap.servers": trial.kafka,
    listeners: `http://127.0.0.1:${await sparePort()}`,
  });
  trial.start({ name: "mirror-maker", command: [...mirrorMaker, config] });

  const flow = new Flow(
    trial,
    [await toKafka(sides.kafka), toTopic(trial, "orders")],
    [fromTopic(trial, "kafka.orders"), await fromKafka(trial, server.address)],
  );
  await flow.untilAdvanced();
  await trial.killEachNode(() => flow.untilAdvanced());
  await flow.finish();
  await expectMarkers(admins.rivulet, "kafka.orders");
  await expectMarkers(admins.kafka, "rivulet.orders");

  await Promise.all(Object.values(admins).map(change));
  await untilChanged(trial, admins.rivulet, "kafka.orders");
  await untilChanged(trial, admins.kafka, "rivulet.orders");
});

async function prepare(trial: Trial, admin: Admin): Promise<void> {
  const configEntries = [{ name: "cleanup.policy", value: "compact" }];
  const topics = [{ topic: "orders", numPartitions: 3, configEntries }];
  await trial.until("a side has its topic and group", async () => {
    await admin.createTopics({ topics });
    const partitions = [{ partition: 0, offset: "0" }];
    await admin.setOffsets({ groupId: "billing", topic: "orders", partitions });
    return true;
  });
  await admin.disconnect();
}

async function toKafka(kafka: Kafka): Promise<Inlet> {
  const producer = kafka.producer({ idempotent: true });
  await producer.connect();
  return (numbers) => producer.send({ topic: "orders", messages: numbers.map(recordOf) });
}

async function fromKafka(trial: Trial, address: string): Promise<Outlet> {
  const name = "rivulet.orders";
  // A consumer that came first would create it.
  const admin = clientOf(address).admin();
  await trial.until(`Kafka has ${name}`, async () => (await admin.listTopics()).includes(name));
  await admin.disconnect();
  const tool = `org.apache.kafka.tools.consumer.ConsoleConsumer --bootstrap-server ${address} --topic ${name} --from-beginning --isolation-level read_committed`;
  const consumer = trial.start({ name, command: [...java(apache), ...tool.split(" ")] });
  return { name, read: () => (consumer.output().match(/^\d+(?=\n)/gm) ?? []).map(Number) };
}

/** A copy that was written in transactions has more offsets than "orders", which holds as many records on both sides. */
async function expectMarkers(admin: Admin, copy: string): Promise<void> {
  await admin.connect();
  const endOf = async (topic: string) => Number((await admin.fetchTopicOffsets(topic))[0].high);
  if ((await endOf(copy)) <= (await endOf("orders"))) throw new Error(`${copy} has no markers`);
}

/** The topic gets one more config, and the group reads to its end. */
async function change(admin: Admin): Promise<void> {
  const configEntries = [
    { name: "cleanup.policy", value: "compact" },
    { name: "delete.retention.ms", value: "1234567" },
  ];
  const resources = [{ type: ConfigResourceTypes.TOPIC, name: "orders", configEntries }];
  await admin.alterConfigs({ validateOnly: false, resources });
  const partitions = await admin.fetchTopicOffsets("orders");
  await admin.setOffsets({ groupId: "billing", topic: "orders", partitions });
}

async function untilChanged(trial: Trial, admin: Admin, name: string): Promise<void> {
  await trial.until(`${name} has the configs of its source`, async () => {
    const resources = [{ type: ConfigResourceTypes.TOPIC, name }];
    const described = await admin.describeConfigs({ includeSynonyms: false, resources });
    const values = described.resources[0].configEntries.map(({ configValue }) => configValue);
    return values.includes("compact") && values.includes("1234567");
  });
  await trial.until(`the group has offsets in ${name}`, async () => {
    const [{ partitions }] = await admin.fetchOffsets({ groupId: "billing", topics: [name] });
    return partitions.filter(({ offset }) => Number(offset) > 0).length === 3;
  });
}

function clientOf(addresses: string): Kafka {
  const brokers = addresses.split(",");
  return new Kafka({ brokers, connectionTimeout: 10_000, logLevel: logLevel.NOTHING });
}

function each(names: string, suffix: string, value: number | string): Settings {
  return Object.fromEntries(names.split(" ").map((name) => [name + suffix, value]));
}
