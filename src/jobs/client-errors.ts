// Telling the client's errors apart, for what reaches the node through it: apps, SQL and connectors.

import { RivuletError, type CallOptions, type Client } from "../../edge/client/client.ts";

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof RivuletError && codes.includes(error.code);

/** Of a write, of which nothing counts. */
export const lacksTopic = (error: unknown): error is RivuletError =>
  hasCode(error, "unknown_topic_or_partition") && (error as RivuletError).sideEffects === "none";

/** For catch(): null for that code. */
export function unless(code: RivuletError["code"]) {
  return (error: unknown): null => {
    if (hasCode(error, code)) return null;
    throw error;
  };
}

/** null: there is none. */
export const findTopic = (client: Client, name: string, options?: CallOptions) =>
  client.admin.describeTopic(name, options).catch(unless("unknown_topic_or_partition"));
