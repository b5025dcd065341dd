// The Java programs that are run against nodes, as Maven's packages. They come once, below node_modules.

import { join } from "node:path";
import { classesOf, kafkaVersion } from "./apache-kafka.ts";

const logging = ["org.slf4j", "slf4j-simple", "1.7.36"] as const;

export const javaPrograms = {
  streams: {
    version: kafkaVersion,
    packages: [
      ["org.apache.kafka", "kafka-streams", kafkaVersion],
      ["org.apache.kafka", "kafka-streams", kafkaVersion, "test"],
      ["org.apache.kafka", "kafka-streams", kafkaVersion, "test-fixtures"],
      ["org.apache.kafka", "kafka-clients", kafkaVersion, "test-fixtures"],
      logging,
    ],
  },
  "streams-driver": {
    version: kafkaVersion,
    packages: [["org.apache.kafka", "kafka-streams-test-utils", kafkaVersion], logging],
  },
  connect: {
    version: kafkaVersion,
    packages: [
      ["org.apache.kafka", "connect-runtime", kafkaVersion],
      ["org.apache.kafka", "connect-file", "4.3.1"],
      logging,
    ],
  },
  mirror: {
    version: "4.3.2",
    packages: [["org.apache.kafka", "connect-mirror", "4.3.2"], logging],
  },
  avro: { version: "1.12.2", packages: [["org.apache.avro", "avro", "1.12.2"]] },
  debezium: {
    version: "3.7.1",
    packages: [["io.debezium", "debezium-connector-postgres", "3.7.1.Final"]],
  },
  "debezium-engine": {
    version: "3.7.1",
    packages: [
      ["io.debezium", "debezium-embedded", "3.7.1.Final"],
      ["io.debezium", "debezium-connector-postgres", "3.7.1.Final"],
      ["io.debezium", "debezium-connector-mysql", "3.7.1.Final"],
      ["io.debezium", "debezium-connector-mariadb", "3.7.1.Final"],
      logging,
    ],
  },
  "debezium-mongodb": {
    version: "3.6.1",
    packages: [
      ["io.debezium", "debezium-embedded", "3.6.1.Final"],
      ["io.debezium", "debezium-connector-mongodb", "3.6.1.Final"],
      logging,
    ],
  },
  spark: {
    version: "4.3.0",
    packages: [
      ["org.apache.spark", "spark-sql_2.13", "4.3.0"],
      ["org.apache.spark", "spark-sql-kafka-0-10_2.13", "4.3.0"],
    ],
  },
  flink: {
    version: "2.2.1",
    packages: [
      ["org.apache.flink", "flink-streaming-java", "2.2.1"],
      ["org.apache.flink", "flink-clients", "2.2.1"],
      ["org.apache.flink", "flink-connector-base", "2.2.1"],
      ["org.apache.flink", "flink-connector-kafka", "5.0.0-2.2"],
      logging,
    ],
  },
} as const;

/** Java's class path with the program on it, or why there is none. */
export function programClasses(name: keyof typeof javaPrograms): ReturnType<typeof classesOf> {
  const { version, packages } = javaPrograms[name];
  const folder = join(import.meta.dir, "../../node_modules/.cache/maven", `${name}-${version}`);
  return classesOf(folder, packages);
}

/** Opens the packages that Spark and Flink look into and Java closes by itself. */
export const engineOptions: readonly string[] = [
  "java.lang",
  "java.lang.invoke",
  "java.lang.reflect",
  "java.io",
  "java.net",
  "java.nio",
  "java.util",
  "java.util.concurrent",
  "sun.nio.ch",
].map((name) => `--add-opens=java.base/${name}=ALL-UNNAMED`);
