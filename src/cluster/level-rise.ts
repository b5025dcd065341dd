// Raises the cluster's level: by itself, a day after every member could do the next one (the controller's leader
// alone), or when a person says so.
//
// Promise: by itself silent while there is nothing to raise, while a person holds the level, and where this node does
// not lead; a refused rise is tried again. Left to others: whether it may rise (committed-level.ts, in the state).

import type { ReplicaHost } from "../consensus/replica.ts";
import type { Timer, World } from "../world.ts";
import type { Refusal } from "../errors.ts";
import { upgradeOf, type Upgrade } from "./committed-level.ts";
import type { Controller } from "./controller.ts";

/** A rise that waits for a day may be late by this. */
const lookMs = 60_000;

interface LevelRiseParts {
  readonly world: World;
  readonly controller: Controller;
  /** No day passes by one that is off or unconfirmed: a rise cannot be taken back. */
  readonly clock: Pick<ReplicaHost["clock"], "fault" | "passed">;
}

export class LevelRise {
  readonly #world: World;
  readonly #controller: Controller;
  readonly #clock: LevelRiseParts["clock"];
  #timer: Timer;

  constructor({ world, controller, clock }: LevelRiseParts) {
    this.#world = world;
    this.#controller = controller;
    this.#clock = clock;
    this.#timer = world.setTimer(lookMs, () => this.#look());
  }

  close(): void {
    this.#timer.cancel();
  }

  #look(): void {
    this.#timer = this.#world.setTimer(lookMs, () => this.#look());
    const { leads } = this.#controller;
    const { next, risesAt } = upgradeHere(this.#controller);
    if (!leads || next === null || risesAt === null || risesAt > this.#clock.passed()) return;
    if (this.#clock.fault !== null) return;
    void this.#controller.submit({ kind: "raiseLevel", ...next, without: [] });
  }
}

/** What a person wants of the level: as high as the members can go, `without` those that are left behind; or as it is.
 *  */
export type LevelChange =
  { readonly action: "finish"; readonly without?: readonly number[] } | { readonly action: "hold" };

/** Settles when it is so here, or with why not. Never rejects. */
export async function changeLevel(
  controller: Controller,
  change: LevelChange,
): Promise<{ readonly ok: true; readonly level: Upgrade } | Refusal> {
  if (change.action === "hold") {
    const held = await controller.submit({ kind: "holdLevel" });
    return held.ok ? { ok: true, level: upgradeHere(controller) } : held;
  }
  for (;;) {
    const level = upgradeHere(controller);
    if (level.next === null) return { ok: true, level };
    const { without = [] } = change;
    const raised = await controller.submit({ kind: "raiseLevel", ...level.next, without });
    if (!raised.ok) return raised;
  }
}

export function upgradeHere({ state }: Controller): Upgrade {
  return upgradeOf(state.level, state.nodes.values());
}
