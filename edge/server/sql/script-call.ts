// A request that runs SQL, at either of its two APIs: the caller's rights, its errors, and an answer that is made as it is read.

import { encodeUtf8 } from "../../../src/bytes/unicode.ts";
import {
  Fault,
  faultOf,
  granted,
  refusalOf,
  refuse,
  stoppingFault,
  type Refusal,
} from "../../../src/errors.ts";
import { SqlError } from "../../../src/sql/errors.ts";
import { Script, type ScriptParts } from "../../../src/sql/server/script.ts";
import { within } from "../../../src/world.ts";
import type { SqlRequest } from "../../contract/sql-lines.ts";
import type { HttpAnswer } from "../../http/message.ts";
import { auditChange } from "../audit-change.ts";
import { confirmCaller } from "../leaving.ts";
import { weightOfValue } from "../object-turn.ts";
import type { RouteContext } from "../route-context.ts";
import { streamed } from "../streamed.ts";
import { throttle } from "../throttling.ts";
import { nodePart } from "../services.ts";

/** Proxies close what is silent for long, and some readers on node:http after 5 s (../impatient-readers.ts). */
const keepAliveMs = 4_000;
/** Of a script as trees. Less than the densest takes. */
const treeBytesPerChar = 16;

export class ScriptCall {
  readonly call: RouteContext;
  readonly #ending = new AbortController();
  /** Aborted: what runs ends. Made by the first parts(). */
  #signal: AbortSignal | undefined;
  #script: Script | undefined;

  constructor(call: RouteContext) {
    this.call = call;
  }

  async parts(): Promise<ScriptParts> {
    const { call } = this;
    const { broker, world, closing } = call.services;
    const { principal, narrowed, host, subject } = call.caller;
    this.#signal ??= AbortSignal.any([this.#ending.signal, call.context.request.signal, closing]);
    return {
      broker,
      world,
      jobs: await nodePart(call.services, "jobs")(),
      views: nodePart(call.services, "views"),
      owner: { principal, narrowed, host, subject },
      rights: {
        may: (action, name) => call.may(action, { type: "topic", name }),
        demand(action, name, of) {
          const told = of === undefined || call.shows(name) ? undefined : `a topic of ${of}`;
          granted(call.forbidden(action, { type: "topic", name }, told));
        },
      },
      confirmCaller: async () => void granted(await confirmCaller(call)),
      step: () => call.step(),
      throttleRead: async () => void granted(await throttle(call, "consumer_byte_rate")),
      onChanged: () => auditChange(call),
      signal: this.#signal,
    };
  }

  /** Its trees and parameters count as held for the caller: it may wait long, for steps or for its reader. Throws SqlError. */
  async script(request: SqlRequest): Promise<Script> {
    this.call.keep(request.sql.length * treeBytesPerChar + weightOfValue(request));
    return (this.#script = new Script(await this.parts(), request));
  }

  /** Ends what runs. With `why`, that is the answer's last word. */
  end(why?: Refusal): void {
    this.#ending.abort(why === undefined ? null : faultOf(why));
  }

  /**
   * 200 with these texts, each made when the reader has taken the one before. What is thrown before the first is thrown here;
   * what is thrown later becomes the last, by `broken`. `idle` is sent when there has been none for a while.
   */
  async stream(
    texts: AsyncGenerator<string>,
    form: { readonly type: string; readonly idle: string; broken(why: Refusal): string },
  ): Promise<HttpAnswer> {
    const { call } = this;
    const all = this.whileAllowed(texts);
    let next: Promise<IteratorResult<string>> | null = Promise.resolve(await all.next());
    const body = new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          next ??= all
            .next()
            .catch((thrown: unknown) => ({ value: form.broken(refusalOfSql(thrown)) }));
          const result = await within(call.services.world, keepAliveMs, next);
          if (result !== undefined) next = null;
          if (result?.done === true) return controller.close();
          const bytes = encodeUtf8(result === undefined ? form.idle : result.value);
          call.charge("consumer_byte_rate", bytes.length);
          controller.enqueue(bytes);
        },
        cancel: () => {
          this.end();
          all.return(undefined).catch(() => undefined);
        },
      },
      { highWaterMark: 0 },
    );
    call.setHeader("cache-control", "no-store");
    return streamed(call, form.type, body);
  }

  /** All but empty texts. Ends what runs, and throws, when the credential ends or the node stops: a Worker's own key would go on.
   *  A stop hides no change that was made, nor the acknowledgements of /inserts-stream, which has no script(). */
  async *whileAllowed<Item>(items: AsyncIterable<Item>): AsyncGenerator<Item> {
    const stop = this.call.watch((why) => this.end(why));
    const check = ({ isCutShort }: { readonly isCutShort: boolean }): void => {
      if (this.#ending.signal.reason instanceof Fault) throw this.#ending.signal.reason;
      if (!this.call.services.closing.aborted) return;
      if (this.#script?.isAtChange !== true) throw stoppingFault();
      const detail =
        "The node is stopping: look whether the statement was done before you run it again";
      if (isCutShort) throw new Fault("shutting_down", detail, { sideEffects: "unknown" });
    };
    try {
      for await (const item of items) {
        if (this.#script !== undefined) check({ isCutShort: false });
        if (item !== "") yield item;
      }
      if (this.#script?.isOver !== true && this.call.context.request.signal.aborted)
        throw givenUp();
    } catch (thrown) {
      // A pull query throws the signal's reason.
      throw this.#signal?.aborted === true && thrown === this.#signal.reason ? givenUp() : thrown;
    } finally {
      stop();
      check({ isCutShort: this.#script?.isOver !== true });
    }
  }
}

function givenUp(): Fault {
  const detail = "The script was given up: keep the sending side open until it is answered";
  return new Fault("overloaded", detail, { sideEffects: "unknown" });
}

export function refusalOfSql(thrown: unknown): Refusal {
  if (!(thrown instanceof SqlError)) return refusalOf(thrown);
  return refuse("invalid_sql", thrown.message, {
    members: { reason: thrown.code, ...thrown.position },
  });
}
