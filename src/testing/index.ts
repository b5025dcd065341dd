// rivulet/test: a real broker inside a test, in milliseconds.
//
//   await using broker = await startBroker();          // in memory, on a free port
//   await broker.send("orders", { key: "o-1", value: { total: 12 } });
//   const [order] = await broker.waitFor("orders", 1);
//
// Promise: the same node as `rivulet start` runs, with the same HTTP door on a port of its own; nothing is left behind
// when it is disposed of, not even a folder that it made. Nothing is mocked.
// Left to others: test runners of Node and Deno, which get outside-bun.ts.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createMemoryStore } from "../journal/memory-store.ts";
import { startNode, type NodeOptions, type RunningNode } from "../node/node.ts";
import { version } from "../version.ts";
import { sparePort } from "./spare-port.ts";
import { checkOptions } from "./start-options.ts";
import { pageOrigins } from "./surroundings.ts";
import type { TestJobOptions } from "./test-jobs.ts";
import { TestClient } from "./test-client.ts";

export type { HeaderValue, NewRecord, Receipt, TopicOptions } from "../../edge/client/client.ts";
export { drive, type DrivenRecord, type Driver } from "../streams/drive.ts";
export type { ReadOptions, TestRecord } from "./records.ts";
export { startCluster, type TestCluster, type TestClusterOptions } from "./test-cluster.ts";
export type { TestNode } from "./test-node.ts";

export interface TestBrokerOptions {
  /** "memory" (default); "disk": a folder of its own, removed at the end; or a folder, which stays. */
  readonly storage?: "memory" | "disk" | { readonly dir: string };
  /** 0 (default): a free port. */
  readonly port?: number;
  /** Broker settings under Kafka's names, e.g. {"num.partitions": "3"}. */
  readonly settings?: Readonly<Record<string, string>>;
  /** Pages that may call it, as --cors-origin names them. Left out: the test's own, where it has a DOM. */
  readonly corsOrigins?: readonly string[];
  /** What connectors and apps may use, as the flags of `rivulet start` of the same names. */
  readonly jobs?: TestJobOptions;
}

/** Starts a broker. Rejects with Fault for wrong options and with Error when the folder is in use. */
export async function startBroker(options: TestBrokerOptions = {}): Promise<TestBroker> {
  checkOptions("broker", options);
  const setup = setupOf(options);
  try {
    const port = options.port || (await sparePort());
    return new TestBroker(setup, await startOn(setup, port, await sparePort()));
  } catch (fault) {
    if (setup.scratch !== null) rmSync(setup.scratch, { recursive: true, force: true });
    throw fault;
  }
}

/** What stays the same over a restart. */
interface Setup {
  readonly storage: NodeOptions["storage"];
  readonly settings: Readonly<Record<string, string>>;
  readonly jobs: TestJobOptions;
  readonly corsOrigins: readonly string[];
  /** A folder to remove at the end, or null. */
  readonly scratch: string | null;
}

function setupOf(options: TestBrokerOptions): Setup {
  const { storage = "memory", settings = {}, jobs = {}, corsOrigins = pageOrigins() } = options;
  const given = { settings, jobs, corsOrigins, scratch: null };
  if (storage === "memory") return { ...given, storage: { memory: createMemoryStore() } };
  if (storage !== "disk") return { ...given, storage };
  const scratch = mkdtempSync(join(tmpdir(), "rivulet-test-"));
  return { ...given, storage: { dir: scratch }, scratch };
}

async function startOn(
  { storage, settings, jobs, corsOrigins }: Setup,
  port: number,
  kafkaPort: number,
): Promise<RunningNode> {
  const http = { host: "127.0.0.1", port, loopback: true };
  const listen = { host: "127.0.0.1", port: kafkaPort };
  const kafka = { listen, advertise: null, isMovable: false };
  const node = await startNode({ storage, http, kafka, version, settings, jobs, corsOrigins });
  if (!("heldBy" in node)) return node;
  throw new Error(`Cannot start: process ${node.heldBy?.pid ?? "?"} uses the data folder`);
}

export class TestBroker extends TestClient implements AsyncDisposable {
  readonly #setup: Setup;
  #node: RunningNode;

  /** @internal */
  constructor(setup: Setup, node: RunningNode) {
    super();
    this.#setup = setup;
    this.#node = node;
  }

  /** "http://127.0.0.1:20123" */
  override get url(): string {
    return this.#node.url;
  }

  get port(): number {
    return this.#node.port;
  }

  /** What a Kafka client takes as `bootstrap.servers`: "127.0.0.1:20124". */
  get kafka(): string {
    return this.#node.kafka ?? "";
  }

  /** Stops in order and starts again on the same disk and port. In memory too: the disk outlives the node. */
  async restart(): Promise<void> {
    const { port } = this.#node;
    const kafkaPort = Number(this.kafka.split(":").at(-1));
    await this.#node.stop({ graceMs: 0 });
    this.#node = await startOn(this.#setup, port, kafkaPort);
  }

  /** Stops it and removes the folder that it made; `await using` does that too. */
  async stop(): Promise<void> {
    await this.#node.stop({ graceMs: 0 });
    if (this.#setup.scratch !== null) rmSync(this.#setup.scratch, { recursive: true, force: true });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}
