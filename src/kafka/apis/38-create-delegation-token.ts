// A delegation token for the caller, or for a user for whom it may make them (KIP-48, KIP-373).

import { refuse } from "../../errors.ts";
import { createToken, refuseTokenRequest } from "../../security/delegation-tokens.ts";
import { api, type Call } from "../api.ts";
import { controllerErrorCode } from "../errors.ts";
import { shortList } from "../request-lists.ts";
import { ownerFields, ownerRow, principalFields, principalOf } from "../token-requests.ts";
import { array, bytes, int16, int32, int64, string } from "../../schema/field.ts";

export const createDelegationToken = api({
  key: 38,
  name: "CreateDelegationToken",
  versions: [1, 3],
  flexible: 2,
  mayUndo: "change",
  request: {
    ownerPrincipalType: string({ from: 3, nullable: 3 }),
    ownerPrincipalName: string({ from: 3, nullable: 3 }),
    renewers: array(principalFields, shortList),
    maxLifetimeMs: int64(),
  },
  response: {
    errorCode: int16(),
    ...ownerFields,
    issueTimestampMs: int64({ default: 0 }),
    expiryTimestampMs: int64({ default: 0 }),
    maxTimestampMs: int64({ default: 0 }),
    tokenId: string({ default: "" }),
    hmac: bytes(),
    throttleTimeMs: int32({ default: 0 }),
  },
  handle: async (
    { ownerPrincipalType: type, ownerPrincipalName: name, renewers, maxLifetimeMs },
    call,
  ) => {
    const { caller, services } = call;
    const owner = name ? `${type}:${name}` : caller.principal;
    const wanted = { owner, renewers: renewers.map(principalOf), lifetimeMs: maxLifetimeMs };
    const made =
      refuseTokenRequest(services.security, caller) ??
      refuseOwner(owner, call) ??
      (await createToken(services.security, caller, wanted));
    if (!made.ok) return { errorCode: controllerErrorCode(made), hmac: new Uint8Array(0) };
    const { token, hmac } = made;
    return {
      errorCode: 0,
      ...ownerRow(token),
      issueTimestampMs: token.issuedAt,
      expiryTimestampMs: token.expiresAt,
      maxTimestampMs: token.maxAt,
      tokenId: token.id,
      hmac,
    };
  },
});

function refuseOwner(name: string, call: Call) {
  if (name === call.caller.principal || call.may("create_tokens", { type: "user", name }))
    return null;
  return refuse(
    "delegation_token_authorization_failed",
    "Not authorized to create tokens for this user",
  );
}
