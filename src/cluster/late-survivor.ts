// A survivor that joined after the best copy of the metadata ends, and has no better one itself (recovery.ts).
//
// The recovered node would not know it: it takes such a caller for proof that its own folder is an older copy, and stops
// (node/refused-folder.ts). Promise: the recovery is refused before anything has changed, and only where that copy certainly does
// not name the survivor. A person gives it up, by stopping it: it may have records that nobody else has.

import { Fault, refuse, type Refusal } from "../errors.ts";
import { entryKinds, type Journal } from "../journal/journal.ts";
import { logIndex } from "../quantities.ts";
import { decodeCommand } from "./commands.ts";
import type { Controller } from "./controller.ts";

/** No node of a higher id is named by the metadata here, committed or not. Null: that is not known. Cost: reads what is not applied. */
export async function lastNodeIdOf(
  controller: Controller,
  journal: Journal,
): Promise<number | null> {
  if (controller.isBeingReplaced) return null;
  const { state, replica, levels } = controller;
  let last = Math.max(0, ...state.nodes.keys(), ...state.removedNodes.keys());
  const endIndex = logIndex(replica.lastIndex + 1);
  const bounds = { replica: replica.number, endIndex, maxBytes: Infinity, dataOnly: false };
  try {
    for (let index = logIndex(replica.appliedIndex + 1); index < endIndex;) {
      const page = await journal.read({ ...bounds, from: { index } });
      const metas = page.entries.flatMap(({ kind, meta }) =>
        kind === entryKinds.command ? [Uint8Array.from(meta!)] : [],
      );
      page.release();
      if (page.entries.length === 0) return null;
      index = logIndex(index + page.entries.length);
      for (const command of metas.map((meta) => decodeCommand(meta, levels))) {
        if (command.kind === "joinNode") last += 1;
        if (command.kind === "registerNode") last = Math.max(last, command.nodeId);
      }
    }
  } catch (error) {
    if (error instanceof Fault) return null;
    throw error;
  }
  return last;
}

/** Null: the copy may name all survivors. */
export function lateSurvivorRefusal(
  survivors: readonly number[],
  best: { readonly nodeId: number; readonly lastNodeId: number | null },
): Refusal | null {
  const late = survivors.filter(
    (one) => one !== best.nodeId && one > (best.lastNodeId ?? Infinity),
  );
  if (late.length === 0) return null;
  const nodes = `node ${late.join(" and ")}`;
  const detail =
    `Cannot recover while ${nodes} runs: the best copy of the metadata, on node ${best.nodeId}, is from before it joined. ` +
    `Stop ${nodes}, and run the command again. Start it when the cluster serves: it joins anew, and keeps what it had in set-aside/`;
  return refuse("policy_violation", detail, { members: { lateSurvivors: late } });
}
