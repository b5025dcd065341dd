// Loads of fetch loops: polls of many groups, and a poll at the tail beside a plain long poll.

import { quantile, type BenchRow } from "./report.ts";

export interface Door {
  readonly url: string;
  /** Seconds that the node has used so far. */
  readonly cpu: () => number;
  /** Of each row. */
  readonly seconds: number;
}

async function ask(url: string, body?: object): Promise<Readonly<Record<string, string>>> {
  const headers = { "content-type": "application/json" };
  const answer = await fetch(url, body && { method: "POST", headers, body: JSON.stringify(body) });
  if (!answer.ok) throw new Error(`${url}: ${await answer.text()}`);
  return (await answer.json()) as Record<string, string>;
}

const write = (url: string, topic: string, length: number) =>
  ask(`${url}/v1/topics/${topic}/records`, {
    records: Array.from({ length }, () => ({ value: "x".repeat(100) })),
  });

/** A member; each call is its next poll. */
function loop(url: string, group: string, wants: object): () => Promise<void> {
  let token: string | undefined;
  return async () => {
    ({ token } = await ask(`${url}/v1/groups/${group}/poll`, { ...wants, token }));
  };
}

/** Groups of one member each, which have records before them. */
export async function polling({ url, cpu, seconds }: Door, groups: number): Promise<BenchRow> {
  const topic = `polls-${groups}`;
  for (let batch = 0; batch < 40 * seconds; batch += 1) await write(url, topic, 100);
  const wants = { topics: [topic], maxRecords: 1, sessionTimeoutMs: 600_000 };
  const line = Array.from({ length: groups }, (_, n) => loop(url, `${topic}-${n}`, wants));
  const pollWhile = async (holds: (polls: number) => boolean): Promise<number> => {
    let polls = 0;
    const work = async (): Promise<void> => {
      while (holds(polls)) {
        const poll = line.shift()!;
        polls += 1;
        await poll();
        line.push(poll);
      }
    };
    await Promise.all(Array.from({ length: Math.min(groups, 64) }, work));
    return polls;
  };
  await pollWhile((polls) => polls < groups);
  const [before, end] = [cpu(), performance.now() + seconds * 1_000];
  const polls = await pollWhile(() => performance.now() < end);
  return { groups, "polls/s": polls / seconds, "polls a CPU second": polls / (cpu() - before) };
}

/** One writer and one reader that waits for it; the write counts in both rows. The first round warms up. */
export async function tailing(door: Door): Promise<readonly BenchRow[]> {
  const { url } = door;
  let offset = 0;
  const readers = {
    read: () => ask(`${url}/v1/topics/read/partitions/0/records?offset=${offset++}&waitMs=20000`),
    poll: loop(url, "tail", { topics: ["poll"], waitMs: 20_000 }),
  };
  const both = Object.entries(readers);
  for (const [name] of both) await ask(`${url}/v1/topics`, { name, partitions: 1 });
  const rows: BenchRow[] = [];
  for (const [topic, read] of [...both, ...both]) rows.push(await echo(door, topic, read));
  return rows.slice(both.length);
}

async function echo(
  { url, cpu, seconds }: Door,
  topic: string,
  read: () => Promise<unknown>,
): Promise<BenchRow> {
  const ms: number[] = [];
  const [before, end] = [cpu(), performance.now() + seconds * 1_000];
  for (let at = performance.now(); at < end; at = performance.now()) {
    await Promise.all([read(), write(url, topic, 1)]);
    ms.push(performance.now() - at);
  }
  return {
    by: topic,
    "p50 ms": quantile(ms, 0.5),
    "CPU us a record": ((cpu() - before) * 1e6) / ms.length,
  };
}
