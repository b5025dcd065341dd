// Loading code in a node that runs, and may have no file descriptor left for a while.
//
// Why it looks before it tries: Bun (1.4) tries a module again that it could not read, but never one whose imports it could not
// read. So a shortage that begins in the middle of a load still fails it for good, and only a new process helps.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import { Fault, isOutOfDescriptors, stoppingFault } from "./errors.ts";
import { sleep, type World } from "./world.ts";

/** Several modules are read at once. */
const spareMin = 8;
/** Between two looks at the descriptors. */
export const shortagePauseMs = 250;

/** Calls `load` as soon as there are descriptors for it, and again if it fails while there are none. Rejects as `load` does
 *  otherwise; with the Fault shutting_down if `closed` aborts during the wait. */
export async function loadLate<Loaded>(
  world: World,
  load: () => Promise<Loaded>,
  closed?: AbortSignal,
): Promise<Loaded> {
  for (;;) {
    try {
      if (!lacksDescriptors()) return await load();
    } catch (fault) {
      // The error does not tell: a folder that cannot be listed is "module not found".
      if (!lacksDescriptors()) throw fault;
    }
    await sleep(world, shortagePauseMs);
    if (closed?.aborted) throw stoppingFault();
  }
}

/** What gives the result of `load`, which is called until it has succeeded once. Without descriptors it is not called, and the
 *  promise rejects with the Fault overloaded: requests that waited would keep their sockets, and so the shortage. */
export function loadOnRequest<Loaded>(load: () => Promise<Loaded>): () => Promise<Loaded> {
  let loading: Promise<Loaded> | null = null;
  return async () => {
    if (loading === null && lacksDescriptors())
      throw new Fault(
        "overloaded",
        "Cannot load this route: the node has no file descriptors left",
      );
    return await (loading ??= load().catch((fault: unknown) => {
      loading = null;
      throw fault;
    }));
  };
}

/** Too few are left to load modules, or to start a thread: Bun would end the process. Cost: a few files opened and closed. */
export function lacksDescriptors(): boolean {
  const taken: number[] = [];
  try {
    while (taken.length < spareMin) taken.push(openSync(devNull, "r"));
    return false;
  } catch (error) {
    const { code } = error as { readonly code?: unknown };
    return isOutOfDescriptors(code);
  } finally {
    for (const fd of taken) closeSync(fd);
  }
}
