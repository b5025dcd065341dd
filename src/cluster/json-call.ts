// A question without arguments that every member answers, with JSON that may be too long for a call's head.

import type { Calls } from "../transport/calls.ts";

export interface JsonCallParts {
  readonly calls: Calls;
  readonly nodeId: number;
  readonly verb: string;
  readonly timeoutMs: number;
}

export class JsonCall<Answer> {
  readonly #parts: JsonCallParts;
  readonly #answer: () => Answer | Promise<Answer>;

  constructor(parts: JsonCallParts, answer: () => Answer | Promise<Answer>) {
    this.#parts = parts;
    this.#answer = answer;
    parts.calls.serve(parts.verb, async () => ({
      head: null,
      body: [new TextEncoder().encode(JSON.stringify(await answer()))],
    }));
  }

  /** `to` may be this node. null: no answer came. Never rejects. */
  async ask(to: number): Promise<Answer | null> {
    const { calls, nodeId, verb, timeoutMs } = this.#parts;
    try {
      if (to === nodeId) return await this.#answer();
      const { body } = await calls.call({ to, verb, head: null, timeoutMs });
      return JSON.parse(new TextDecoder().decode(body)) as Answer;
    } catch {
      return null;
    }
  }
}
