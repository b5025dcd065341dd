// The numbers 0, 1, 2, ... go steadily into a program, and each must come out of it exactly once.

import { say, type Trial } from "./trial.ts";

export type Inlet = (numbers: readonly number[]) => Promise<unknown>;

export interface Outlet {
  readonly name: string;
  /** All that has come out so far. May reject while a node is away. */
  read(): readonly number[] | Promise<readonly number[]>;
}

const batchCount = 6;
const pauseMs = 250;

export class Flow {
  readonly #trial: Trial;
  readonly #outlets: readonly Outlet[];
  readonly #writing: Promise<void>;
  #written = 0;
  #isOver = false;

  /** Begins to write. Every inlet gets every number, and every outlet owes it. */
  constructor(trial: Trial, inlets: readonly Inlet[], outlets: readonly Outlet[]) {
    this.#trial = trial;
    this.#outlets = outlets;
    this.#writing = this.#write(inlets);
  }

  /** Waits until all that was written has come out, and a batch that is written after this call. */
  async untilAdvanced(): Promise<void> {
    const count = this.#written + 2 * batchCount;
    for (const outlet of this.#outlets) await untilOut(this.#trial, outlet, count);
  }

  /** Stops writing and waits for the rest. Rejects when a number is missing or came twice. */
  async finish(): Promise<void> {
    this.#isOver = true;
    await this.#writing;
    for (const outlet of this.#outlets) await expectEachOnce(this.#trial, outlet, this.#written);
  }

  async #write(inlets: readonly Inlet[]): Promise<void> {
    while (!this.#isOver) {
      await Promise.all(inlets.map((write) => write(range(this.#written, batchCount))));
      this.#written += batchCount;
      await Bun.sleep(pauseMs);
    }
  }
}

/** Waits for the numbers below `count`. Rejects when one is missing or came twice, or any other came. */
export async function expectEachOnce(trial: Trial, outlet: Outlet, count: number): Promise<void> {
  const out = await untilOut(trial, outlet, count);
  const counts = `${outlet.name}: ${count} went in, ${out.length} came out`;
  const repeated = out.toSorted((a, b) => a - b).filter((n, at, all) => n === all[at - 1]);
  if (out.length !== count) throw new Error(`${counts}; repeated: ${repeated.slice(0, 20).join()}`);
  say(`${counts}, each once`);
}

async function untilOut(trial: Trial, outlet: Outlet, count: number): Promise<readonly number[]> {
  let out: readonly number[] = [];
  await trial.until(`${outlet.name}: the first ${count} are out`, async () => {
    out = await outlet.read();
    const missing = [...new Set(range(0, count)).difference(new Set(out))];
    if (missing.length > 0) throw new Error(`${missing.length} are missing, from ${missing[0]} on`);
    return true;
  });
  return out;
}

/** Numbers as the values of a topic of three partitions. */
export function toTopic(trial: Trial, topic: string): Inlet {
  return (numbers) => trial.client.send(topic, numbers.map(recordOf));
}

export function fromTopic(trial: Trial, name: string): Outlet {
  return { name, read: async () => (await trial.read(name)).map(({ value }) => Number(value)) };
}

export const recordOf = (n: number) => ({ key: `${n}`, value: `${n}`, partition: n % 3 });

export const range = (first: number, length: number): number[] =>
  Array.from({ length }, (_, at) => first + at);
