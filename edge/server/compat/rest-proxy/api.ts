// Confluent's REST Proxy, v2 and v3, below /compat/rest-proxy. Loaded at the first request for it.
//
// v3 is also below /kafka, where Confluent Server and Confluent Cloud have it.

import type { HttpAnswer } from "../../../http/message.ts";
import { answerCompat } from "../../compat-route.ts";
import type { RequestContext } from "../../request-context.ts";
import { respond } from "../../response-headers.ts";
import type { Services } from "../../services.ts";
import { tableOf, type Operation } from "../kafka-rest/operation.ts";
import { errorOf } from "./errors.ts";
import { proxyPath } from "./links.ts";
import { consumerOperations } from "./v2/consumers.ts";
import { accepted, controlType } from "./v2/media-types.ts";
import { produceOperations } from "./v2/produce.ts";
import { metadataOperations } from "./v2/topics.ts";
import { aclOperations } from "./v3/acls.ts";
import { clusterOperations } from "./v3/clusters.ts";
import { configOperations } from "./v3/configs.ts";
import { groupOperations } from "./v3/groups.ts";
import { partitionOperations } from "./v3/partitions.ts";
import { recordOperations } from "./v3/records.ts";
import { inCluster } from "./v3/resources.ts";
import { topicOperations } from "./v3/topics.ts";

export const v2Operations: readonly Operation[] = [
  ...metadataOperations,
  ...produceOperations,
  ...consumerOperations,
].map(accepted);

export const v3Operations: readonly Operation[] = [
  ...clusterOperations,
  ...configOperations,
  ...topicOperations,
  ...partitionOperations,
  ...recordOperations,
  ...aclOperations,
  ...groupOperations,
].map(inCluster);

const id = "rest-proxy";
const v3Prefix = `${proxyPath}(?:/kafka)?/v3`;
const v3Path = new RegExp(`^${v3Prefix}/`);
const table = [
  ...tableOf({ id, prefix: proxyPath }, v2Operations),
  ...tableOf({ id, prefix: v3Prefix }, v3Operations),
];
const notFound = "HTTP 404 Not Found";

/** Rejects only for a bug. */
export async function answerRestProxy(
  services: Services,
  context: RequestContext,
): Promise<HttpAnswer> {
  try {
    return await answerCompat(services, context, { table, notFound });
  } catch (thrown) {
    const version = v3Path.test(context.path) ? "v3" : "v2";
    const { status, ...error } = errorOf(thrown, version);
    const type = version === "v3" ? "application/json" : controlType(context);
    return respond(context, { status, type }, JSON.stringify(error));
  }
}
