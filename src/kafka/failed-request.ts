// What the log is told of a request that has ended its connection (connection.ts).

import { WireFault } from "../schema/wire-reader.ts";
import { ConnectionEnd } from "./api.ts";
import { UnknownRequest, type RequestHead } from "./dispatcher.ts";

/** A warning where the client is at fault. `head`: null if it could not be read. */
export function logEntryOf(thrown: unknown, head: RequestHead | null) {
  const of = head && {
    api: head.api.name,
    version: head.version,
    clientId: head.clientId?.slice(0, 255) ?? null,
  };
  const isExpected =
    thrown instanceof WireFault ||
    thrown instanceof UnknownRequest ||
    thrown instanceof ConnectionEnd;
  return isExpected
    ? ({ level: "warn", facts: { ...of, detail: thrown.message } } as const)
    : ({ level: "error", facts: { ...of, fault: thrown } } as const);
}
