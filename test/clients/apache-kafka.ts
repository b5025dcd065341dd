// Apache Kafka itself, from its published jars: a server to compare with, and its own tools and clients.
//
// Promise: jars come once, by Maven, below node_modules; whoever lacks Java or Maven hears so. A server is one node with
// Kafka's defaults, its folder and ports are its own, and it ends with stop().

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { sparePort } from "../../src/testing/spare-port.ts";
import { installOnce, isInstalled } from "./install-once.ts";

export const kafkaVersion = "4.4.0";

const cache = join(import.meta.dir, "../../node_modules/.cache/apache-kafka", kafkaVersion);

const artifacts = [
  ["org.apache.kafka", "kafka_2.13", kafkaVersion],
  ["org.apache.kafka", "kafka-tools", kafkaVersion],
  ["org.slf4j", "slf4j-simple", "1.7.36"],
] as const;

/** Java's class path with Kafka on it, or why there is none. */
export function kafkaClasses(): string | { readonly why: string } {
  return classesOf(cache, artifacts);
}

/** Its jars were brought before. */
export const hasKafka = (): boolean => isInstalled(cache);

/** The same for other packages of Maven's: everything that they need, in this folder. */
export function classesOf(
  folder: string,
  of: readonly (readonly [group: string, artifact: string, version: string, classifier?: string])[],
): string | { readonly why: string } {
  for (const tool of ["java", "mvn"])
    if (Bun.which(tool) === null) return { why: `${tool} is not installed` };
  const failure = installOnce(folder, () => {
    const dependencies = of.map(
      ([group, artifact, version, classifier = ""]) =>
        `<dependency><groupId>${group}</groupId><artifactId>${artifact}</artifactId><version>${version}</version><classifier>${classifier}</classifier></dependency>`,
    );
    writeFileSync(
      join(folder, "pom.xml"),
      `<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>rivulet</groupId><artifactId>classes</artifactId><version>1</version>
<dependencies>${dependencies.join("\n")}</dependencies></project>\n`,
    );
    const copy = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=lib"];
    const { exitCode, stdout } = Bun.spawnSync(copy, { cwd: folder, stdout: "pipe" });
    return exitCode === 0 ? null : { why: `${copy.join(" ")}: ${stdout.toString().slice(0, 300)}` };
  });
  return failure ?? join(folder, "lib/*");
}

export interface KafkaServer {
  /** "127.0.0.1:40123" */
  readonly address: string;
  readonly pid: number;
  /** From the start of the process until its port answered, ms. */
  readonly startMs: number;
  stop(): Promise<void>;
}

const readyMsMax = 120_000;

/** One node, fresh in `folder`, as Kafka ships it but for its place and the replicas of its own topics. */
export async function startKafka(classes: string, folder: string): Promise<KafkaServer> {
  return (await startKafkaNodes(classes, folder, 1))[0];
}

/** A cluster of so many, each broker and controller. */
export async function startKafkaNodes(
  classes: string,
  folder: string,
  count: number,
): Promise<readonly KafkaServer[]> {
  const controllers = await Promise.all(Array.from({ length: count }, () => sparePort()));
  return await Promise.all(
    controllers.map((_, at) =>
      startNode(classes, { folder: join(folder, `${at + 1}`), nodeId: at + 1, controllers }),
    ),
  );
}

interface NodePlace {
  readonly folder: string;
  /** From 1. */
  readonly nodeId: number;
  /** Ports of all nodes. */
  readonly controllers: readonly number[];
}

async function startNode(
  classes: string,
  { folder, nodeId, controllers }: NodePlace,
): Promise<KafkaServer> {
  const [port, controller] = [await sparePort(), controllers[nodeId - 1]];
  const address = `127.0.0.1:${port}`;
  mkdirSync(folder, { recursive: true });
  const config = join(folder, "server.properties");
  const isAlone = controllers.length === 1;
  const settings = {
    "process.roles": "broker,controller",
    "node.id": nodeId,
    ...(isAlone
      ? { "controller.quorum.bootstrap.servers": `127.0.0.1:${controller}` }
      : {
          "controller.quorum.voters": controllers
            .map((one, at) => `${at + 1}@127.0.0.1:${one}`)
            .join(),
        }),
    listeners: `PLAINTEXT://${address},CONTROLLER://127.0.0.1:${controller}`,
    "advertised.listeners": `PLAINTEXT://${address}`,
    "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT",
    "log.dirs": join(folder, "logs"),
    "offsets.topic.replication.factor": 1,
    "transaction.state.log.replication.factor": 1,
    "transaction.state.log.min.isr": 1,
    "share.coordinator.state.topic.replication.factor": 1,
    "share.coordinator.state.topic.min.isr": 1,
  };
  const lines = Object.entries(settings).map(([name, value]) => `${name}=${value}\n`);
  writeFileSync(config, lines.join(""));
  const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
  const format = [
    "format",
    ...(isAlone ? ["--standalone"] : []),
    "-t",
    "MkU3OEVBNTcwNTJENDM2Qg",
    "-c",
    config,
  ];
  const storageTool = ["java", quiet, "-cp", classes, "kafka.tools.StorageTool"];
  const formatted = Bun.spawnSync([...storageTool, ...format]);
  if (formatted.exitCode !== 0)
    throw new Error(`Kafka could not format its folder: ${formatted.stderr.toString()}`);
  const startedAt = performance.now();
  // The heap and collector that its own start script asks for.
  const options = ["-Xmx1G", "-Xms1G", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", quiet];
  const child = Bun.spawn(["java", ...options, "-cp", classes, "kafka.Kafka", config], {
    stdout: "ignore",
    stderr: "ignore",
  });
  while (!(await answers(port))) {
    if (child.exitCode !== null) throw new Error(`Kafka ended with exit code ${child.exitCode}`);
    if (performance.now() - startedAt > readyMsMax) throw new Error("Kafka did not start");
    await Bun.sleep(20);
  }
  return {
    address,
    pid: child.pid,
    startMs: performance.now() - startedAt,
    async stop() {
      // The last node of a cluster would wait minutes for a controller to say goodbye to.
      child.kill("SIGKILL");
      await child.exited;
    },
  };
}

/** Somebody listens there. */
export async function answers(port: number): Promise<boolean> {
  try {
    const socket = await Bun.connect({ hostname: "127.0.0.1", port, socket: { data() {} } });
    socket.end();
    return true;
  } catch {
    return false;
  }
}
