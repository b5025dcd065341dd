// A request as another part of the door is to see it.

import type { HttpRequest } from "./message.ts";

/** A spread of `request` would lose its getters. The compiler lets no field be forgotten, also no optional one. */
export function changed(
  request: HttpRequest,
  changes: Partial<Omit<HttpRequest, "signal">>,
): HttpRequest {
  const copy = {
    method: request.method,
    target: request.target,
    headers: request.headers,
    body: request.body,
    ip: request.ip,
    address: request.address,
    takesChunks: request.takesChunks,
    secured: request.secured,
    loggedIn: request.loggedIn,
    isLoggedIn: request.isLoggedIn,
    get signal() {
      return request.signal;
    },
  } satisfies Record<keyof HttpRequest, unknown>;
  return Object.assign(copy, changes);
}

/** The same request with `path` before its own, for a port that serves one part of the door at its root. */
export const below = (path: string, request: HttpRequest): HttpRequest =>
  changed(request, { target: path + request.target });
