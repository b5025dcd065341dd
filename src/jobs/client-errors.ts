// Telling the client's errors apart, for what reaches the node through it: apps, SQL and connectors.

import { RivuletError } from "../../edge/client/client.ts";

export const hasCode = (error: unknown, ...codes: readonly string[]): boolean =>
  error instanceof RivuletError && codes.includes(error.code);

/** For catch(): null for that code. */
export function unless(code: RivuletError["code"]) {
  return (error: unknown): null => {
    if (hasCode(error, code)) return null;
    throw error;
  };
}
