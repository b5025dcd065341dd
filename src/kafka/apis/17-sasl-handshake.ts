// The client chooses how it logs in, for the first time or again (KIP-368).

import { api } from "../api.ts";
import { int16, list, string } from "../../schema/field.ts";

export const saslHandshake = api({
  key: 17,
  name: "SaslHandshake",
  versions: [0, 1],
  flexible: Infinity,
  beforeLogin: true,
  request: { mechanism: string() },
  response: { errorCode: int16(), mechanisms: list(string()) },
  handle: ({ mechanism }, { session, version }) => ({
    errorCode: session.handshake(mechanism, version === 0 ? "raw" : "wrapped"),
    mechanisms: session.mechanisms.map(({ name }) => name),
  }),
});
