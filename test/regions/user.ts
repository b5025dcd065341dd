// A program that uses the SDK: it writes until its input ends, and prints what it sees, an event a line.

import { connect } from "../../edge/client/client.ts";
import type { Stored } from "../nemesis/mixed-checker.ts";

export interface UserOptions {
  readonly name: string;
  readonly urls: readonly string[];
  readonly topic: string;
  readonly writers: number;
  /** Between two requests of one writer. */
  readonly pauseMs: number;
  /** It also follows the topic, and reads its end at `local`. */
  readonly reads?: boolean;
}

type Seen =
  | { readonly kind: "write"; readonly sentAt: number; readonly record: Stored }
  | { readonly kind: "tail"; readonly record: Stored }
  | { readonly kind: "read"; readonly ageMs: number }
  | { readonly kind: "retry"; readonly code: string }
  | { readonly kind: "answer"; readonly region: string | null }
  | { readonly kind: "stopped" };

/** Times are ms since the epoch. */
export type UserEvent = Seen & { readonly at: number };

const { name, urls, topic, writers, pauseMs, reads } = JSON.parse(process.argv[2]) as UserOptions;
const tell = (seen: Seen): void => console.log(JSON.stringify({ ...seen, at: Date.now() }));
const client = connect(urls, {
  retryMsMax: 600_000,
  onRetry: ({ code }) => tell({ kind: "retry", code }),
  async fetch(url, init) {
    const answer = await fetch(url, init);
    if (init.method === "POST")
      tell({ kind: "answer", region: answer.headers.get("rivulet-region") });
    return answer;
  },
});
const stop = new AbortController();
void Bun.stdin.text().then(() => stop.abort());

if (reads === true) void Promise.all([follow(), read()]);
await Promise.all(Array.from({ length: writers }, (_, writer) => write(writer)));
tell({ kind: "stopped" });

async function write(writer: number): Promise<void> {
  await Bun.sleep((pauseMs * writer) / writers);
  for (let n = 1; !stop.signal.aborted; n += 1) {
    const [value, sentAt] = [`${name}-${writer} ${n}`, Date.now()];
    const { partition, offset } = await client.send(topic, { value });
    tell({ kind: "write", sentAt, record: { partition, offset, value } });
    await Bun.sleep(pauseMs);
  }
}

async function follow(): Promise<void> {
  for await (const record of client.consume(topic, { from: "earliest" })) {
    const { partition, offset } = record;
    tell({ kind: "tail", record: { partition, offset, value: record.text() ?? "" } });
  }
}

async function read(): Promise<void> {
  for (; ; await Bun.sleep(500)) {
    const { ageMs = 0 } = await client.read(topic, { from: { last: 1 }, consistency: "local" });
    tell({ kind: "read", ageMs: Math.min(ageMs, Number.MAX_VALUE) });
  }
}
