// One shard of an app at work, exactly once: an epoch's outputs, its state and its input positions are one commit in the log.
//
//   do I own it? -> fence -> file + the changelog's tail -> [ gather -> commit -> file, behind ]*
//        ^-------------- fenced, or no answer: forget all that is not in the file --------'
//
// Promise: whatever fails, and however many believe that they own the shard, each input record counts once. Nothing in
// memory survives a doubt: the positions in the changelog tell whether the last epoch counted.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { RivuletError, type Client } from "../../../edge/client/client.ts";
import { hasCode } from "../../jobs/client-errors.ts";
import { isDamaged, messageOf } from "../../errors.ts";
import { pause, type World } from "../../world.ts";
import { openChangelog, type Shard } from "./changelog.ts";
import { checkShape } from "./compatibility.ts";
import type { Processing } from "./epochs.ts";
import { Search } from "./failures.ts";
import { EpochRefused, Ownership, shapeOf } from "./ownership.ts";
import type { AppSettings, RunOptions } from "./run-options.ts";
import { StateFile } from "./state-file.ts";
import type { ViewLayout } from "./view-row.ts";

export interface TaskOptions
  extends Processing, Pick<AppSettings, "shards" | "onError">, Pick<RunOptions, "report"> {
  /** Names its topics, groups and fences: see namesOf(). */
  readonly app: string;
  /** Default 0. */
  readonly shard?: number | undefined;
  /** By the name of a view. One without a layout has the members of its values as columns. */
  readonly layouts?: ReadonlyMap<string, ViewLayout> | undefined;
  /** false: a missing output topic is not made, and ends the task. */
  readonly createTopics?: boolean;
  readonly client: Client;
  readonly world: World;
  /** Of this task alone, while it runs. */
  readonly stateFolder: string;
  /** Ends it: a commit under way has 4 s more. */
  readonly signal: AbortSignal;
  /** Asked before each fencing; false ends the task. */
  readonly owns: () => Promise<boolean>;
  /** Asked before each epoch is committed; false only once the signal has aborted. Left out: it may. */
  readonly mayGoOn?: () => Promise<boolean>;
  readonly log: NonNullable<RunOptions["log"]>;
  /** Trouble that lasts until it is taken back by null. */
  readonly warn: (name: string, message: string | null) => void;
}

export type Task = TaskOptions & Shard;

const lastCommitMs = 4_000;
const standbyMs = 1_000;

/**
 * Resolves when the signal has aborted, or it does not own the shard any more. Waits out all that may pass. Rejects with Fault
 * (record_failed, state_mismatch, input_changed, view_name_taken, those of the disk) or a RivuletError that will not pass.
 */
export async function runTask(options: TaskOptions): Promise<void> {
  const task = { ...options, shard: options.shard ?? 0, shards: options.shards ?? 1 };
  const { world, signal } = task;
  const search = new Search();
  const over = new AbortController();
  const stop = (): void => void world.setTimer(lastCommitMs, () => over.abort());
  signal.addEventListener("abort", stop);
  try {
    await persist(task, async (file) => {
      try {
        if (await task.owns()) await new Ownership(task, { file, search, over: over.signal }).run();
      } catch (error) {
        if (mayPass(error) && !signal.aborted)
          task.warn(
            "commit",
            `Cannot commit, so its lag may be higher than told: ${messageOf(error)}`,
          );
        throw error;
      }
    });
  } finally {
    signal.removeEventListener("abort", stop);
    over.abort();
  }
}

/** Keeps the state file close behind the changelog until the signal aborts, so that taking over is quick. */
export async function standBy(task: Task): Promise<void> {
  const { world, signal } = task;
  await persist(task, async (file) => {
    const changelog = await openChangelog(task, signal);
    while (!signal.aborted) {
      await file.catchUp(changelog, signal);
      checkShape(task.app, file, shapeOf(task));
      await pause(world, standbyMs, signal);
    }
  });
}

/** Calls `attempt` with the file as it was last written, until it resolves or fails for good. */
async function persist(task: Task, attempt: (file: StateFile) => Promise<void>): Promise<void> {
  const { world, signal } = task;
  mkdirSync(task.stateFolder, { recursive: true });
  const file = new StateFile(join(task.stateFolder, `shard-${task.shard}.db`), world);
  try {
    for (let failures = 0; !signal.aborted;) {
      const began = world.monotonic();
      try {
        file.open();
        return await attempt(file);
      } catch (error) {
        if (signal.aborted) return;
        if (error instanceof EpochRefused) continue;
        if (isDamaged(error) && failures < 3) file.discard();
        else if (!mayPass(error)) throw error;
        failures = world.monotonic() - began > 10_000 ? 0 : failures + 1;
        task.log("warn", `Going back to the last commit: ${messageOf(error)}`);
        await pause(world, Math.min(5_000, 10 * 2 ** failures) * world.random(), signal);
      }
    }
  } finally {
    file.close();
  }
}

export function mayPass(error: unknown): boolean {
  if (!(error instanceof RivuletError)) return false;
  const others = [
    "producer_fenced",
    "invalid_producer_epoch",
    "fence_mismatch",
    "expected_offset_mismatch",
    "topic_recreated",
  ];
  return error.retryable || error.sideEffects === "unknown" || hasCode(error, ...others);
}
