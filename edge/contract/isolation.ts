// What reads, tails and polls show of transactions.

export const isolationSchema = {
  type: "string",
  enum: ["committed", "uncommitted"],
  default: "committed",
  description:
    "committed: aborted records are passed over, and reading ends before the oldest open transaction; uncommitted: every record",
} as const;
