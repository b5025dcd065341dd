// Server-sent events that end, with a `problem` event, when their caller's credential or right does.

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
    const stop = call.watch((why) => {
      source.left();
      line.write(encodeUtf8(problemEvent(why, call.context.requestId)));
      line.end();
    }, also);
    const source = body({
      write: (bytes) => line.write(bytes),
      end() {
        stop();
        line.end();
      },
    });
    return {
      drained: () => source.drained(),
      left() {
        stop();
        source.left();
      },
    };
  };
}
