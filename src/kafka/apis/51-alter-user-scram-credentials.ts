// Sets and removes the passwords of users, which the client has salted already (KIP-554). A user's changes are made together.

import { Buffer } from "node:buffer";
import { theCluster } from "../../authorize.ts";
import { refuse } from "../../errors.ts";
import { credentialOf, scramHashes, scramMechanisms } from "../../security/scram.ts";
import { alterUser } from "../../security/scram-users.ts";
import { api, type Call } from "../api.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { shortList } from "../request-lists.ts";
import { array, bytes, int16, int32, int8, string, type Read } from "../../schema/field.ts";

const deletion = { name: string(), mechanism: int8() };
const upsertion = { ...deletion, iterations: int32(), salt: bytes(), saltedPassword: bytes() };
const saltBytesMax = 256;

export const alterUserScramCredentials = api({
  key: 51,
  name: "AlterUserScramCredentials",
  versions: [0, 0],
  flexible: 0,
  mayUndo: "change",
  request: { deletions: array(deletion, shortList), upsertions: array(upsertion, shortList) },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      user: string(),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
    }),
  },
  handle: async ({ deletions, upsertions }, call) => {
    const mayAlter = call.may("alter", theCluster);
    const byUser = Map.groupBy([...deletions, ...upsertions], ({ name }) => name);
    return {
      results: await call.budget.each([...byUser], async ([user, changes]) => ({
        user,
        ...(mayAlter
          ? errorFields(await alter(user, changes, call))
          : { errorCode: errorCodes.clusterAuthorizationFailed }),
      })),
    };
  },
});

async function alter(
  name: string,
  changes: readonly (Read<typeof deletion> | Read<typeof upsertion>)[],
  call: Call,
) {
  if (new Set(changes.map(({ mechanism }) => mechanism)).size < changes.length)
    return refuse("duplicate_resource", "A password is changed twice");
  const put = [];
  const remove: (typeof scramMechanisms)[number][] = [];
  for (const one of changes) {
    const mechanism = scramMechanisms[one.mechanism - 1];
    if (mechanism === undefined)
      return refuse("unsupported_sasl_mechanism", `No SCRAM mechanism has number ${one.mechanism}`);
    if (!("salt" in one)) {
      remove.push(mechanism);
      continue;
    }
    const { salt, saltedPassword, iterations } = one;
    const wanted = scramHashes[mechanism].bytes;
    if (salt.length === 0 || salt.length > saltBytesMax || saltedPassword.length !== wanted)
      return refuse(
        "unacceptable_credential",
        `A salt has 1 to ${saltBytesMax} bytes, a salted password ${wanted}`,
      );
    put.push(
      credentialOf(saltedPassword, {
        mechanism,
        iterations,
        salt: Buffer.from(salt).toString("base64"),
      }),
    );
  }
  return await alterUser(call.services.security, call.caller, { name, put, remove });
}
