// Deno 2.9's node:http sends a request again when its kept connection ends before the answer: a POST too, and even one that its
// sender has given up, which then has no deadline and keeps its connection.
//
// Promise: the request is sent once, as on Bun.

import type { ClientRequest } from "node:http";

/** For a request that was just made. */
export function sendOnce(request: ClientRequest): ClientRequest {
  request.reusedSocket = false;
  return request;
}
