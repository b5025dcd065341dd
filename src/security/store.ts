// Where the security tables are kept: in the cluster's metadata, or in memory for a door without a node.
//
// Promise: a change settles when every member has applied it and would know it after a crash, or names those that did not
// say so within hearMs.

import type { Controller } from "../cluster/controller.ts";
import { metadataBarrier } from "../cluster/refresh-metadata.ts";
import { SecurityState, type RowChange } from "../cluster/security-state.ts";
import type { Refusal } from "../errors.ts";
import type { Calls } from "../transport/calls.ts";

/** `unheard`: ids of the nodes that may still decide by what they knew before. */
export type Changed = { readonly ok: true; readonly unheard: readonly number[] } | Refusal;

export interface SecurityStore {
  state(): SecurityState;
  /** Never rejects. */
  change(changes: readonly RowChange[]): Promise<Changed>;
  /** null: state() has all that was committed before the call. Never rejects. */
  catchUp(): Promise<Refusal | null>;
  /** The listener must not throw. */
  onChange(listener: () => void): void;
}

export function memoryStore(): SecurityStore {
  const state = new SecurityState();
  const listeners: (() => void)[] = [];
  return {
    state: () => state,
    change(changes) {
      const refusal = state.apply(changes);
      if (refusal === null) for (const listener of listeners) listener();
      return Promise.resolve(refusal ?? { ok: true, unheard: [] });
    },
    catchUp: () => Promise.resolve(null),
    onChange: (listener) => void listeners.push(listener),
  };
}

const verb = "security-epoch";
const hearMs = 1_000;
const catchUpMs = 5_000;

interface Member {
  readonly controller: Controller;
  /** null: the node is alone. */
  readonly calls: Calls | null;
}

export function clusterStore(member: Member): SecurityStore {
  const { controller, calls } = member;
  calls?.serve(verb, async ({ head }) => ({ head: await reaches(member, Number(head)) }));
  return {
    state: () => controller.state.security,
    async change(changes) {
      const applied = await controller.submit({ kind: "changeSecurity", changes });
      return applied.ok ? { ok: true, unheard: await unheard(member) } : applied;
    },
    async catchUp() {
      if (controller.alone) return null;
      const barrier = await metadataBarrier(controller, catchUpMs);
      return barrier.ok ? null : barrier;
    },
    onChange(listener) {
      controller.onChange(({ kind }) => {
        if (kind === "security") listener();
      });
    },
  };
}

async function unheard({ controller, calls }: Member): Promise<number[]> {
  const { state, replica } = controller;
  const others = [...state.nodes.keys()].filter((nodeId) => nodeId !== replica.identity.nodeId);
  if (others.length === 0) return [];
  // A commit index reaches the disk only with the next write, and a node that restarts without a majority applies
  // nothing beyond it. This empty change is that write.
  if (!(await controller.submit({ kind: "changeSecurity", changes: [] })).ok) return others;
  const question = { verb, head: controller.state.security.epoch, timeoutMs: 2 * hearMs };
  const answers = await Promise.all(
    others.map(async (to) => await calls?.call({ ...question, to }).catch(() => undefined)),
  );
  return others.filter((_, i) => answers[i]?.head !== true);
}

/** Whether this node has the epoch within hearMs. */
async function reaches({ controller }: Member, epoch: number): Promise<boolean> {
  if (controller.state.security.epoch < epoch) await controller.replica.readBarrier(hearMs);
  return controller.state.security.epoch >= epoch;
}
