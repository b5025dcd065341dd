// Runs the formats in a Worker, one job at a time.
//
// Promise: no schema is parsed on the main thread. A job that takes too long ends the Worker and fails alone; the next
// one gets a new Worker. An idle Worker ends too, and gives its memory back.

import { Fault, stoppingFault } from "../errors.ts";
import { WorkerPort } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";
import { fail } from "./errors.ts";
import type { FormatVerbs } from "./format-verbs.ts";
import { jobMibMax, watchJob } from "./job-watch.ts";
import { registryLimits } from "./limits.ts";
import { FairQueue } from "../fair-queue.ts";

export type FormatPort = Pick<WorkerPort<FormatVerbs>, "call" | "dead" | "terminate">;
export type Formats = Pick<FormatPort, "call">;

const idleMs = 30_000;

export class FormatJobs {
  readonly #world: World;
  readonly #open: () => FormatPort;
  readonly #queue = new FairQueue(registryLimits.waitingMax);
  #port: FormatPort | null = null;
  #timer: Timer | null = null;
  #isClosed = false;

  constructor(
    world: World,
    open = (): FormatPort => new WorkerPort<FormatVerbs>("format-worker", registryLimits.jobMsMax),
  ) {
    this.#world = world;
    this.#open = open;
  }

  /** The jobs of one request: none begins after `deadline` (World.monotonic). They reject with invalid_schema, or with the
   *  Faults request_timed_out, overloaded and shutting_down. Owners take turns. */
  until(deadline: number, owner = ""): Formats {
    const call: Formats["call"] = (verb, ...args) =>
      this.#queue.run(owner, () => {
        if (this.#world.monotonic() > deadline)
          throw new Fault("request_timed_out", "The work on schemas took too long");
        return this.#run((port) => port.call(verb, ...args));
      });
    return { call };
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
    this.#port?.terminate();
  }

  async #run<T>(job: (port: FormatPort) => Promise<T>): Promise<T> {
    const { jobMsMax } = registryLimits;
    this.#timer?.cancel();
    const port = await this.#ready();
    this.#timer = watchJob(this.#world, { msMax: jobMsMax }, () => port.terminate());
    try {
      return await job(port);
    } catch (thrown) {
      this.#checkOpen();
      if (port.dead)
        fail(
          "invalid_schema",
          `Invalid schema: working on it takes more than ${jobMsMax} ms or ${jobMibMax} MiB`,
        );
      if (thrown instanceof Fault) fail("invalid_schema", `Invalid schema: ${thrown.message}`);
      throw thrown;
    } finally {
      this.#timer.cancel();
      this.#timer = this.#world.setTimer(idleMs, () => port.terminate());
    }
  }

  async #ready(): Promise<FormatPort> {
    this.#checkOpen();
    if (this.#port?.dead === false) return this.#port;
    const port = (this.#port = this.#open());
    // The time that a Worker takes to load must not count against a schema.
    await port.call("fieldNames", { type: "AVRO", text: '"null"', references: [] });
    return port;
  }

  #checkOpen(): void {
    if (this.#isClosed) throw stoppingFault();
  }
}
