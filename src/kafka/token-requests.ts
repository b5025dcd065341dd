// What the APIs of delegation tokens have in common.

import { int16, int32, int64, string, type Read } from "../schema/field.ts";
import { setTokenExpiry, type DelegationToken } from "../security/delegation-tokens.ts";
import type { Call } from "./api.ts";
import { controllerErrorCode } from "./errors.ts";

export const principalFields = {
  principalType: string({ default: "" }),
  principalName: string({ default: "" }),
};

export const ownerFields = {
  ...principalFields,
  tokenRequesterPrincipalType: string({ from: 3, default: "" }),
  tokenRequesterPrincipalName: string({ from: 3, default: "" }),
};

export const expiryResponse = {
  errorCode: int16(),
  expiryTimestampMs: int64(),
  throttleTimeMs: int32({ default: 0 }),
};

export function principalOf({
  principalType,
  principalName,
}: Read<typeof principalFields>): string {
  return `${principalType}:${principalName}`;
}

export function principalRow(principal: string): Read<typeof principalFields> {
  return { principalType: "User", principalName: principal.slice("User:".length) };
}

export function ownerRow({ owner, requester }: DelegationToken): Read<typeof ownerFields> {
  const { principalType, principalName } = principalRow(requester);
  return {
    ...principalRow(owner),
    tokenRequesterPrincipalType: principalType,
    tokenRequesterPrincipalName: principalName,
  };
}

/** `periodMs`: as setTokenExpiry() takes it. */
export async function answerExpiry(hmac: Uint8Array, periodMs: number, { services, caller }: Call) {
  const set = await setTokenExpiry(services.security, caller, { hmac, periodMs });
  if (set.ok) return { errorCode: 0, expiryTimestampMs: set.expiresAt };
  return { errorCode: controllerErrorCode(set), expiryTimestampMs: -1 };
}
