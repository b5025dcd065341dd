// Which node coordinates a group, or a transactional id.

import { codes } from "../../errors.ts";
import { api, ConnectionEnd, type Call } from "../api.ts";
import { errorCodes, groupErrorCode } from "../errors.ts";
import { array, int16, int32, int8, list, string } from "../../schema/field.ts";

export const findCoordinator = api({
  key: 10,
  name: "FindCoordinator",
  versions: [0, 6],
  flexible: 3,
  request: {
    key: string({ to: 3 }),
    keyType: int8({ from: 1, default: 0 }),
    coordinatorKeys: list(string(), { from: 4 }),
  },
  response: {
    throttleTimeMs: int32({ from: 1, default: 0 }),
    errorCode: int16({ to: 3, default: 0 }),
    errorMessage: string({ from: 1, to: 3, nullable: 1, default: null }),
    nodeId: int32({ to: 3, default: 0 }),
    host: string({ to: 3, default: "" }),
    port: int32({ to: 3, default: 0 }),
    coordinators: array(
      {
        key: string(),
        nodeId: int32(),
        host: string(),
        port: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 4, default: null }),
      },
      { from: 4, default: [] },
    ),
  },
  handle: async ({ key, keyType, coordinatorKeys }, call) => {
    if (call.version < 4) return find(key, keyType, call);
    return {
      coordinators: await call.budget.each(coordinatorKeys, (one) => find(one, keyType, call)),
    };
  },
});

/** By the request's key type. */
const kinds = [
  { type: "group", verbs: "groups", denied: errorCodes.groupAuthorizationFailed },
  {
    type: "transactional_id",
    verbs: "transactions",
    denied: errorCodes.transactionalIdAuthorizationFailed,
  },
] as const;
const nobody = { nodeId: -1, host: "", port: -1 };

async function find(key: string, keyType: number, call: Call) {
  const refused = (errorCode: number, errorMessage: string) => {
    return { key, ...nobody, errorCode, errorMessage };
  };
  if (keyType !== 0 && keyType !== 1)
    return refused(errorCodes.invalidRequest, "Only groups and transactions have coordinators");
  const { type, verbs, denied } = kinds[keyType];
  if (!call.may("describe", { type, name: key }))
    return refused(denied, `Not authorized for ${key}`);
  const { services, reachedAt } = call;
  const found = await services.broker[verbs].coordinatorOf(key);
  if (!found.ok) {
    // The one error of this request after which every client tries again.
    const isLater = codes[found.code].retryable;
    return refused(
      isLater ? errorCodes.coordinatorNotAvailable : groupErrorCode(found),
      found.detail,
    );
  }
  const { isGateway, nodeId: own } = services.addresses;
  if (isGateway && services.isStranded && !services.broker.cluster.reaches(found.nodeId))
    throw new ConnectionEnd("This node is cut off from the client's coordinator");
  const nodeId = isGateway ? own : found.nodeId;
  const address = services.addresses.all(reachedAt).find((one) => one.nodeId === nodeId);
  if (address === undefined)
    return refused(
      errorCodes.coordinatorNotAvailable,
      `Node ${nodeId} is down or has no Kafka port`,
    );
  const { host, port } = address;
  return { key, nodeId, host, port, errorCode: 0, errorMessage: null };
}
