// Which APIs and versions there are. The first thing that a client asks, before it says who it is.

import { errorCodes } from "../errors.ts";
import { api, isInLevel, type Api } from "../api.ts";
import { array, bool, int16, int32, int64, string } from "../../schema/field.ts";

export const apiVersions = api({
  key: 18,
  name: "ApiVersions",
  versions: [0, 5],
  flexible: 3,
  beforeLogin: true,
  request: {
    clientSoftwareName: string({ from: 3 }),
    clientSoftwareVersion: string({ from: 3 }),
    clusterId: string({ from: 5, nullable: 0, default: null }),
    nodeId: int32({ from: 5, default: -1 }),
  },
  response: {
    errorCode: int16(),
    apiKeys: array({ apiKey: int16(), minVersion: int16(), maxVersion: int16() }),
    throttleTimeMs: int32({ from: 1, default: 0 }),
    supportedFeatures: array(
      { name: string(), minVersion: int16(), maxVersion: int16() },
      { from: 3, tag: 0 },
    ),
    finalizedFeaturesEpoch: int64({ from: 3, tag: 1, default: -1 }),
    finalizedFeatures: array(
      { name: string(), maxVersionLevel: int16(), minVersionLevel: int16() },
      { from: 3, tag: 2 },
    ),
    zkMigrationReady: bool({ from: 3, tag: 3, default: false }),
  },
  handle: (
    { clientSoftwareName, clientSoftwareVersion, nodeId, clusterId },
    { version, services, apis, connection },
  ) => {
    const isNamed = version < 3 || [clientSoftwareName, clientSoftwareVersion].every(isPlain);
    if (!isNamed) return { errorCode: errorCodes.invalidRequest, apiKeys: [] };
    if (version >= 3) services.namedClients.add(connection);
    if (/rdkafka|^confluent-kafka/.test(clientSoftwareName))
      services.librdkafkaClients.add(connection);
    const here = services.broker.status();
    // The client took this node for another one: at this error it asks its bootstrap servers again.
    const isMistaken =
      (nodeId !== -1 && nodeId !== services.addresses.nodeId) ||
      (clusterId !== null && clusterId !== here.clusterId);
    if (isMistaken) return { errorCode: errorCodes.rebootstrapRequired, apiKeys: [] };
    const told = features.filter((one) => isInLevel(one, services));
    return {
      errorCode: 0,
      apiKeys: keysOf(apis.filter((one) => isInLevel(one, services))),
      // Version 3 cannot say that a feature may be off (KAFKA-17011).
      supportedFeatures: told.map(({ name, level }) => {
        return { name, minVersion: version < 4 ? 1 : 0, maxVersion: level };
      }),
      // Rises with every feature: clients pass over what is not newer than the last that they saw.
      finalizedFeaturesEpoch: told.length,
      finalizedFeatures: told.map(({ name, level }) => {
        return { name, maxVersionLevel: level, minVersionLevel: level };
      }),
    };
  },
});

/** In the order in which they came: consumer groups of KIP-848, transactions of KIP-890, share groups with dead
 *  letters of KIP-1191. `level` is Kafka's, `since` ours. */
const features = [
  { name: "group.version", level: 1, since: 2 },
  { name: "transaction.version", level: 2, since: 2 },
  { name: "share.version", level: 2, since: 3 },
];

const isPlain = (text: string): boolean =>
  /^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$/.test(text);

function keysOf(apis: readonly Api[]) {
  return apis.map(({ key, versions: [first, last], versionTold = first }) => ({
    apiKey: key,
    minVersion: versionTold,
    maxVersion: last,
  }));
}

/** To a version that is not spoken here, in version 0: the client looks for one that both know (KIP-511). */
export function unknownVersionAnswer(apis: readonly Api[]) {
  return { errorCode: errorCodes.unsupportedVersion, apiKeys: keysOf(apis) };
}
