// Ends the job of a Worker from within. On Deno 2.9 terminate() leaves a busy Worker running; the timeout of node:vm stops it.
//
// Left to others: one long call into the engine, as the parsing of a regular expression, which nothing interrupts.

import { createContext, runInContext } from "node:vm";

/** So that the Worker's owner has given up first, and tells why. */
const graceMs = 1_000;

/** The same verbs, which must be synchronous. On Deno each throws a second after `msMax`, and leaves its state unfit for use. */
export function stoppable<Verbs extends object>(verbs: Verbs, msMax: number): Verbs {
  if (!("Deno" in globalThis)) return verbs;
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
