// Ends a delegation token after a period; without one, at once.

import { api } from "../api.ts";
import { answerExpiry, expiryResponse } from "../token-requests.ts";
import { bytes, int64 } from "../../schema/field.ts";

export const expireDelegationToken = api({
  key: 40,
  name: "ExpireDelegationToken",
  versions: [1, 2],
  flexible: 2,
  mayUndo: "change",
  request: { hmac: bytes(), expiryTimePeriodMs: int64() },
  response: expiryResponse,
  handle: ({ hmac, expiryTimePeriodMs }, call) =>
    answerExpiry(hmac, Math.max(0, expiryTimePeriodMs), call),
});
