// Answers 1xx, which no other bound counts. A flood of them takes hundreds of MB of the caller's memory.

import type { ClientRequest } from "node:http";

export function boundInterim(sent: ClientRequest): ClientRequest {
  let left = 16;
  return sent.on("information", () => {
    if (--left === 0) sent.destroy(new Error("it sends only interim answers"));
  });
}
