// What a sender may add to hold a change back, and no route looks at: HTTP's conditions, and a body where none is taken.
//
// Promise: such a request is refused, because it would destroy more than was meant.

import { refuse, type Refusal } from "../../src/errors.ts";
import { blankBytesMax, meansNoBody } from "./body.ts";
import type { RouteContext } from "./route-context.ts";

const conditions = ["if-match", "if-none-match", "if-unmodified-since"];

/** Not of a POST: the senders of webhooks choose their own headers. */
export function refusedCondition({
  route: { method },
  context: { headers },
}: RouteContext): Refusal | null {
  if (method === "GET" || method === "POST") return null;
  // "If it exists" holds of all that can be destroyed.
  const name = conditions.find(
    (one) => one in headers && !(one === "if-match" && headers[one] === "*"),
  );
  if (name === undefined) return null;
  return refuse(
    "invalid_request",
    `This route cannot check the header ${name}; nothing was changed`,
  );
}

const strayBody = refuse(
  "invalid_request",
  "This route takes no body: its path and query alone say what is done; nothing was changed",
);

/** For a route that takes none. Reads it: behind a proxy, one that is announced may be empty. */
export async function refusedBody(call: RouteContext): Promise<Refusal | null> {
  const { request, headers } = call.context;
  // Clients name a Content-Type for every request, with a body or without.
  if (request.body === null) return null;
  // Anybody may log out, so nothing is unpacked, and little is read.
  if ("content-encoding" in headers) return strayBody;
  const body = await call.body(blankBytesMax);
  if ("ok" in body) return body.code === "body_too_large" ? strayBody : body;
  if (!meansNoBody(body)) return strayBody;
  // The caller chose how long the body took.
  return call.recheck();
}
