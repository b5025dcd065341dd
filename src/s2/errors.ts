// S2's errors: its codes with their statuses, and what ours become.
//
// Promise: `unavailable` and the codes below 500 say that nothing was written, as S2's SDKs take them.

import { codes, refusalOf, type Code } from "../errors.ts";

const statuses = {
  bad_frame: 400,
  bad_header: 400,
  bad_json: 400,
  bad_path: 400,
  bad_proto: 400,
  bad_query: 400,
  authn: 401,
  permission_denied: 403,
  quota_exhausted: 403,
  basin_not_found: 404,
  stream_not_found: 404,
  request_timeout: 408,
  basin_deletion_pending: 409,
  resource_already_exists: 409,
  stream_deletion_pending: 409,
  invalid: 422,
  rate_limited: 429,
  client_hangup: 499,
  other: 500,
  not_implemented: 501,
  unavailable: 503,
} as const;
export type S2Code = keyof typeof statuses;

export class S2Error extends Error {
  override readonly name = "S2Error";
  readonly status: number;
  /** As JSON, the answer. */
  readonly body: object;

  constructor(status: number, body: object) {
    super(JSON.stringify(body));
    this.status = status;
    this.body = body;
  }
}

export const s2Error = (code: S2Code, message: string): S2Error =>
  new S2Error(statuses[code], { code, message });

const byCode: Partial<Record<Code, S2Code>> = {
  unknown_topic_or_partition: "stream_not_found",
  policy_violation: "quota_exhausted",
  invalid_partitions: "quota_exhausted",
  unsupported_version: "not_implemented",
};
const byStatus: Readonly<Record<number, S2Code>> = {
  401: "authn",
  403: "permission_denied",
  408: "request_timeout",
  429: "rate_limited",
};

/** Of whatever was thrown. */
export function s2ErrorOf(thrown: unknown): S2Error {
  if (thrown instanceof S2Error) return thrown;
  const { code, detail, sideEffects } = refusalOf(thrown);
  const { http, retryable } = codes[code];
  if (sideEffects === "unknown") return s2Error("other", detail);
  if (code === "not_found" || code === "method_not_allowed")
    return new S2Error(http, { code: "bad_path", message: detail });
  const otherwise = retryable ? "unavailable" : http < 500 ? "invalid" : "other";
  return s2Error(byCode[code] ?? byStatus[http] ?? otherwise, detail);
}
