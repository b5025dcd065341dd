// A broker, and tasks that are started against it as if each were a process: with a client and a network of its own.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect, type Client, type ReadRecord } from "../../../edge/client/client.ts";
import { tags } from "../../../src/streams/runtime/changelog-format.ts";
import type { TaskReport } from "../../../src/streams/runtime/run-options.ts";
import { runTask, type TaskOptions } from "../../../src/streams/runtime/task.ts";
import { readViewRecord } from "../../../src/views/copy.ts";
import {
  startBroker,
  type TestBroker,
  type TestBrokerOptions,
} from "../../../src/testing/index.ts";
import { sleep, systemWorld } from "../../../src/world.ts";

/** What a request of a task is for. */
export type Step = "raise" | "token" | "check" | "restore" | "commit" | "input" | "other";

/** Stands between a task and the broker; `send` passes the request on. */
export type Network = (step: Step, send: () => Promise<Response>, url: URL) => Promise<Response>;

export type Start = Partial<TaskOptions> &
  Pick<TaskOptions, "graph"> & { readonly folder?: string; readonly network?: Network };

export interface Running {
  /** Settles as runTask() does. */
  readonly done: Promise<void>;
  readonly reports: readonly TaskReport[];
  readonly lines: readonly string[];
  /** In order. */
  stop(): Promise<void>;
  /** Nothing of it reaches the broker any more. */
  crash(): Promise<void>;
}

export interface Change<Row> {
  readonly id: string;
  readonly row: Row | null;
}

export class Rig implements AsyncDisposable {
  readonly broker: TestBroker;
  readonly client: Client;
  readonly folder = mkdtempSync(join(tmpdir(), "rivulet-streams-"));
  readonly #running: Running[] = [];

  constructor(broker: TestBroker) {
    this.broker = broker;
    this.client = connect(broker.url);
  }

  static async start(options?: TestBrokerOptions): Promise<Rig> {
    return new Rig(await startBroker(options));
  }

  run({ folder = "a", network = (_, send) => send(), ...options }: Start): Running {
    const [stopping, dead] = [new AbortController(), new AbortController()];
    const [reports, lines] = [[] as TaskReport[], [] as string[]];
    const client = connect(this.broker.url, {
      signal: dead.signal,
      retryMsMax: 0,
      fetch: async (url, init) =>
        network(await stepOf(url, init), () => fetch(url, init), new URL(url)),
    });
    const done = runTask({
      app: "bank",
      client,
      world: systemWorld,
      stateFolder: join(this.folder, folder),
      signal: stopping.signal,
      owns: () => Promise.resolve(true),
      log: (_, message) => lines.push(message),
      warn: (_, message) => message !== null && lines.push(message),
      report: (report) => reports.push(report),
      ...options,
    });
    done.catch(() => undefined);
    const stop = (): Promise<void> => (stopping.abort(), done);
    const running = { done, reports, lines, stop, crash: () => (dead.abort(), stop()) };
    this.#running.push(running);
    return running;
  }

  /** Every row that the view ever had, read from the changelog; null: a deletion. */
  async history<Row>(view: string, app = "bank"): Promise<Change<Row>[]> {
    const rows = [];
    for (const { key, value } of await readAll(this.client, `${app}-changelog`)) {
      const bytes = Buffer.from(key!);
      if (bytes[0] !== tags.view) continue;
      const read = readViewRecord({ key: bytes, value });
      if (read.view === view)
        rows.push({
          id: Buffer.from(read.key).toString(),
          row: read.row && (JSON.parse(read.row.json) as Row),
        });
    }
    return rows;
  }

  /** The view's rows by their keys, without them. */
  async rows(view: string, app = "bank"): Promise<Record<string, object>> {
    const last = new Map(
      (await this.history<{ key: string }>(view, app)).map(({ id, row }) => [id, row]),
    );
    return Object.fromEntries(
      [...last.values()].filter((row) => row !== null).map(({ key, ...row }) => [key, row]),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.allSettled(this.#running.map((one) => one.crash()));
    await this.broker[Symbol.asyncDispose]();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Of a topic that is not there: none. */
export async function readAll(client: Client, topic: string): Promise<ReadRecord[]> {
  const records: ReadRecord[] = [];
  const more = { maxRecords: 10_000, maxBytes: 8_000_000 };
  let page = await client.read(topic, more).catch(() => null);
  while (page !== null) {
    records.push(...page.records);
    if (
      page.partitions.every((one) => one.nextOffset >= (one.lastStableOffset ?? one.highWatermark))
    )
      break;
    page = await client.read(topic, { ...more, from: { cursor: page.cursor } });
  }
  return records;
}

export async function until(
  what: string,
  holds: () => boolean | Promise<boolean>,
  msMax = 45_000,
): Promise<void> {
  const end = systemWorld.monotonic() + msMax;
  while (!(await holds())) {
    if (systemWorld.monotonic() > end) throw new Error(`Waited ${msMax} ms for ${what}`);
    await sleep(systemWorld, 5);
  }
}

/** Until the task has committed so many records since it last took the shard. */
export const dealtWith = (task: Running, records: number): Promise<unknown> =>
  Promise.race([
    task.done,
    until(`${records} records`, () => (task.reports.at(-1)?.records ?? -1) >= records),
  ]);

async function stepOf(url: string, { method, body }: RequestInit): Promise<Step> {
  const { pathname } = new URL(url);
  if (pathname.startsWith("/v1/transactions/fences/")) return "raise";
  if (pathname.endsWith("/fence")) return "token";
  if (pathname === "/v1/transactions")
    return (await new Response(body).text()).startsWith('{"records":[]') ? "check" : "commit";
  if (!pathname.endsWith("/records")) return "other";
  if (!pathname.includes("-changelog/")) return pathname.includes("/view.") ? "other" : "input";
  return method === "POST" ? "commit" : "restore";
}
