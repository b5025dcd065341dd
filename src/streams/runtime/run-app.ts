// An app in the user's own process: it joins the others of its name, runs the shards that it is given, and with none stands by.
//
// Promise: any number of such processes may run, on one machine or many; each input record counts once.

import { join } from "node:path";
import process from "node:process";
import { connect, type Client } from "../../../edge/client/client.ts";
import type { Graph } from "../../dataflow/graph.ts";
import { messageOf } from "../../errors.ts";
import { lockFolder, type FolderLock } from "../../journal/folder-lock.ts";
import { fetchTrusting } from "../../tls/trust.ts";
import { keepProcessAlive, pause, systemWorld } from "../../world.ts";
import { openChangelog } from "./changelog.ts";
import { heartbeatMs, Membership } from "./membership.ts";
import { checkRunnable, type RunOptions } from "./run-options.ts";
import { mayPass, runTask, standBy, type Task } from "./task.ts";
import { withDeadline } from "./waiting.ts";

type Common = Omit<Task, "shard" | "signal" | "owns">;

interface Role {
  readonly kind: "owner" | "standby";
  readonly end: AbortController;
  /** Never rejects. */
  readonly done: Promise<void>;
}

const patienceMs = 10_000;

/** See App.run(). */
export async function runApp(
  { name: app, graph }: { name: string; graph: Graph },
  options: RunOptions,
): Promise<void> {
  if (typeof Iterator === "undefined")
    throw new TypeError(`Cannot run ${app}: it needs Bun, Deno, or Node 22`);
  const shards = checkRunnable({ name: app, graph }, options);
  const {
    log = (level, message) =>
      console.error(`${app}: ${level === "info" ? "" : `${level}: `}${message}`),
  } = options;
  const { folder, lock } = freeFolder(join(options.stateFolder ?? ".rivulet-state", app));
  const interrupted = new AbortController();
  const interrupt = (): void => interrupted.abort();
  const names = options.signal === undefined ? (["SIGINT", "SIGTERM"] as const) : [];
  const letExit = keepProcessAlive();
  for (const name of names) process.once(name, interrupt);
  try {
    const own = {
      app,
      graph,
      shards,
      log,
      warn: warningsTo(log),
      stateFolder: folder,
      world: systemWorld,
    };
    await new Roles({ ...options, ...own, client: clientOf(options, own.warn) }).play(
      options.signal ?? interrupted.signal,
    );
  } finally {
    for (const name of names) process.off(name, interrupt);
    letExit();
    lock.release();
  }
}

class Roles {
  readonly #common: Common;
  readonly #membership: Membership;
  readonly #roles = new Map<number, Role>();
  /** Its reason is what a task has failed with. */
  readonly #failed = new AbortController();

  constructor(common: Common) {
    this.#common = common;
    this.#membership = new Membership(common.client, common.app);
  }

  async play(given: AbortSignal): Promise<void> {
    const { world, warn } = this.#common;
    const signal = AbortSignal.any([given, this.#failed.signal]);
    try {
      for (let isOpen = false; !signal.aborted; await pause(world, heartbeatMs, signal)) {
        try {
          if (!isOpen)
            await this.#soon(signal, (soon) => openChangelog({ ...this.#common, shard: 0 }, soon));
          isOpen = true;
          this.#take(await this.#shards(signal));
          warn("group", null);
        } catch (error) {
          if (signal.aborted) break;
          if (!mayPass(error)) throw error;
          warn("group", unreached(error));
        }
      }
    } finally {
      for (const { end } of this.#roles.values()) end.abort();
      await Promise.all([...this.#roles.values()].map(({ done }) => done));
      await this.#soon(new AbortController().signal, (soon) => this.#membership.leave(soon));
    }
    this.#failed.signal.throwIfAborted();
  }

  #shards(signal: AbortSignal): Promise<readonly number[]> {
    return this.#soon(signal, (soon) => this.#membership.shards(soon));
  }

  #soon<T>(signal: AbortSignal, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return withDeadline(this.#common.world, { ms: patienceMs, signal }, work);
  }

  #take(owned: readonly number[]): void {
    const { shards, log } = this.#common;
    if (owned.length === 0 && this.#roles.get(0)?.kind !== "standby")
      log("info", "Standing by: another process runs it");
    for (let shard = 0; shard < shards; shard++) {
      const kind = owned.includes(shard) ? "owner" : owned.length === 0 ? "standby" : null;
      const before = this.#roles.get(shard);
      if (before?.kind === kind && !before.end.signal.aborted) continue;
      before?.end.abort();
      if (kind === null) continue;
      const end = new AbortController();
      const owns = async (): Promise<boolean> =>
        (await this.#shards(this.#failed.signal)).includes(shard);
      const task = { ...this.#common, shard, signal: end.signal, owns };
      // One after the other: both use the shard's file.
      const done = Promise.resolve(before?.done)
        .then(() => (kind === "owner" ? runTask(task) : standBy(task)))
        .then(
          () => end.abort(),
          (error: unknown) => this.#failed.abort(error),
        );
      this.#roles.set(shard, { kind, end, done });
    }
  }
}

const unreached = (error: unknown): string =>
  `Cannot reach the cluster, and keeps trying: ${messageOf(error)}`;

function clientOf({ client, url, token }: RunOptions, warn: Task["warn"]): Client {
  if (client !== undefined) return client;
  const { RIVULET_URL = "http://127.0.0.1:7480", RIVULET_TOKEN, RIVULET_CA } = process.env;
  return connect(url ?? RIVULET_URL, {
    token: (token ?? RIVULET_TOKEN) || undefined,
    // A deadline of ours ends its retries, and knows neither address nor reason. It waits once every node has failed.
    onRetry(error, delayMs) {
      if (error.code === "connection_failed" && delayMs > 0) warn("group", unreached(error));
    },
    ...(RIVULET_CA && { fetch: fetchTrusting(RIVULET_CA) }),
  });
}

/** Processes that were started in one place get a folder each, and after a restart one that is there. */
function freeFolder(parent: string): { folder: string; lock: FolderLock } {
  for (let slot = 0; ; slot++) {
    const folder = join(parent, String(slot));
    const taken = lockFolder(folder);
    if ("lock" in taken) return { folder, lock: taken.lock };
  }
}

/** Each is logged when it begins. */
function warningsTo(log: Task["log"]): Task["warn"] {
  const standing = new Set<string>();
  return (name, message) => {
    if (message === null) standing.delete(name);
    else if (!standing.has(name)) {
      standing.add(name);
      log("warn", message);
    }
  };
}
