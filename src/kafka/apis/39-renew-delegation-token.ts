// Lets a delegation token live on; without a period, for the longest one.

import { api } from "../api.ts";
import { answerExpiry, expiryResponse } from "../token-requests.ts";
import { bytes, int64 } from "../../schema/field.ts";

export const renewDelegationToken = api({
  key: 39,
  name: "RenewDelegationToken",
  versions: [1, 2],
  flexible: 2,
  mayUndo: "change",
  request: { hmac: bytes(), renewPeriodMs: int64() },
  response: expiryResponse,
  handle: ({ hmac, renewPeriodMs }, call) =>
    answerExpiry(hmac, renewPeriodMs > 0 ? renewPeriodMs : Infinity, call),
});
