// A reader of /v1/tail by the runtime's own WebSocket.

import type { JsonRecord } from "./harness.ts";

export interface TailMessage {
  readonly type: string;
  readonly cursor: string;
  readonly topic?: string;
  readonly records?: readonly JsonRecord[];
  readonly [name: string]: unknown;
}

/** Rejects when the handshake is refused. */
export async function openTail(url: string, query: string, headers: Record<string, string> = {}) {
  const target = `${url.replace("http", "ws")}/v1/tail?${query}`;
  const socket = new WebSocket(target, { headers } as unknown as string[]);
  const unread: TailMessage[] = [];
  let wake: (() => void) | undefined;
  const closed = new Promise<number>((resolve) => {
    socket.addEventListener("close", ({ code }) => resolve(code));
  });
  socket.addEventListener("message", ({ data }) => {
    unread.push(JSON.parse(data as string) as TailMessage);
    wake?.();
  });

  async function next(): Promise<TailMessage> {
    while (unread.length === 0) {
      const code = await Promise.race([new Promise<void>((resolve) => (wake = resolve)), closed]);
      if (unread.length === 0 && code !== undefined) throw new Error(`Closed with ${code}`);
    }
    return unread.shift()!;
  }

  /** "topic:value" of the next records, so many at least, and the cursor behind them. */
  async function take(count: number) {
    const taken = { values: [] as string[], cursor: "" };
    while (taken.values.length < count) {
      const { records = [], cursor } = await next();
      taken.values.push(...records.map((one) => `${String(one["topic"])}:${one.value}`));
      taken.cursor = cursor;
    }
    return taken;
  }

  return { socket, closed, unread, next, take, first: await next() };
}
