// The planner's view of the nodes, at any node: whoever foretells what will move must not go by a view of its own.

import type { Calls } from "../transport/calls.ts";
import type { Controller } from "./controller.ts";
import { JsonCall } from "./json-call.ts";
import type { NodesView } from "./placement.ts";
import type { Planner } from "./planner.ts";

type Told = Partial<Record<keyof NodesView, readonly number[]>>;

export class PlannerView {
  /** This node's. One that runs alone has none. */
  planner: Planner | null = null;
  readonly #controller: Controller;
  readonly #nodeId: number;
  readonly #call: JsonCall<Told | null>;

  constructor(controller: Controller, calls: Calls, nodeId: number) {
    this.#controller = controller;
    this.#nodeId = nodeId;
    this.#call = new JsonCall({ calls, nodeId, verb: "planner-view", timeoutMs: 3_000 }, () => {
      if (this.planner === null) return {};
      const view = this.planner.view();
      return view && Object.fromEntries(Object.entries(view).map(([key, ids]) => [key, [...ids]]));
    });
  }

  /** null: the controller's leader does not answer, has just changed, or has yet to hear that this node is back. */
  async ask(): Promise<NodesView | null> {
    const told = await this.#call.ask(this.#controller.leaderId);
    if (told === null) return null;
    const of = (key: keyof NodesView) => new Set(told[key]);
    // Calls pass after a start before heartbeats have gone both ways.
    if (of("silent").difference(of("unfit")).has(this.#nodeId)) return null;
    return { silent: of("silent"), down: of("down"), unfit: of("unfit"), full: of("full") };
  }
}
