// How long tokens, sessions and tickets live: for the node, its contract and its commands.

export const tokenTimes = {
  /** How far an issuer's clock may be ahead of a node's. */
  skewMs: 30_000,
  /** Tokens are minted in whole minutes, so one of a minute could be over at once. */
  ttlMsMin: 120_000,
  ttlMsMax: 7 * 24 * 3_600_000,
  sessionMs: 8 * 3_600_000,
  ticketMsMax: 3_600_000,
} as const;
