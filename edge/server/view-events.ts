// The events of a view's tail, written to one reader as fast as it takes them.
//
// Promise: one event at most waits for a slow reader, and the next is made only after it has gone out.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { refusalOf } from "../../src/errors.ts";
import type { TailEvent } from "../../src/views/tail.ts";
import { retryLine, tailTimes } from "../contract/names.ts";
import type { LiveBody } from "../http/message.ts";
import { oneLine } from "./record-text.ts";
import { problemEvent } from "./problem.ts";
import type { RouteContext } from "./route-context.ts";
import { waitInDebt } from "./throttling.ts";

type Follow = (signal: AbortSignal) => AsyncIterable<TailEvent | null>;

export function viewEvents(call: RouteContext, follow: Follow): LiveBody {
  const { waiters, world } = call.services;
  return (line) => {
    const over = new AbortController();
    const { signal } = over;
    let drained = Promise.withResolvers<void>();
    const left = (): void => {
      over.abort();
      drained.resolve();
      waiters.leave(member);
    };
    const drop = (): void => {
      if (signal.aborted) return;
      left();
      line.end();
    };
    const member = { address: call.context.request.address, drop };
    const send = async (text: string): Promise<void> => {
      if (signal.aborted) return;
      drained = Promise.withResolvers();
      if (!line.write(encodeUtf8(text))) await drained.promise;
    };
    const write = async (text: string): Promise<void> => {
      call.charge("consumer_byte_rate", text.length);
      await send(text);
      for await (const waitedMs of waitInDebt(call, "consumer_byte_rate")) {
        if (signal.aborted) return;
        if (waitedMs % tailTimes.commentMs === 0) await send(":\n");
      }
    };
    const run = async (): Promise<void> => {
      await write(retryLine());
      let writtenAt = world.monotonic();
      for await (const event of follow(signal)) {
        if (event === null && world.monotonic() - writtenAt < tailTimes.commentMs) continue;
        await write(event === null ? ":\n" : textOf(event));
        writtenAt = world.monotonic();
      }
    };
    const tell = async (thrown: unknown): Promise<void> => {
      if (signal.aborted) return;
      await write(problemEvent(refusalOf(thrown), call.context.requestId));
    };
    waiters.take(member);
    void run().catch(tell).finally(drop);
    return { drained: () => drained.resolve(), left };
  };
}

function textOf({ kind, rows, more, asOf, cursor }: TailEvent): string {
  const list = oneLine(rows.map(({ id, json }) => `{"id":"${id}","row":${json}}`).join(","));
  const data = `{"rows":[${list}],"more":${more},"asOf":${JSON.stringify(asOf)}}`;
  return `event: ${kind}\n${cursor === undefined ? "" : `id: ${cursor}\n`}data: ${data}\n\n`;
}
