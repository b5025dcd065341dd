// The nodes of the cluster, for administration.

import { errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { theCluster } from "../../authorize.ts";
import { authorizedOperations } from "../authorized-operations.ts";
import { array, bool, int16, int32, int8, string } from "../../schema/field.ts";

export const describeCluster = api({
  key: 60,
  name: "DescribeCluster",
  versions: [0, 2],
  flexible: 0,
  request: {
    includeClusterAuthorizedOperations: bool(),
    endpointType: int8({ from: 1, default: 1 }),
    includeFencedBrokers: bool({ from: 2 }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    endpointType: int8({ from: 1, default: 1 }),
    clusterId: string(),
    controllerId: int32({ default: -1 }),
    brokers: array({
      brokerId: int32(),
      host: string(),
      port: int32(),
      rack: string({ nullable: 0, default: null }),
      isFenced: bool({ from: 2 }),
    }),
    clusterAuthorizedOperations: int32({ default: -2147483648 }),
  },
  handle: async (
    { endpointType, includeClusterAuthorizedOperations, includeFencedBrokers },
    call,
  ) => {
    const { services, reachedAt } = call;
    const { clusterId } = services.broker.status();
    // 2 asks for the controllers, which have no port of their own.
    if (endpointType !== 1)
      return { errorCode: errorCodes.mismatchedEndpointType, clusterId, endpointType, brokers: [] };
    const brokers = services.addresses.all(reachedAt);
    const shown = services.addresses.all(reachedAt, { withAway: includeFencedBrokers });
    return {
      errorCode: 0,
      clusterId,
      ...(includeClusterAuthorizedOperations && {
        clusterAuthorizedOperations: authorizedOperations(theCluster, call),
      }),
      controllerId: services.addresses.controllerAmong(brokers),
      brokers: shown.map(({ nodeId: brokerId, ...address }) => ({
        brokerId,
        ...address,
        isFenced: !brokers.some(({ nodeId }) => nodeId === brokerId),
      })),
    };
  },
});
