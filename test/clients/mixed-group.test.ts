import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { startCluster, type TestCluster } from "../../src/testing/index.ts";
import { kafkaClasses } from "./apache-kafka.ts";
import { pythonWith } from "./python.ts";

const python = pythonWith("confluent-kafka==2.16.0");
if (typeof python !== "string") console.error(`skipped: librdkafka: ${python.why}`);

const interpreter = typeof python === "string" ? python : "";

const classes = kafkaClasses();
if (typeof classes !== "string") console.error(`skipped: Kafka's own consumers: ${classes.why}`);

const classPath = typeof classes === "string" ? classes : "";

const loops = 10;
const partitions = 2 * (loops + 2);

/** Everybody has two partitions. */
async function untilShared(cluster: TestCluster): Promise<void> {
  for (;;) {
    const { members = [] } = (await (await cluster.fetch("/v1/groups/mixed")).json()) as {
      readonly members?: readonly { partitions: { partitions: number[] }[] }[];
    };
    const shares = members.map((one) => one.partitions.flatMap((of) => of.partitions).length);
    if (shares.length === loops + 2 && shares.every((share) => share === 2)) return;
    await Bun.sleep(100);
  }
}

/** A classic member and one of the new protocol. */
interface KafkaMembers extends Disposable {
  /** What they have read: "member value" for each record. */
  stop(): Promise<readonly string[]>;
}

function librdkafkaMembers(bootstrap: string): KafkaMembers {
  const command = [interpreter, join(import.meta.dir, "beside.py"), bootstrap, "orders", "mixed"];
  const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe", stderr: "ignore" });
  return {
    stop: async () => {
      void child.stdin.end();
      return (await new Response(child.stdout).text()).trim().split("\n");
    },
    [Symbol.dispose]: () => child.kill(),
  };
}

function javaMembers(bootstrap: string): KafkaMembers {
  const java = ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-cp", classPath];
  const tool = ["org.apache.kafka.tools.VerifiableConsumer", "--bootstrap-server", bootstrap];
  const options = [
    "--topic",
    "orders",
    "--group-id",
    "mixed",
    "--reset-policy",
    "earliest",
    "--verbose",
  ];
  const children = ["classic", "consumer"].map((protocol) =>
    Bun.spawn([...java, ...tool, ...options, "--group-protocol", protocol], { stderr: "ignore" }),
  );
  const outputs = Promise.all(children.map(({ stdout }) => new Response(stdout).text()));
  const kill = (): void => {
    for (const child of children) child.kill();
  };
  return {
    stop: async () => {
      kill();
      return (await outputs).flatMap((output, at) =>
        Array.from(output.matchAll(/"value":"(\d+)"/g), ([, value]) => `java-${at} ${value}`),
      );
    },
    [Symbol.dispose]: kill,
  };
}

async function shareGroup(startMembers: (bootstrap: string) => KafkaMembers): Promise<void> {
  await using cluster = await startCluster();
  await cluster.createTopic("orders", { partitions });
  using kafka = startMembers(cluster.kafka);
  const leaving = new AbortController();
  const { signal } = leaving;
  const seen: string[] = [];
  const members = Array.from({ length: loops }, (_, at) =>
    connect(cluster.node((at % 3) + 1).url)
      .group("mixed")
      .consume("orders", (order) => seen.push(`loop-${at} ${order.text()}`), { signal }),
  );
  await untilShared(cluster);
  const orders = Array.from({ length: 1_200 }, (_, n) => ({ key: `${n}`, value: `${n}` }));
  await cluster.send("orders", orders);
  await cluster.waitForLag("mixed", 0, { timeoutMs: 60_000 });
  leaving.abort();
  await Promise.all(members);
  seen.push(...(await kafka.stop()));
  const values = seen.map((line) => Number(line.split(" ")[1])).sort((a, b) => a - b);
  expect(values).toEqual(orders.map((_, n) => n));
  expect(new Set(seen.map((line) => line.split(" ")[0])).size).toBe(loops + 2);
}

describe("a classic member, one of the new protocol and ten fetch loops at three nodes share a group, and have each record once", () => {
  test.skipIf(interpreter === "")("librdkafka", () => shareGroup(librdkafkaMembers), 180_000);
  test.skipIf(classPath === "")("Java", () => shareGroup(javaMembers), 180_000);
});
