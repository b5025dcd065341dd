// Records on their way from the log into a sink's writer: converted, transformed, written; tried again while the target is
// away; halved until the one that it refuses is found.
//
// Promise: a dead letter is in the log before anything behind it is written, for a target that keeps the positions would
// else pass over it after a crash. So it may be there twice, and is never lost. One that is too large leaves a note.

import { RivuletError, type AtomicRecord } from "../../../edge/client/client.ts";
import type { Origin, SinkRecord } from "../data.ts";
import { pause, type SinkWriter } from "../plugin.ts";
import { placeOf, type SinkSettings } from "./assignment.ts";
import { deadLetterOf, noteOf, type Letter } from "./dead-letters.ts";
import type { Instance } from "./instance.ts";
import { isDataError, type Stage } from "./pipeline.ts";
import type { Progress } from "./progress.ts";
import { tooLargeAmong } from "./refused-records.ts";

export interface DeliveryParts {
  readonly instance: Instance;
  readonly settings: SinkSettings;
  readonly progress: Progress;
  readonly writer: SinkWriter;
  readonly bury: (letters: readonly AtomicRecord[]) => Promise<unknown>;
}

/** A record that can be neither written nor passed over. All before it are dealt with. */
export interface Obstacle {
  readonly origin: Origin;
  readonly error: unknown;
}

type Pair = readonly [record: SinkRecord, letter: Letter];
type Dead = readonly [letter: AtomicRecord, first: Origin];

const retryMs = { first: 100, max: 30_000 } as const;
/** A call that takes longer is told of in the status, ms. */
const slowMs = 30_000;

export class Delivery {
  readonly #parts: DeliveryParts;
  readonly #dead: Dead[] = [];

  constructor(parts: DeliveryParts) {
    this.#parts = parts;
  }

  /** null: all are dealt with. Rejects when the target fails, which may then have any of them. */
  async deliver(letters: readonly Letter[]): Promise<Obstacle | null> {
    const { pipeline } = this.#parts.instance;
    const pairs: Pair[] = [];
    let obstacle: Obstacle | null = null;
    for (const letter of letters) {
      try {
        const decoded = pipeline.decode(letter, {
          topic: letter.first.topic,
          origin: letter.origin,
          first: letter.first,
        });
        const record = pipeline.transform(decoded instanceof Promise ? await decoded : decoded);
        if (record !== null) pairs.push([record, letter]);
      } catch (thrown) {
        obstacle = this.#giveUp(letter, pipeline.stage, thrown);
        if (obstacle !== null) break;
      }
    }
    await this.#bury();
    return (await this.#write(pairs)) ?? obstacle;
  }

  /** The first record of each partition that is not stored yet. */
  async flush(how: { closing: boolean; reached: readonly Origin[] }): Promise<readonly Origin[]> {
    const { instance, writer } = this.#parts;
    return (await persist(instance, async () => await writer.flush?.(how))) ?? [];
  }

  async #write(pairs: readonly Pair[]): Promise<Obstacle | null> {
    if (pairs.length === 0) return null;
    const { instance, writer, progress } = this.#parts;
    const records = pairs.map(([record]) => record);
    try {
      await persist(instance, () => writer.write(records));
      progress.done(records.length);
      return null;
    } catch (thrown) {
      if (!isDataError(thrown)) throw thrown;
      const half = pairs.length >> 1;
      if (half > 0)
        return (await this.#write(pairs.slice(0, half))) ?? (await this.#write(pairs.slice(half)));
      const obstacle = this.#giveUp(pairs[0][1], "TASK_PUT", thrown);
      await this.#bury();
      return obstacle;
    }
  }

  /** null: it is passed over. */
  #giveUp(letter: Letter, stage: Stage, thrown: unknown): Obstacle | null {
    const progress: Progress = this.#parts.progress;
    try {
      progress.skip(thrown, `${placeOf(letter.first)} at offset ${letter.first.offset}`);
    } catch (error) {
      return { origin: letter.origin, error };
    }
    const dead = deadLetterOf(letter, { stage, error: thrown }, this.#parts);
    if (dead !== null) this.#dead.push([dead, letter.first]);
    return null;
  }

  /** Some at a time: their headers make them much larger than the page was. */
  async #bury(): Promise<void> {
    while (this.#dead.length > 0) await this.#buryInHalves(this.#dead.splice(0, 500));
  }

  async #buryInHalves(dead: readonly Dead[]): Promise<void> {
    try {
      await this.#parts.bury(dead.map(([letter]) => letter));
    } catch (thrown) {
      if (!(thrown instanceof RivuletError && thrown.status === 413)) throw thrown;
      if (dead.length === 1) return await this.#leaveNote(dead[0]);
      await this.#buryInHalves(dead.slice(0, dead.length >> 1));
      await this.#buryInHalves(dead.slice(dead.length >> 1));
    }
  }

  async #leaveNote([{ topic }, first]: Dead): Promise<void> {
    const { context } = this.#parts.instance;
    const note = noteOf(topic, first, context.name);
    await this.#parts.bury([note]).catch((thrown: unknown) => {
      throw tooLargeAmong([note], thrown).error;
    });
    context.log(
      "warn",
      `Record ${placeOf(first)} at offset ${first.offset} is too large for ${topic}, which got only its position`,
    );
  }
}

/** Calls a sink again after each RetriableError, until it is done or the task ends. */
export async function persist<T>({ context }: Instance, call: () => Promise<T>): Promise<T> {
  const tell = (warning: string | null): void => context.warn("target", warning);
  for (let waitMs: number = retryMs.first; ; waitMs = Math.min(2 * waitMs, retryMs.max)) {
    const slow = context.world.setTimer(slowMs, () => tell("The target has not answered for 30 s"));
    try {
      const result = await call().finally(() => slow.cancel());
      tell(null);
      return result;
    } catch (thrown) {
      const isRetriable = thrown instanceof Error && thrown.name === "RetriableError";
      slow.cancel();
      tell(isRetriable ? `Trying again until the target takes it: ${thrown.message}` : null);
      if (!isRetriable || context.signal.aborted) throw thrown;
      context.log("warn", `${thrown.message}. Next try in ${waitMs} ms`);
      await pause(context, waitMs);
    }
  }
}
