// Calls across threads: one message there, one back, in order; a thrown Fault or Bug arrives as what it was, an error
// of the file system as a Fault.
//
// Promise: calls to one Worker begin in the order in which they were made; each settles, also when the Worker dies.
// Left to others: what the verbs are.

import { Bug } from "../assert.ts";
import { collectGarbage } from "../collect-garbage.ts";
import { Fault } from "../errors.ts";
import { lacksDescriptors, shortagePauseMs } from "../late-load.ts";
import { workerUrl, type WorkerName } from "../program-files.ts";
import { systemWorld } from "../world.ts";
import { errnoOf, storageFault } from "./disk.ts";

/** An object whose methods are called from elsewhere: in a Worker (WorkerPort) or in this thread (localPort). */
export interface Port<V> {
  /** The thread has died, and every further call is refused. */
  readonly dead: boolean;
  /** Calls under way. */
  readonly pending: number;
  call<K extends keyof V & string>(verb: K, ...args: Arguments<V[K]>): Promise<Answer<V[K]>>;
  /** Ends the thread, after the calls under way; they reject if it still waits to be started. */
  close(): Promise<void>;
}

type Arguments<M> = M extends (...args: infer A) => unknown ? A : never;
type Answer<M> = M extends (...args: never) => infer R ? Received<Awaited<R>> : never;
type Received<R> = R extends Transferred<infer T> ? T : R;

/** To a Worker. A call without a verb does nothing; only calls have a reply. */
type Message =
  | { readonly setup: unknown }
  | { readonly collect: true }
  | { readonly id: number; readonly verb: string | null; readonly args: unknown[] };

type Reply =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly thrown: Thrown };

/** A Fault as plain data, or the text of a Bug. */
type Thrown = Pick<Fault, "code" | "message" | "sideEffects" | "members"> | string;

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

/** Those that were called since their last collection. */
const used = new Set<Worker>();

/** Has every Worker that has worked collect its garbage after the calls that it has. Each has a collector of its own, which runs
 *  only when that Worker allocates: until then it keeps dead blocks, slabs and database handles. */
export function collectInWorkers(): void {
  for (const worker of used) worker.postMessage({ collect: true }, []);
  used.clear();
}

/** The caller's end. */
export class WorkerPort<V> implements Port<V> {
  /** null until there are descriptors to start it. */
  #worker: Worker | null = null;
  readonly #unsent: Message[] = [];
  readonly #waiting = new Map<number, PromiseWithResolvers<unknown>>();
  #nextId = 1;
  #isClosing = false;
  #closing: Promise<void> | null = null;
  #dead: Fault | null = null;

  /** `setup`: what the Worker makes its verbs from (serveVerbs). */
  constructor(name: WorkerName, setup?: unknown) {
    this.#start(name);
    this.#post({ setup });
  }

  #start(name: WorkerName): void {
    if (this.dead) return;
    if (lacksDescriptors())
      return void systemWorld.setTimer(shortagePauseMs, () => this.#start(name));
    this.#worker = new Worker(workerUrl(name), { type: "module" });
    for (const message of this.#unsent.splice(0)) this.#post(message);
    this.#worker.addEventListener("message", (event: MessageEvent<Reply>) => {
      this.#settle(event.data);
    });
    this.#worker.addEventListener("error", (event) => {
      event.preventDefault();
      this.#die(`The Worker ${name} failed: ${event.message}`);
    });
    this.#worker.addEventListener("close", () => this.#die(`The Worker ${name} has ended`));
  }

  get dead(): boolean {
    return this.#dead !== null;
  }

  get pending(): number {
    return this.#waiting.size;
  }

  call<K extends keyof V & string>(verb: K, ...args: Arguments<V[K]>): Promise<Answer<V[K]>> {
    return this.#send(verb, args) as Promise<Answer<V[K]>>;
  }

  close(): Promise<void> {
    // Two at once would each wait for the other's last call, for ever.
    return (this.#closing ??= this.#close());
  }

  async #close(): Promise<void> {
    if (this.#worker === null) return this.terminate();
    this.#isClosing = true;
    used.delete(this.#worker);
    // This answer comes behind the work that has none: onSent, and collections.
    do await this.#send(null, []).catch(() => undefined);
    while (this.pending > 0);
    this.terminate();
  }

  /** Ends the Worker at once; calls under way reject. One that is ended inside a libSQL statement takes the process with it. */
  terminate(): void {
    this.#die("The Worker was ended");
    this.#worker?.terminate();
  }

  #send(verb: string | null, args: unknown[]): Promise<unknown> {
    if (this.#dead !== null) return Promise.reject(this.#dead);
    const id = this.#nextId++;
    this.#post({ id, verb, args });
    const waiter = Promise.withResolvers();
    this.#waiting.set(id, waiter);
    return waiter.promise;
  }

  #post(message: Message): void {
    // Copied as if it were sent: the caller may use its buffers again.
    if (this.#worker === null) return void this.#unsent.push(structuredClone(message));
    this.#worker.postMessage(message, []);
    if (!this.#isClosing) used.add(this.#worker);
  }

  #settle(reply: Reply): void {
    const waiter = this.#waiting.get(reply.id);
    this.#waiting.delete(reply.id);
    if ("thrown" in reply) waiter?.reject(errorOf(reply.thrown));
    else waiter?.resolve(reply.value);
  }

  #die(detail: string): void {
    if (this.#worker !== null) used.delete(this.#worker);
    this.#dead ??= new Fault("storage_failed", detail, { sideEffects: "unknown" });
    for (const waiter of this.#waiting.values()) waiter.reject(this.#dead);
    this.#waiting.clear();
  }
}

/** The Worker's end: answers each call with a method of what `create` gives. That runs before the first call, and before
 *  the next one again if it threw. */
export function serveVerbs(create: (setup: never) => object): void {
  const scope = globalThis as unknown as Pick<Worker, "addEventListener" | "postMessage">;
  let setup: unknown;
  let verbs: object | undefined;
  scope.addEventListener("message", ({ data }: MessageEvent<Message>) => {
    if ("collect" in data) return collectGarbage();
    if ("setup" in data) return void (setup = data.setup);
    const { id, verb, args } = data;
    const fail = (error: unknown): void => scope.postMessage({ id, thrown: thrownOf(error) }, []);
    const send = (answer: unknown): void => {
      const moved = answer instanceof Transferred ? answer : new Transferred(answer, []);
      scope.postMessage({ id, value: moved.value }, moved.buffers);
      moved.onSent?.();
    };
    try {
      const answer = verb === null ? null : invoke((verbs ??= create(setup as never)), verb, args);
      if (answer instanceof Promise) answer.then(send).catch(fail);
      else send(answer);
    } catch (error) {
      fail(error);
    }
  });
}

/** The same calls without a Worker. */
export function localPort<V extends object>(verbs: V): Port<V> {
  let isClosed = false;
  const call: Port<V>["call"] = async (verb, ...args) => {
    if (isClosed) throw new Fault("shutting_down", `Cannot call ${verb}: closing`);
    return invoke(verbs, verb, args) as never;
  };
  return { dead: false, pending: 0, call, close: async () => void (isClosed = true) };
}

const invoke = (verbs: object, verb: string, args: unknown[]): unknown =>
  Reflect.apply(Reflect.get(verbs, verb), verbs, args);

function thrownOf(error: unknown): Thrown {
  if (error instanceof Fault) {
    const { code, message, sideEffects, members } = error;
    return { code, message, sideEffects, members };
  }
  if (errnoOf(error) !== null) return thrownOf(storageFault("use the data folder", error));
  return error instanceof Error ? `${error.message}\n${error.stack ?? ""}` : String(error);
}

const errorOf = (thrown: Thrown): Error =>
  typeof thrown === "string" ? new Bug(thrown) : new Fault(thrown.code, thrown.message, thrown);
