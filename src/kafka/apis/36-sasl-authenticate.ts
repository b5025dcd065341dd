// One round of a login (KIP-152).

import { api } from "../api.ts";
import { errorFields } from "../errors.ts";
import { noReply } from "../sasl/mechanism.ts";
import { bytes, int16, int64, string } from "../../schema/field.ts";

export const saslAuthenticate = api({
  key: 36,
  name: "SaslAuthenticate",
  versions: [0, 2],
  flexible: 2,
  beforeLogin: true,
  request: { authBytes: bytes() },
  response: {
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    authBytes: bytes(),
    sessionLifetimeMs: int64({ from: 1, default: 0 }),
  },
  handle: async ({ authBytes }, { session }) => {
    const round = await session.authenticate(authBytes);
    if (!round.ok) return { ...errorFields(round), authBytes: noReply };
    return { errorCode: 0, authBytes: round.reply, sessionLifetimeMs: round.lifetimeMs };
  },
});
