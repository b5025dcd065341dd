// The schema registry as sources and sinks ask it: its REST API at the node's own door, with the client's rights.

import { RivuletError, type Client } from "../../../edge/client/client.ts";
import type { Registry } from "../../dataflow/ports.ts";

/** The registry answers with Confluent's numbers, which mean nothing to the caller of a statement. */
const codeOfStatus: Readonly<Partial<Record<number, RivuletError["code"]>>> = {
  400: "invalid_request",
  401: "authentication_failed",
  403: "topic_authorization_failed",
  422: "invalid_request",
  429: "throttling_quota_exceeded",
  503: "overloaded",
};

/** Its calls reject with RivuletError, whose `status` is the answer's. */
export function registryOf(client: Pick<Client, "fetch">, signal: AbortSignal): Registry {
  return async (path, body) => {
    const post = {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
    } as const;
    const answer = await client.fetch(`/compat/registry${path}`, {
      ...(body !== undefined && post),
      signal,
    });
    const json = (await answer.json().catch(() => null)) as { message?: string } | null;
    if (answer.ok) return json;
    const { status } = answer;
    const message = `The schema registry answered ${status} to ${path}: ${json?.message ?? answer.statusText}`;
    throw new RivuletError(message, {
      code: codeOfStatus[status] ?? "bad_answer",
      status,
      retryable: status >= 500 || status === 429,
    });
  };
}
