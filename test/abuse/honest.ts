// Honest clients beside the abuse, on a thread of their own: one that writes, one that connects anew for each write, one that
// reads what was written, one that writes a large record now and then, and one that follows the topic. What they tell is
// how long each answer took.

import { isMainThread, Worker, workerData } from "node:worker_threads";

export const kinds = ["write", "connect and write", "read", "write 500 KB", "tail"] as const;
export type Kind = (typeof kinds)[number];

/** What one kind of client met. */
export interface Met {
  readonly failed: number;
  /** ms, ascending. */
  readonly latencies: Float64Array;
}

/** Of each kind: answers, failures, then a latency for each answer. */
const size = 200_000;

export class HonestClients {
  readonly #seen = new Float64Array(
    new SharedArrayBuffer(kinds.length * size * Float64Array.BYTES_PER_ELEMENT),
  );
  readonly #worker: Worker;
  readonly #from = kinds.map(() => ({ answers: 0, failed: 0 }));

  /** `key`: the header that lets them in. */
  constructor(url: string, key: Work["key"] = {}) {
    this.#worker = new Worker(new URL(import.meta.url), {
      workerData: { url, key, seen: this.#seen },
    });
  }

  /** Since the start or the last call. */
  lap(): ReadonlyMap<Kind, Met> {
    return new Map(
      kinds.map((kind, i) => {
        const own = this.#seen.subarray(i * size, (i + 1) * size);
        const before = this.#from[i];
        const [answers, failed] = own;
        this.#from[i] = { answers, failed };
        const latencies = own.slice(2 + before.answers, 2 + answers).sort();
        return [kind, { failed: failed - before.failed, latencies }];
      }),
    );
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

interface Work {
  readonly url: string;
  readonly key: Record<string, string>;
  readonly seen: Float64Array;
}

function work({ url, key, seen }: Work): void {
  const told = (kind: Kind, ms: number | null): void => {
    const own = seen.subarray(kinds.indexOf(kind) * size);
    if (ms === null) own[1] += 1;
    else if (own[0] < size - 2) own[2 + own[0]++] = ms;
  };
  const repeat = (kind: Kind, pauseMs: number, ask: () => Promise<boolean>): void => {
    const once = async (): Promise<void> => {
      const startedAt = performance.now();
      const isGood = await ask().catch((error) => console.error(`${kind}: ${error}`));
      told(kind, isGood ? performance.now() - startedAt : null);
      setTimeout(() => void once(), pauseMs);
    };
    void once();
  };
  const records = `${url}/v1/topics/honest/records`;
  const post = async (value: string, more: RequestInit = {}): Promise<boolean> => {
    const answer = await fetch(records, {
      method: "POST",
      headers: { "content-type": "application/json", ...key },
      body: JSON.stringify({ records: [{ value }] }),
      ...more,
    });
    const text = await answer.text();
    if (answer.status !== 200) throw new Error(text);
    return true;
  };
  const large = "x".repeat(500_000);
  repeat("write", 20, () => post(`at ${performance.now()}`));
  repeat("connect and write", 100, () => post("new", { keepalive: false }));
  repeat("write 500 KB", 1_000, () => post(large));
  repeat("read", 50, async () => {
    const answer = await fetch(`${records}?last=1`, { headers: key });
    return ((await answer.json()) as { records: unknown[] }).records.length === 1;
  });
  void follow(
    () => fetch(`${url}/v1/topics/honest/tail`, { headers: key }),
    (ms) => told("tail", ms),
  );
}

/** From the moment of writing to the event; null for a tail that ended. */
async function follow(
  open: () => Promise<Response>,
  tell: (ms: number | null) => void,
): Promise<void> {
  for (;;) {
    const decoder = new TextDecoder();
    try {
      for await (const chunk of (await open()).body ?? []) {
        for (const [, at] of decoder.decode(chunk, { stream: true }).matchAll(/"at ([\d.]+)"/g))
          tell(performance.now() - Number(at));
      }
    } catch {
      // A tail that is refused or broken off has ended too.
    }
    tell(null);
    await Bun.sleep(100);
  }
}

if (!isMainThread) work(workerData as Work);
