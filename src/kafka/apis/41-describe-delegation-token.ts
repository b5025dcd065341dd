// The delegation tokens that the caller may see. Their HMACs are not kept, so none is told.

import {
  isPartyTo,
  liveTokens,
  refuseTokenRequest,
  type DelegationToken,
} from "../../security/delegation-tokens.ts";
import { api, type Call } from "../api.ts";
import { errorCode } from "../errors.ts";
import { shortList } from "../request-lists.ts";
import {
  ownerFields,
  ownerRow,
  principalFields,
  principalOf,
  principalRow,
} from "../token-requests.ts";
import { array, bytes, int16, int32, int64, string } from "../../schema/field.ts";

export const describeDelegationToken = api({
  key: 41,
  name: "DescribeDelegationToken",
  versions: [1, 3],
  flexible: 2,
  isSurvey: true,
  request: { owners: array(principalFields, { nullable: 0, ...shortList }) },
  response: {
    errorCode: int16(),
    tokens: array({
      ...ownerFields,
      issueTimestamp: int64(),
      expiryTimestamp: int64(),
      maxTimestamp: int64(),
      tokenId: string(),
      hmac: bytes(),
      renewers: array(principalFields),
    }),
    throttleTimeMs: int32({ default: 0 }),
  },
  handle: async ({ owners }, call) => {
    const { security } = call.services;
    const refusal = refuseTokenRequest(security, call.caller);
    if (refusal !== null) return { errorCode: errorCode(refusal), tokens: [] };
    const wanted = owners?.map(principalOf);
    const found = await call.budget.map(liveTokens(security), (token) =>
      isVisible(token, call) && (wanted?.some((one) => isPartyTo(token, one)) ?? true)
        ? [told(token)]
        : [],
    );
    return { errorCode: 0, tokens: found.flat() };
  },
});

function isVisible(token: DelegationToken, call: Call): boolean {
  return (
    isPartyTo(token, call.caller.principal) ||
    call.allows("describe", { type: "delegation_token", name: token.id }) ||
    call.allows("describe_tokens", { type: "user", name: token.owner })
  );
}

function told(token: DelegationToken) {
  return {
    ...ownerRow(token),
    issueTimestamp: token.issuedAt,
    expiryTimestamp: token.expiresAt,
    maxTimestamp: token.maxAt,
    tokenId: token.id,
    hmac: new Uint8Array(0),
    renewers: token.renewers.map(principalRow),
  };
}
