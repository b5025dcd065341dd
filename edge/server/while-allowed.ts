// Server-sent events that end, with a `problem` event, when their caller's credential or right does, and without one when the
// door closes.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import type { Refusal } from "../../src/errors.ts";
import type { LiveBody } from "../http/message.ts";
import { problemEvent } from "./problem.ts";
import type { RouteContext } from "./route-context.ts";

/** `also`: asks again for rights beside the route's own. */
export function whileAllowed(
  call: RouteContext,
  body: LiveBody,
  also?: () => Refusal | null,
): LiveBody {
  return (line) => {
    const { closing, feeds } = call.services;
    const end = (why?: Refusal): void => {
      stop();
      source.left();
      if (why !== undefined) line.write(encodeUtf8(problemEvent(why, call.context.requestId)));
      line.end();
    };
    const stops = [call.watch(end, also), feeds.onClose(end)];
    const stop = (): void => stops.splice(0).forEach((one) => one());
    const source = body({
      write: (bytes) => line.write(bytes),
      end() {
        stop();
        line.end();
      },
    });
    // Behind the body's first words: a tail has told where to come back to.
    if (closing.aborted) end();
    return {
      drained: () => source.drained(),
      left() {
        stop();
        source.left();
      },
    };
  };
}
