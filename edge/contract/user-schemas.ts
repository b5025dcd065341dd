// JSON shapes of SCRAM users and quotas: rows of components/schemas (schemas.ts).

import { answer, listOf, ref, request, type Schema } from "./json-schema.ts";

const name: Schema = { type: "string", minLength: 1, maxLength: 255, description: "Without User:" };
const unheard: Schema = {
  ...listOf({ type: "integer" }),
  description: "Nodes that have not confirmed the change",
};

const part: Schema = {
  type: ["string", "null"],
  description: "null: the default, for each by itself; left out: all share the quota",
};
const rate = (description: string): Schema => ({ type: ["number", "null"], description });
const quota = {
  user: part,
  clientId: part,
  rates: request({
    producer_byte_rate: rate("Bytes written a second, at each node"),
    consumer_byte_rate: rate("Bytes read a second, at each node"),
    request_percentage: rate("Percent of a node's thread"),
    controller_mutation_rate: rate("Partitions created or deleted a second"),
  }),
};

export const userShapes = {
  UserList: answer({
    items: listOf(
      answer({
        name,
        mechanisms: listOf(
          answer({ mechanism: { type: "string" }, iterations: { type: "integer" } }),
        ),
      }),
    ),
  }),
  // The password's length is checked by hand: the validator's messages repeat the value.
  NewUser: request(
    { name, password: { description: "8 to 1,024 characters; left out: the node makes one" } },
    ["name"],
  ),
  ChangedUser: answer(
    {
      name,
      password: { type: "string", description: "Only when the node made it, and only this once" },
      unheard,
    },
    ["password"],
  ),
  Quota: answer(quota, ["user", "clientId"]),
  QuotaList: answer({ items: listOf(ref("Quota")) }),
  QuotaChange: request(quota, ["rates"]),
} as const satisfies Record<string, Schema>;

export interface UserBodies {
  readonly NewUser: { readonly name: string; readonly password?: unknown };
  readonly QuotaChange: {
    readonly user?: string | null;
    readonly clientId?: string | null;
    readonly rates: Readonly<Record<string, number | null>>;
  };
}
