// v3: consumer groups, their members, what each has, and how far they are behind.

import {
  groupOverview,
  type GroupMemberView,
  type GroupOverview,
  type GroupPartition,
} from "../../../../../src/broker/group-overview.ts";
import { Fault, granted } from "../../../../../src/errors.ts";
import { limits } from "../../../../../src/limits.ts";
import { askGroup } from "../../../group-requests.ts";
import { shownGroups } from "../../../groups.ts";
import type { RouteContext } from "../../../route-context.ts";
import type { Place } from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { clusterPath, found, list, Resources } from "./resources.ts";

const group = `${clusterPath}/consumer-groups/{group}`;
const consumer = `${group}/consumers/{consumer}`;
const place = "{topic}/partitions/{partition}";

export const groupOperations: readonly Operation[] = [
  [`GET ${clusterPath}/consumer-groups`, "describe", "groups", listGroups],
  [`GET ${group}`, "describe", "group", getGroup],
  [`GET ${group}/consumers`, "describe", "group", listConsumers],
  [`GET ${consumer}`, "describe", "group", getConsumer],
  [`GET ${consumer}/assignments`, "describe", "group", listAssignments],
  [`GET ${consumer}/assignments/${place}`, "describe", "group", getAssignment],
  [`GET ${group}/lags`, "describe", "group", listLags],
  [`GET ${group}/lags/${place}`, "describe", "group", getLag],
  [`GET ${group}/lag-summary`, "describe", "group", getLagSummary],
];

/** Each group of a page is a question to its coordinator. */
async function listGroups({ http, query }: RestCall) {
  const limit = limits.listPageMax;
  const every = { prefix: "", state: "", type: "", contains: "", topics: [] };
  const asked = { ...every, after: query.get("after") ?? "", limit: limit + 1 };
  const shown = granted(await shownGroups(http, asked, ({ type }) => type !== "share"));
  const page = shown.slice(0, limit).map(({ groupId }) => groupId);
  const described = await Promise.all(page.map((name) => groupJson(http.inGroup(name))));
  const data = described.filter((one) => one !== undefined);
  return list(http, "KafkaConsumerGroup", {
    data,
    after: shown.length > limit ? page.at(-1) : undefined,
  });
}

async function getGroup({ http }: RestCall) {
  return http.json(200, found(await groupJson(http), `Consumer group ${http.group}`));
}

/** undefined: there is none. */
async function groupJson(http: RouteContext) {
  const { group: groupId } = http;
  const answer = await askGroup(http, { kind: "describeGroup", groupId });
  if (!answer.ok && answer.code === "group_id_not_found") return undefined;
  const told = granted(answer);
  const { nodeId } = granted(await http.services.broker.groups.coordinatorOf(groupId));
  const made = new Resources(http);
  const steps = ["consumer-groups", groupId];
  const isClassic = told.type === "classic";
  const kinds = new Set(told.members.map((one) => "isClassic" in one && one.isClassic));
  return {
    ...made.head("KafkaConsumerGroup", ...steps),
    consumer_group_id: groupId,
    is_simple: isClassic && told.protocolType === "",
    partition_assignor: isClassic ? told.protocol : told.assignor,
    state: told.state.replaceAll(/(?<=.)[A-Z]/g, "_$&").toUpperCase(),
    type: told.type.toUpperCase(),
    is_mixed_consumer_group: kinds.size > 1,
    coordinator: made.related("brokers", nodeId),
    consumers: made.related(...steps, "consumers"),
    lag_summary: made.related(...steps, "lag-summary"),
  };
}

async function overviewOf(http: RouteContext): Promise<GroupOverview> {
  return granted(await groupOverview(http.services, http.group, http.shows));
}

async function memberOf({ http, params }: RestCall): Promise<GroupMemberView> {
  const { members } = await overviewOf(http);
  const member = members.find(({ memberId }) => memberId === params["consumer"]);
  return found(member, `Consumer ${params["consumer"]}`);
}

/** Of a partition that nobody has they are empty. */
function identityOf(member: GroupMemberView | undefined) {
  const { memberId = "", instanceId = null, clientId = "" } = member ?? {};
  return { consumer_id: memberId, instance_id: instanceId, client_id: clientId };
}

function consumerJson(http: RouteContext, member: GroupMemberView) {
  const made = new Resources(http);
  const steps = ["consumer-groups", http.group, "consumers", member.memberId];
  return {
    ...made.head("KafkaConsumer", ...steps),
    consumer_group_id: http.group,
    ...identityOf(member),
    assignments: made.related(...steps, "assignments"),
  };
}

async function listConsumers({ http }: RestCall) {
  const { members } = await overviewOf(http);
  return list(http, "KafkaConsumer", { data: members, json: (one) => consumerJson(http, one) });
}

async function getConsumer(call: RestCall) {
  return call.http.json(200, consumerJson(call.http, await memberOf(call)));
}

async function assignmentsOf(call: RestCall) {
  const { memberId, partitions: byTopic } = await memberOf(call);
  const made = new Resources(call.http);
  const ofGroup = ["consumer-groups", call.http.group];
  const steps = [...ofGroup, "consumers", memberId, "assignments"];
  const data = byTopic.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition })),
  );
  const json = ({ topic, partition }: Place) => ({
    ...made.head("KafkaConsumerAssignment", ...steps, topic, "partitions", partition),
    consumer_group_id: call.http.group,
    consumer_id: memberId,
    topic_name: topic,
    partition_id: partition,
    partition: made.related("topics", topic, "partitions", partition),
    lag: made.related(...ofGroup, "lags", topic, "partitions", partition),
  });
  return { data, json };
}

async function listAssignments(call: RestCall) {
  return list(call.http, "KafkaConsumerAssignment", await assignmentsOf(call));
}

async function getAssignment(call: RestCall) {
  return ofPath(call, await assignmentsOf(call));
}

/** Answers the one of the path's topic and partition. */
function ofPath<Item extends Place>(
  { http, params }: RestCall,
  { data, json }: { readonly data: readonly Item[]; readonly json: (item: Item) => object },
) {
  const named = `${params["topic"]}/${params["partition"]}`;
  const one = data.find((each) => `${each.topic}/${each.partition}` === named);
  return http.json(200, json(found(one, `Partition ${named} of the group`)));
}

async function lagsOf(http: RouteContext) {
  const { members, partitions } = await overviewOf(http);
  const byId = new Map(members.map((member) => [member.memberId, member]));
  const made = new Resources(http);
  const steps = ["consumer-groups", http.group, "lags"];
  const json = ({ topic, partition, memberId, offset, lag, ...log }: GroupPartition) => ({
    ...made.head("KafkaConsumerLag", ...steps, topic, "partitions", partition),
    consumer_group_id: http.group,
    topic_name: topic,
    partition_id: partition,
    ...identityOf(byId.get(memberId ?? "")),
    current_offset: offset ?? log.logStartOffset,
    log_end_offset: log.highWatermark,
    lag,
  });
  return { data: partitions, json };
}

/** These answers have no word for "unknown", and 0 would say that the group keeps up. */
function checkKnown({ topic, partition, lag, lagMs }: GroupPartition): void {
  if (lag > 0 || lagMs !== null) return;
  const detail = `Cannot tell the lag in ${topic}-${partition}: its leader does not answer`;
  throw new Fault("not_leader_or_follower", detail);
}

async function listLags({ http }: RestCall) {
  const lags = await lagsOf(http);
  lags.data.forEach(checkKnown);
  return list(http, "KafkaConsumerLag", lags);
}

async function getLag(call: RestCall) {
  const { data, json } = await lagsOf(call.http);
  const checked = (one: GroupPartition) => {
    checkKnown(one);
    return json(one);
  };
  return ofPath(call, { data, json: checked });
}

async function getLagSummary({ http }: RestCall) {
  const { data, json } = await lagsOf(http);
  data.forEach(checkKnown);
  const lags = data.toSorted((a, b) => b.lag - a.lag);
  const worst = json(found(lags.at(0), `Offsets of consumer group ${http.group}`));
  const made = new Resources(http);
  const steps = ["consumer-groups", http.group];
  return http.json(200, {
    ...made.head("KafkaConsumerGroupLagSummary", ...steps, "lag-summary"),
    consumer_group_id: http.group,
    max_lag_consumer_id: worst.consumer_id,
    max_lag_instance_id: worst.instance_id,
    max_lag_client_id: worst.client_id,
    max_lag_topic_name: worst.topic_name,
    max_lag_partition_id: worst.partition_id,
    max_lag: worst.lag,
    total_lag: lags.reduce((sum, { lag }) => sum + lag, 0),
    max_lag_consumer: made.related(...steps, "consumers", worst.consumer_id),
    max_lag_partition: made.related("topics", worst.topic_name, "partitions", worst.partition_id),
  });
}
