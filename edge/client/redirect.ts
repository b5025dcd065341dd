// Follows the 307 by which a node answers `Rivulet-Forward: false`. fetch would drop Authorization on the way.
//
// Promise: the credential goes only to the leader that a node names, and never from https to http. Otherwise, and in
// browsers, which hide a redirect's target, the first node is asked to carry the request. Outside browsers a
// proxy's 301, 302 or 303 fails a change: fetch would make a POST a GET, whose answer looks like success.

import { clientHeaders } from "../contract/names.ts";
import type { Fetch } from "./environment.ts";
import { badAnswer } from "./errors.ts";

export async function fetchAtLeader(
  fetch: Fetch,
  url: string,
  init: Omit<RequestInit, "headers"> & { readonly headers: Record<string, string> },
): Promise<Response> {
  const name = Object.keys(init.headers).find((one) => one.toLowerCase() === clientHeaders.forward);
  if (name === undefined && init.method === "GET") return await fetch(url, init);
  const first = await fetch(url, { ...init, redirect: "manual" });
  const { status, type } = first;
  if (![301, 302, 303, 307, 308].includes(status) && type !== "opaqueredirect") return first;
  await first.body?.cancel();
  const location = first.headers.get("location") ?? "";
  if (status > 0 && status < 307)
    throw badAnswer(status, `a result: moved to ${location}`, "unknown");
  if (name === undefined) return await fetch(url, init);
  const scheme = url.startsWith("https:") ? /^https:/ : /^https?:/;
  const isSafe = first.headers.has(clientHeaders.leader) && scheme.test(location);
  const headers = { ...init.headers, [name]: "true" };
  return await fetch(isSafe ? location : url, { ...init, headers, redirect: "manual" });
}
