// What becomes of a Worker that is ended, where the runtimes differ. Seen on Bun 1.4 and Deno 2.9.

const isDeno = "Deno" in globalThis;

/** On Deno terminate() resolves at once, and a Worker that is busy runs on. */
export const canEndBusyWorkers = !isDeno;

/** Deno keeps two descriptors for ever of each ended Worker that had loaded a native addon, such as libSQL. */
export const endedWorkersLeak = isDeno;
