// The metadata as it would be if this node's whole log were committed, which it is once a recovery has chosen it (recovery.ts).

import { Fault } from "../errors.ts";
import { entryKinds, type Journal } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";
import { ClusterState } from "./cluster-state.ts";
import { decodeCommand } from "./commands.ts";
import type { Controller } from "./controller.ts";

/** A state of its own. Null: it is not known. A Fault: the disk has failed a read, and may give it later. Cost: copies the state, and reads what is not applied. */
export async function latestState(
  controller: Controller,
  journal: Journal,
): Promise<ClusterState | Fault | null> {
  if (controller.isBeingReplaced) return null;
  const { replica, levels } = controller;
  const state = ClusterState.of(controller.state.data());
  const endIndex = logIndex(replica.lastIndex + 1);
  const bounds = { replica: replica.number, endIndex, maxBytes: Infinity, dataOnly: false };
  try {
    for (let index = logIndex(replica.appliedIndex + 1); index < endIndex;) {
      const page = await journal.read({ ...bounds, from: { index } });
      const commands = page.entries.flatMap(({ kind, meta, time }) =>
        kind === entryKinds.command ? [{ meta: Uint8Array.from(meta!), time }] : [],
      );
      page.release();
      if (page.entries.length === 0) return null;
      index = logIndex(index + page.entries.length);
      for (const { meta, time } of commands) state.apply(decodeCommand(meta, levels), time);
    }
  } catch (error) {
    if (error instanceof Fault) return error.code === "storage_failed" ? error : null;
    throw error;
  }
  return state;
}
