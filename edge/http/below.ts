// For a port that serves one part of the door at its root.

import type { HttpRequest } from "./message.ts";

/** The same request with `path` before its own. */
export function below(path: string, request: HttpRequest): HttpRequest {
  const { method, target, headers, body, ip, address, secured, loggedIn, isLoggedIn } = request;
  return {
    method,
    target: path + target,
    headers,
    body,
    ip,
    address,
    secured,
    loggedIn,
    isLoggedIn,
    takesChunks: request.takesChunks,
    get signal() {
      return request.signal;
    },
  };
}
