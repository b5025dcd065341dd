// More comments in the server-sent events of readers that give up on a short silence.
//
// From Node 19 on, the default agent of node:http reports a timeout after 5 s without a byte, and launchdarkly-eventsource
// takes that for a dead line. Such a reader is known by having no User-Agent. By default httpx gives up after 5 s too, and
// OkHttp after 10 s. Why not for all: ten thousand idle tails would cost four times the writes.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { mediaTypes } from "../contract/names.ts";
import type { HeaderTable, LiveBody } from "../http/message.ts";
import type { RouteContext } from "./route-context.ts";

const impatientCommentMs = 4_000;

const comment = encodeUtf8(":\n");

function isImpatient({ accept, "user-agent": agent }: HeaderTable): boolean {
  return agent === undefined
    ? accept === mediaTypes.events
    : /^(?:python-httpx|okhttp)\//.test(agent);
}

/** Each write of `body` must end with a whole line. */
export function withCommentsIfImpatient(
  { context: { headers }, services: { world } }: RouteContext,
  body: LiveBody,
): LiveBody {
  if (!isImpatient(headers)) return body;
  return (line) => {
    let hasRoom = true;
    const write = (bytes: Uint8Array): boolean => (hasRoom = line.write(bytes));
    const tick = (): void => {
      timer = world.setTimer(impatientCommentMs, tick);
      if (hasRoom) write(comment);
    };
    let timer = world.setTimer(impatientCommentMs, tick);
    const source = body({
      write,
      end() {
        timer.cancel();
        line.end();
      },
    });
    return {
      drained() {
        hasRoom = true;
        source.drained();
      },
      left() {
        timer.cancel();
        source.left();
      },
    };
  };
}
