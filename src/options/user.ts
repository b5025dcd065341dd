// Options about SCRAM users and quotas: rows of the one table (table.ts).

import { flag, type Row } from "./option.ts";

export const userOptions = {
  passwordStdin: flag(
    "password-stdin",
    "Read the password from standard input; without it the node makes one",
  ),
  quotaUser: { flag: "user", unit: "NAME", why: "A user, or <default> for each user" },
  quotaClient: {
    flag: "client",
    unit: "ID",
    why: "A Kafka client.id, an API key's id or a token's subject, or <default> for each of them",
  },
  rates: {
    flag: "rate",
    kind: "list",
    unit: "NAME=VALUE",
    why: "producer_byte_rate, consumer_byte_rate, request_percentage or controller_mutation_rate; the value none removes it",
  },
} as const satisfies Record<string, Row>;
