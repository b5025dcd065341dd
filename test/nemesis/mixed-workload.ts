// Every other kind of client at once, beside the plain HTTP of workload.ts.
//
//   writers of "events"   the SDK with keys and with sequences, librdkafka with sequences
//     and of "twins"      atomic commits; librdkafka's transactions, of which every fourth is aborted
//   readers of "events"   a tail at each door; one group with a member at each door; a classic group of kafkajs;
//                         an exactly-once copier at each door
//   "table"               compacted: updates and tombstones
//
// Promise: a client that fails is started again, as its owner would do, and its error is counted. Needs Python for librdkafka.
// Left to others: what must hold (mixed-checker.ts).

import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Kafka, logLevel, type LogEntry } from "kafkajs";
import { connect, RivuletError } from "../../edge/client/client.ts";
import { pythonWith } from "../clients/python.ts";
import {
  checkCopy,
  checkGroup,
  checkTable,
  checkTail,
  checkWrites,
  type Stored,
  type Update,
  type Write,
} from "./mixed-checker.ts";
import type { ClusterNode } from "./processes.ts";

type Doors = Pick<ClusterNode, "n" | "url" | "kafka">;

type Event = { readonly client: string } & (
  | ({ readonly kind: "write" } & Write)
  | ({ readonly kind: "read" } & Stored)
  | { readonly kind: "error"; readonly code: string }
  | { readonly kind: "stopped" }
);

const topics = ["events", "twins", "sdk-copies", "librdkafka-copies"];
const writers = [
  "sdk-keys",
  "sdk-sequences",
  "sdk-atomic",
  "librdkafka-producer",
  "librdkafka-transactions",
];
const compacted = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "delete.retention.ms": "5000",
};
/** For writers to end, and again for readers to catch up: longer than a session and a transaction's timeout. */
const settleMsMax = 120_000;
/** Enough for a rebalance and what led to it. */
const kafkajsLinesMax = 300;

export class MixedWorkload implements Disposable {
  /** By client and outcome. */
  readonly counts = new Map<string, number>();
  readonly #nodes: readonly Doors[];
  readonly #pauseMs: number;
  readonly #sdk: ReturnType<typeof connect>;
  readonly #events: Event[] = [];
  readonly #updates: Update[] = [];
  readonly #writing = new AbortController();
  readonly #reading = new AbortController();
  readonly #writers: Promise<void>[] = [];
  readonly #failures: string[] = [];
  readonly #kafkajsLog: LogEntry["log"][] = [];
  #printStacks: (() => void) | undefined;

  /** `pauseMs`: between two writes of one client. */
  constructor(nodes: readonly Doors[], pauseMs: number) {
    this.#nodes = nodes;
    this.#pauseMs = pauseMs;
    this.#sdk = connect(nodes.map(({ url }) => url));
  }

  async start(): Promise<void> {
    const shape = { partitions: 3, replicationFactor: Math.min(3, this.#nodes.length) };
    for (const topic of topics) await this.#sdk.admin.ensureTopic(topic, shape);
    await this.#sdk.admin.ensureTopic("table", { ...shape, configs: compacted });
    this.#writers.push(this.#startLibrdkafka());
    this.#startWriters();
    this.#startReaders();
    this.#startKafkajs();
  }

  /** Once the cluster is healed: ends the writers, and returns the violations that are left when readers had their time. */
  async judge(onLine: (line: string) => void): Promise<readonly string[]> {
    this.#writing.abort();
    const ended = await Promise.race([Promise.all(this.#writers), Bun.sleep(settleMsMax)]);
    if (ended === undefined) this.#failures.push("A writer does not get on");
    const deadline = performance.now() + settleMsMax;
    for (;;) {
      const violations = await this.#check();
      if (violations.length === 0) return this.#failures;
      if (performance.now() > deadline) {
        await this.#printClients(onLine);
        return [...this.#failures, ...violations];
      }
      onLine(`waiting for ${violations.length} checks, first ${violations[0]}`);
      await Bun.sleep(5_000);
    }
  }

  [Symbol.dispose](): void {
    this.#writing.abort();
    this.#reading.abort();
  }

  async #printClients(onLine: (line: string) => void): Promise<void> {
    this.#printStacks?.();
    for (const line of this.#kafkajsLog) onLine(JSON.stringify(line).slice(0, 1_000));
    for (const name of ["classic", "mixed"]) {
      const group = await this.#sdk.admin.describeGroup(name).catch(String);
      onLine(`group ${name} at ${new Date().toISOString()}: ${JSON.stringify(group)}`);
    }
  }

  /** Resolves when its writers have ended. */
  #startLibrdkafka(): Promise<void> {
    const python = pythonWith("confluent-kafka==2.16.0");
    if (typeof python !== "string") throw new Error(`Cannot run librdkafka: ${python.why}`);
    const servers = this.#nodes.map(({ kafka }) => kafka).join(",");
    const args = [join(import.meta.dirname, "kafka-clients.py"), servers, String(this.#pauseMs)];
    const child = spawn(python, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#writing.signal.addEventListener("abort", () => void child.stdin.write("stop\n"));
    this.#reading.signal.addEventListener("abort", () => void child.stdin.end());
    this.#printStacks = () => void child.stdin.write("stacks\n");
    return new Promise((resolve) => {
      child.on("exit", (code) => {
        this.#failures.push(`librdkafka's process ended with ${code}`);
        resolve();
      });
      createInterface(child.stdout).on("line", (line) => {
        const event = JSON.parse(line) as Event;
        if (event.kind === "stopped") resolve();
        else this.#note(event);
      });
    });
  }

  #startWriters(): void {
    const sdk = this.#sdk;
    const producer = sdk.producer({ idempotence: "producer" });
    const both = ["events", "twins"];
    this.#write("sdk-keys", ["events"], (value) => sdk.send("events", { key: value, value }));
    this.#write("sdk-sequences", ["events"], (value) =>
      producer.send("events", { key: value, value }),
    );
    this.#write("sdk-atomic", both, async (value) => {
      const receipts = await sdk.atomically(both.map((topic) => ({ topic, value })));
      return receipts[0];
    });
    this.#writers.push(this.#repeat("sdk-table", this.#writing.signal, () => this.#update()));
  }

  #write(
    client: string,
    to: readonly string[],
    send: (value: string) => Promise<Write["told"]>,
  ): void {
    let n = 0;
    const step = async (): Promise<void> => {
      const write = { kind: "write", client, value: `${client} ${n++}`, topics: to } as const;
      try {
        this.#note({ ...write, outcome: "acknowledged", told: await send(write.value) });
      } catch (thrown) {
        const isRefused = thrown instanceof RivuletError && thrown.sideEffects === "none";
        this.#note({ ...write, outcome: isRefused ? "refused" : "unknown" });
        throw thrown;
      }
    };
    this.#writers.push(this.#repeat(client, this.#writing.signal, step));
  }

  /** One that failed is sent again. Keys go out of use as the run goes on, so later updates do not hide early damage. */
  async #update(): Promise<void> {
    const n = this.#updates.length;
    const [key, value] = [`${Math.floor(n / 40)}/${n % 7}`, n % 3 === 2 ? null : `v${n}`];
    await this.#sdk.send("table", { key, value }, { idempotencyKey: `update-${n}` });
    this.#updates.push([key, value]);
    this.#count("sdk-table acknowledged");
  }

  #startReaders(): void {
    const [sdk, { signal }] = [this.#sdk, this.#reading];
    const note = (
      client: string,
      record: Omit<Stored, "value"> & { text(): string | null },
    ): void => {
      const { partition, offset } = record;
      this.#note({ kind: "read", client, partition, offset, value: record.text()! });
    };
    // A tail has to resume by itself: one that begins again fails its check.
    void this.#repeat("sdk-tail", signal, async () => {
      for await (const record of sdk.consume("events", { from: "earliest", signal }))
        note("sdk-tail", record);
    });
    void this.#repeat("sdk-member", signal, () =>
      sdk.group("mixed").consume("events", (record) => note("sdk-member", record), { signal }),
    );
    void this.#repeat("sdk-copier", signal, () =>
      sdk
        .group("sdk-copier")
        .consume(
          "events",
          ({ partition, value }, output) => output.send("sdk-copies", { partition, value }),
          { exactlyOnce: true, signal },
        ),
    );
  }

  #startKafkajs(): void {
    const [client, { signal }] = ["kafkajs-member", this.#reading];
    const brokers = this.#nodes.map(({ kafka }) => kafka);
    const keep = ({ log }: LogEntry): void => {
      if (this.#kafkajsLog.push(log) > kafkajsLinesMax) this.#kafkajsLog.shift();
    };
    const kafka = new Kafka({ brokers, logLevel: logLevel.DEBUG, logCreator: () => keep });
    const retry = { maxRetryTime: 1_000, restartOnFailure: () => Promise.resolve(false) };
    void this.#repeat(client, signal, async () => {
      const consumer = kafka.consumer({
        groupId: "classic",
        sessionTimeout: 10_000,
        maxWaitTimeInMs: 1_000,
        minBytes: 10_000,
        retry,
      });
      const crashed = new Promise<Error>(
        (resolve) =>
          void consumer.on(consumer.events.CRASH, ({ payload }) => resolve(payload.error)),
      );
      signal.addEventListener("abort", () => void consumer.disconnect().catch(() => undefined));
      await consumer.connect();
      await consumer.subscribe({ topic: "events", fromBeginning: true });
      await consumer.run({
        eachMessage: async ({ partition, message: { offset, value } }) =>
          this.#note({
            kind: "read",
            client,
            partition,
            offset: Number(offset),
            value: String(value),
          }),
      });
      throw await crashed;
    });
  }

  async #repeat(client: string, signal: AbortSignal, step: () => Promise<unknown>): Promise<void> {
    while (!signal.aborted) {
      await step().catch((thrown: unknown) => {
        const code = thrown instanceof RivuletError ? thrown.code : String(thrown).slice(0, 80);
        if (!this.#reading.signal.aborted) this.#note({ kind: "error", client, code });
      });
      await Bun.sleep(this.#pauseMs);
    }
  }

  #note(event: Exclude<Event, { kind: "stopped" }>): void {
    this.#events.push(event);
    if (event.kind === "error") this.#count(`${event.client} ${event.code}`);
    else this.#count(`${event.client} ${event.kind === "write" ? event.outcome : "read"}`);
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  async #check(): Promise<readonly string[]> {
    const logs = new Map<string, readonly Stored[]>();
    for (const topic of topics) logs.set(topic, await readAll(this.#nodes[0], topic));
    const events = logs.get("events")!;
    const of = (name: string) => this.#events.filter(({ client }) => client === name);
    const seenBy = (name: string) => of(name).filter((event) => event.kind === "read");
    const checks: Record<string, readonly string[]> = {
      "mixed group": checkGroup(["sdk-member", "librdkafka-member"].map(seenBy), events),
      "classic group": checkGroup([seenBy("kafkajs-member")], events),
    };
    for (const name of writers)
      checks[name] = checkWrites(
        of(name).filter((event) => event.kind === "write"),
        logs,
      );
    for (const door of ["sdk", "librdkafka"]) {
      checks[`${door}-tail`] = checkTail(seenBy(`${door}-tail`), events);
      checks[`${door}-copier`] = checkCopy(logs.get(`${door}-copies`)!, events);
    }
    for (const node of this.#nodes) {
      const table = (await readAll(node, "table")).map(({ key, value }) => [key, value] as const);
      checks[`table at node ${node.n}`] = checkTable(this.#updates, table);
      checks[`events at node ${node.n}`] = checkTail(await readAll(node, "events"), events);
    }
    return Object.entries(checks).flatMap(([name, found]) =>
      found.slice(0, 5).map((one) => `${name}: ${one}`),
    );
  }
}

/** The committed records of the node's own replicas. */
async function readAll({ url }: Doors, topic: string) {
  const sdk = connect(url, { headers: { "rivulet-consistency": "local" } });
  const all: (Stored & { readonly key: string })[] = [];
  for (let cursor = ""; ;) {
    const from = cursor === "" ? "earliest" : { cursor };
    const page = await sdk.read(topic, { from });
    if (page.cursor === cursor) return all;
    ({ cursor } = page);
    for (const record of page.records) {
      const { partition, offset, key } = record;
      all.push({ partition, offset, key: String(key), value: record.text()! });
    }
  }
}
