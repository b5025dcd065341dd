// Calls across threads: one message there, one back, in order; a thrown Fault or Bug arrives as what it was.
//
// Promise: calls to one Worker run in the order in which they were made; each settles, also when the Worker dies.
// Left to others: what the verbs are.

import { Bug } from "../assert.ts";
import { Fault, type Code, type SideEffects } from "../errors.ts";
import { workerUrl, type WorkerName } from "../program-files.ts";

interface Call {
  readonly id: number;
  readonly verb: string;
  readonly body: unknown;
}

type Reply =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly thrown: Thrown };

/** An error as plain data. */
type Thrown =
  | {
      readonly kind: "fault";
      readonly code: Code;
      readonly detail: string;
      readonly sideEffects: SideEffects;
      readonly members: Readonly<Record<string, unknown>>;
    }
  | { readonly kind: "bug"; readonly detail: string };

/** What a Worker answers, by name: each verb takes one body. */
export type Verbs = Record<string, (body: never) => unknown>;

type Body<V extends Verbs, K extends keyof V> = Parameters<V[K]>;
type Answer<V extends Verbs, K extends keyof V> =
  ReturnType<V[K]> extends Transferred<infer T> ? T : ReturnType<V[K]>;

/** An answer whose buffers are handed over instead of copied. */
export class Transferred<T> {
  readonly value: T;
  readonly buffers: ArrayBuffer[];
  /** Work for the time in which the answer is on its way. */
  onSent: (() => void) | null = null;
  constructor(value: T, buffers: ArrayBuffer[]) {
    this.value = value;
    this.buffers = buffers;
  }
}

interface Waiter {
  resolve(value: unknown): void;
  reject(reason: unknown): void;
}

/** The message that asks a Worker to collect its garbage. It has no reply. */
const collect = "collect";
/** A verb of every Worker, which does nothing. */
const ping = "ping";
const running = new Set<Worker>();

/** Has every Worker collect its garbage after the calls that it has. Each has a collector of its own, which runs only when
 *  that Worker allocates: until then it keeps dead blocks, slabs and database handles. Bun only. */
export function collectInWorkers(): void {
  for (const worker of running) worker.postMessage(collect, []);
}

/** The caller's end. */
export class WorkerPort<V extends Verbs> {
  readonly #worker: Worker;
  readonly #waiting = new Map<number, Waiter>();
  #nextId = 1;
  #onSettled: (() => void) | null = null;
  #dead: Fault | null = null;

  constructor(name: WorkerName) {
    this.#worker = new Worker(workerUrl(name), { type: "module" });
    running.add(this.#worker);
    this.#worker.addEventListener("message", (event: MessageEvent<Reply>) => {
      this.#settle(event.data);
    });
    this.#worker.addEventListener("error", (event) => {
      event.preventDefault();
      this.#die(`The Worker ${name} failed: ${event.message}`);
    });
    this.#worker.addEventListener("close", () => this.#die(`The Worker ${name} has ended`));
  }

  /** The Worker has died, and every further call is refused. */
  get dead(): boolean {
    return this.#dead !== null;
  }

  /** Calls under way. */
  get pending(): number {
    return this.#waiting.size;
  }

  call<K extends keyof V & string>(verb: K, ...[body]: Body<V, K>): Promise<Answer<V, K>> {
    if (this.#dead !== null) return Promise.reject(this.#dead);
    const id = this.#nextId++;
    this.#worker.postMessage({ id, verb, body } satisfies Call, []);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
    });
  }

  /** Before terminate(): resolves when nothing is under way. A Worker that is ended inside a statement takes the process with it. */
  async idle(): Promise<void> {
    // Its answer comes behind the work that has none: onSent, and collections.
    running.delete(this.#worker);
    (this as WorkerPort<Verbs>).call(ping, undefined as never).catch(() => undefined);
    while (this.#waiting.size > 0)
      await new Promise<void>((resolve) => {
        this.#onSettled = resolve;
      });
  }

  /** Ends the Worker; calls under way reject. */
  terminate(): void {
    this.#die("The Worker was ended");
    this.#worker.terminate();
  }

  #settle(reply: Reply): void {
    const waiter = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if ("thrown" in reply) waiter?.reject(errorOf(reply.thrown));
    else waiter?.resolve(reply.value);
    this.#onSettled?.();
  }

  #die(detail: string): void {
    running.delete(this.#worker);
    this.#dead ??= new Fault("storage_failed", detail, { sideEffects: "unknown" });
    for (const waiter of this.#waiting.values()) waiter.reject(this.#dead);
    this.#waiting.clear();
    this.#onSettled?.();
  }
}

/** What a Worker's global scope has, as far as it is used here. */
interface WorkerScope {
  postMessage(message: unknown, transfer: ArrayBuffer[]): void;
  addEventListener(
    type: "message",
    listener: (event: MessageEvent<Call | typeof collect>) => void,
  ): void;
}

/** The Worker's end: answers each call from its table, one after the other. */
export function serveVerbs(verbs: Verbs): void {
  const scope = globalThis as unknown as WorkerScope;
  scope.addEventListener("message", ({ data }) => {
    if (data === collect) return Bun.gc(true);
    try {
      const answer = data.verb === ping ? null : verbs[data.verb](data.body as never);
      const moved = answer instanceof Transferred ? answer : new Transferred(answer, []);
      scope.postMessage({ id: data.id, value: moved.value }, moved.buffers);
      moved.onSent?.();
    } catch (error) {
      scope.postMessage({ id: data.id, thrown: thrownOf(error) }, []);
    }
  });
}

function thrownOf(error: unknown): Thrown {
  if (error instanceof Fault) {
    const { code, message, sideEffects, members } = error;
    return { kind: "fault", code, detail: message, sideEffects, members };
  }
  const detail = error instanceof Error ? `${error.message}\n${error.stack ?? ""}` : String(error);
  return { kind: "bug", detail };
}

function errorOf(thrown: Thrown): Error {
  if (thrown.kind === "bug") return new Bug(thrown.detail);
  const { code, detail, sideEffects, members } = thrown;
  return new Fault(code, detail, { sideEffects, members });
}
