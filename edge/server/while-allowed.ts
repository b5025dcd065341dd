// Server-sent events that end, with a `problem` event, when their caller's credential or right does.

import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import type { Refusal } from "../../src/errors.ts";
import type { LiveBody } from "../http/message.ts";
import { problemOf } from "./problem.ts";
import type { RouteContext } from "./route-context.ts";

/** `check`: why it must end now; left out: the route's own right is asked again. */
export function whileAllowed(
  call: RouteContext,
  body: LiveBody,
  check: () => Refusal | null = () => call.lapsed(),
): LiveBody {
  return (line) => {
    const stop = call.services.security.watch(call.caller, check, (why) => {
      source.left();
      const problem = JSON.stringify(problemOf(why, call.context.requestId));
      line.write(encodeUtf8(`event: problem\ndata: ${problem}\n\n`));
      line.end();
    });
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
