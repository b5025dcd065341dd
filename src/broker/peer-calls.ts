// One question to another node, and its answer.
//
// Promise: nothing is thrown for a peer's sake: what the call or the peer's answer faults with comes back as a refusal
// whose sideEffects say whether the peer may have acted. Left to others: what is asked (partition-verbs.ts), whom, and
// asking again (partition-log.ts, ordered-appends.ts).

import { refusalOf, type Refusal } from "../errors.ts";
import type { LogFetch } from "../partition/append.ts";
import type { CallAnswer, CallRequest, Calls } from "../transport/calls.ts";
import { fieldsOf, list, number, unreadable } from "./call-fields.ts";
import { headerText, HeldBatches } from "./held-batches.ts";
import { refusalIn, verbs, type CallShape } from "./partition-verbs.ts";

/** Whom, about which log, and for how long. */
export interface Asked {
  readonly to: number;
  readonly logId?: string;
  readonly timeoutMs: number;
}

export class PeerCalls {
  readonly #calls: Calls;
  readonly #stopped: AbortSignal;
  readonly #held = new HeldBatches();
  readonly counters = {
    /** Requests that were sent to another node, and those that could not be made, or broke. */
    forwarded: 0,
    failed: 0,
    /** Batch bytes that were sent to a leader, and that came from one. */
    appendBytes: 0,
    fetchBytes: 0,
  };

  /** Once `stopped` is aborted, what is under way is given up. */
  constructor(calls: Calls, stopped: AbortSignal) {
    this.#calls = calls;
    this.#stopped = stopped;
  }

  /** `more`: a body, and a signal of the asker's own. Batches of the answer are views, owned by the garbage collector.
   *  */
  async ask<Question extends object, Answer>(
    call: CallShape<Question, Answer>,
    question: Question,
    { to, logId, timeoutMs }: Asked,
    more: Pick<CallRequest, "body" | "release" | "flow" | "signal" | "isPatient" | "expires"> = {},
  ): Promise<Answer | Refusal> {
    const { counters } = this;
    counters.forwarded += 1;
    for (const { length } of more.body ?? []) counters.appendBytes += length;
    const isFetch = call.name === verbs.fetch.name;
    const held = isFetch ? this.#held.find(logId!, (question as LogFetch).offset) : undefined;
    const head =
      logId === undefined
        ? question
        : { logId, ...question, ...(held && { held: headerText(held) }) };
    const signal = more.signal ?? this.#stopped;
    try {
      const answer = await this.#calls.call({
        to,
        verb: call.name,
        head,
        timeoutMs,
        isPatient: more.isPatient,
        expires: more.expires,
        body: more.body,
        release: more.release,
        flow: more.flow,
        signal,
      });
      const refusal = refusalIn(answer.head);
      if (refusal !== null) return refusal;
      counters.fetchBytes += answer.body.length;
      const fields = fieldsOf(answer.head);
      if (fields["lengths"] === undefined) return call.answer(fields, call.name);
      const batches = batchesIn(answer);
      if (isFetch) this.#held.keep(logId!, batches);
      if (held && fields["isHeld"] === true) batches.unshift(held);
      return call.answer({ ...fields, batches, carriedBytes: answer.body.length }, call.name);
    } catch (thrown) {
      counters.failed += 1;
      return refusalOf(thrown);
    }
  }
}

/** Batches lie back to back in the body; the head says how long each is. */
function batchesIn({ head, body }: CallAnswer): Uint8Array[] {
  const { lengths } = fieldsOf(head);
  let at = 0;
  return list(number)(lengths, "lengths").map((length) => {
    const end = at + length;
    if (!(end > at && end <= body.length)) throw unreadable("a batch ends outside the answer");
    const batch = body.subarray(at, end);
    at = end;
    return batch;
  });
}
