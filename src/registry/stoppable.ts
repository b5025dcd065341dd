// Ends the job of a Worker from within, by the timeout of node:vm, where terminate() would leave it running.
//
// Left to others: one long call into the engine, as the parsing of a regular expression, which nothing interrupts.

import { createContext, runInContext } from "node:vm";
import { canEndBusyWorkers } from "../ended-workers.ts";

/** So that the Worker's owner has given up first, and tells why. */
const graceMs = 1_000;

/** The same verbs, which must be synchronous. On Deno each throws a second after `msMax`, and leaves its state unfit for use. */
export function stoppable<Verbs extends object>(verbs: Verbs, msMax: number): Verbs {
  if (canEndBusyWorkers) return verbs;
  const context = createContext({});
  const run = (job: () => unknown): unknown =>
    runInContext("job()", Object.assign(context, { job }), { timeout: msMax + graceMs });
  return new Proxy(verbs, {
    get:
      (_, verb) =>
      (...args: unknown[]) =>
        run(() => Reflect.apply(Reflect.get(verbs, verb) as () => unknown, verbs, args)),
  });
}
