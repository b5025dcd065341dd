// A node as a process: what ends it, and how.
//
//   SIGTERM, SIGINT, SIGHUP        stop in order: answer, flush; a disk that hangs is waited for, with a warning
//   SIGHUP, with TLS files         read them again instead
//   SIGHUP, without a terminal     nothing: the runtimes do not tell whether nohup has asked for that
//   the launcher's pipe ends       the same: the launcher is dead
//   a second signal, 1 s later     leave at once; what was acknowledged is on the disk, the next start recovers
//   an error that nobody caught    log it and leave at once: a node in an unknown state must not go on writing
//
// One signal may arrive twice within moments (a terminal sends it to the log, a supervisor to the process): that is
// one wish.

import { createReadStream } from "node:fs";
import process from "node:process";
import { flushMsMax } from "../consensus/liveness/node-health.ts";
import type { World } from "../world.ts";
import type { Log } from "./logs.ts";
import type { RunningNode } from "./node.ts";

/** Signals closer together than this are one. */
const sameWishMs = 1_000;
const lookMs = 1_000;
const signals = { SIGINT: 2, SIGTERM: 15, SIGHUP: 1 } as const;

/** Why the process should stop. */
export interface StopWish {
  /** "SIGTERM", or "the launcher is gone". */
  readonly why: string;
}

/** Resolves at the first wish to stop; from then on a later one ends the process at once. */
export function stopWish(world: World, log: Log, reload?: () => void): Promise<StopWish> {
  return new Promise((resolve) => {
    let first: number | null = null;
    const wish = (why: string, code: number): void => {
      const now = world.monotonic();
      if (first === null) {
        first = now;
        resolve({ why });
      } else if (now - first >= sameWishMs) {
        log.write("warn", "Leaving at once; the next start recovers", { why });
        process.exit(code);
      }
    };
    // Not its input, which POSIX lets nohup leave at the terminal.
    const stay = reload ?? (process.stdout.isTTY || process.stderr.isTTY ? null : () => undefined);
    for (const [name, number] of Object.entries(signals))
      process.on(name, name === "SIGHUP" && stay ? stay : () => wish(name, 128 + number));
    watchLauncher(() => wish("the launcher is gone", 1));
    dieOfTheUnexpected(log);
  });
}

export interface StopOptions {
  readonly world: World;
  readonly log: Log;
  readonly why: string;
  readonly graceMs: number;
}

/** Waits for a disk that hangs without a limit, and says so once. */
export async function stopInOrder(
  node: Pick<RunningNode, "stop" | "broker">,
  { world, log, why, graceMs }: StopOptions,
): Promise<void> {
  log.write("info", "Stopping", { why });
  const began = world.monotonic();
  const look = (): void => {
    const waitedMs = Math.round(node.broker.internals.journal.health().oldestFlushMs);
    const use = "a further signal leaves at once; the next start recovers";
    if (waitedMs < flushMsMax) timer = world.setTimer(lookMs, look);
    else log.write("warn", "The stop waits for a disk that hangs", { waitedMs, use });
  };
  let timer = world.setTimer(lookMs, look);
  await node.stop({ graceMs }).finally(() => timer.cancel());
  log.write("info", "Stopped", { tookMs: Math.round(world.monotonic() - began) });
}

/** The launcher holds the other end of a pipe; it ends when the launcher does, even by kill -9. */
function watchLauncher(gone: () => void): void {
  const descriptor = process.env.RIVULET_LAUNCHER_PIPE;
  if (descriptor === undefined) return;
  delete process.env.RIVULET_LAUNCHER_PIPE;
  const pipe = createReadStream("", { fd: Number(descriptor) });
  pipe.on("error", () => undefined);
  pipe.on("end", gone);
  pipe.resume();
}

function dieOfTheUnexpected(log: Log): void {
  const die = (error: unknown): void => {
    const shown = error instanceof Error ? (error.stack ?? error.message) : String(error);
    log.write("error", "An unexpected error ends this node", { error: shown });
    process.exit(70);
  };
  process.on("uncaughtException", die);
  process.on("unhandledRejection", die);
}
