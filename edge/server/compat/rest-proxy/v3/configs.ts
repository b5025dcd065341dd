// v3: configs of topics, which can be changed, and of nodes, which are given at their start and known to each node alone.

import type { CheckOnly, ConfigEntry } from "../../../../../src/broker/broker.ts";
import { brokerSettings } from "../../../../../src/cluster/broker-settings.ts";
import { topicConfigByName } from "../../../../../src/cluster/topic-configs.ts";
import { Fault, granted } from "../../../../../src/errors.ts";
import { flag, oneOf, text } from "../../../../../src/registry/json-fields.ts";
import type { RouteContext } from "../../../route-context.ts";
import { listUpTo, placesMax, smallBody } from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { topicNamed } from "../../kafka-rest/places.ts";
import { exactObjectOf } from "../record-fields.ts";
import { brokerOf } from "./clusters.ts";
import { clusterPath, empty, found, list, required, Resources } from "./resources.ts";

const ofCluster = `${clusterPath}/broker-configs`;
const ofBroker = `${clusterPath}/brokers/{broker}/configs`;
const ofTopic = `${clusterPath}/topics/{topic}/configs`;

export const configOperations: readonly Operation[] = [
  [`GET ${ofCluster}`, "describe_configs", "cluster", listClusterConfigs],
  [`GET ${ofCluster}/{name}`, "describe_configs", "cluster", getClusterConfig],
  [`POST ${ofCluster}:alter`, "alter_configs", "cluster", notWhileRunning],
  [`PUT|DELETE ${ofCluster}/{name}`, "alter_configs", "cluster", notWhileRunning],
  [`GET ${clusterPath}/brokers/-/configs`, "describe_configs", "cluster", listOwnConfigs],
  [`GET ${ofBroker}`, "describe_configs", "cluster", atItsNode(listOwnConfigs)],
  [`GET ${ofBroker}/{name}`, "describe_configs", "cluster", atItsNode(getOwnConfig)],
  [`POST ${ofBroker}:alter`, "alter_configs", "cluster", notWhileRunning],
  [`PUT|DELETE ${ofBroker}/{name}`, "alter_configs", "cluster", notWhileRunning],
  [`GET ${clusterPath}/topics/-/configs`, "describe_configs", "topics", listAllTopicConfigs],
  [`GET ${ofTopic}`, "describe_configs", "topic", listTopicConfigs],
  [`GET ${ofTopic}/{name}`, "describe_configs", "topic", getTopicConfig],
  [`POST ${ofTopic}:alter`, "alter_configs", "topic", alterTopicConfigs],
  [`PUT ${ofTopic}/{name}`, "alter_configs", "topic", setTopicConfig],
  [`DELETE ${ofTopic}/{name}`, "alter_configs", "topic", resetTopicConfig],
];

/** Of one page of all topics' configs: each topic has some thirty. */
const topicsMax = 200;
const sources = {
  topic: "DYNAMIC_TOPIC_CONFIG",
  broker: "STATIC_BROKER_CONFIG",
  default: "DEFAULT_CONFIG",
} as const;

type Config = Pick<ConfigEntry, "name" | "value" | "source">;

function configJson({ name, value, source }: Config, byDefault: string | undefined) {
  const own = { name, value, source: sources[source] };
  const hasBoth = source !== "default" && byDefault !== undefined;
  const synonyms = hasBoth ? [own, { name, value: byDefault, source: sources.default }] : [own];
  return { ...own, is_default: source === "default", is_sensitive: false, synonyms };
}

/** These would be what holds for all nodes and was changed while they ran, of which there is nothing. */
function listClusterConfigs({ http }: RestCall) {
  return list(http, "KafkaClusterConfig", { data: [] });
}

function getClusterConfig({ params }: RestCall): never {
  return found<never>(undefined, `Config ${params["name"]}`);
}

function notWhileRunning(): never {
  const detail = "Settings of a node are given at its start: rivulet start --config NAME=VALUE";
  throw new Fault("policy_violation", detail);
}

/** Who asks about another node is sent there. */
function atItsNode(handle: Operation[3]): Operation[3] {
  return (call) => {
    const { http } = call;
    const node = brokerOf(call);
    if (node.nodeId === http.services.broker.status().nodeId) return handle(call);
    if (node.http === null)
      throw new Fault("node_unreachable", `Only node ${node.nodeId} itself knows its settings`);
    http.setHeader("location", `${node.http}${http.context.request.target}`);
    return empty(http, 307);
  };
}

function ownConfigs(http: RouteContext) {
  const { broker, options } = http.services;
  const made = new Resources(http);
  const { nodeId } = broker.status();
  const given = options.settings ?? {};
  const defaults = new Map(brokerSettings.map((setting) => [setting.name, setting.default]));
  return [...new Set([...defaults.keys(), ...Object.keys(given)])].sort().map((name) => {
    const source = Object.hasOwn(given, name) ? "broker" : "default";
    return {
      ...made.head("KafkaBrokerConfig", "brokers", nodeId, "configs", name),
      ...configJson({ name, value: given[name] ?? defaults.get(name), source }, defaults.get(name)),
      broker_id: nodeId,
      is_read_only: true,
    };
  });
}

function listOwnConfigs({ http }: RestCall) {
  return list(http, "KafkaBrokerConfig", { data: ownConfigs(http) });
}

function getOwnConfig({ http, params }: RestCall) {
  const config = ownConfigs(http).find(({ name }) => name === params["name"]);
  return http.json(200, found(config, `Config ${params["name"]}`));
}

function topicConfigJson(made: Resources, name: string, config: Config) {
  return {
    ...made.head("KafkaTopicConfig", "topics", name, "configs", config.name),
    ...configJson(config, topicConfigByName.get(config.name)?.default),
    topic_name: name,
    is_read_only: false,
  };
}

async function topicConfigs(http: RouteContext) {
  const { name } = await topicNamed(http, http.topic);
  const made = new Resources(http);
  const { configs } = granted(http.services.broker.topics.describe(name));
  return configs.map((config) => topicConfigJson(made, name, config));
}

function listAllTopicConfigs({ http, query }: RestCall) {
  const { items, next } = http.services.broker.topics.list({
    prefix: "",
    after: query.get("after") ?? "",
    limit: topicsMax,
    internal: false,
    shows: (name) => http.may("describe_configs", { type: "topic", name }),
  });
  const made = new Resources(http);
  const data = items.flatMap(({ name, configs }) => configs.map((config) => ({ name, config })));
  return list(http, "KafkaTopicConfig", {
    data,
    json: ({ name, config }) => topicConfigJson(made, name, config),
    after: next ?? undefined,
  });
}

async function listTopicConfigs({ http }: RestCall) {
  return list(http, "KafkaTopicConfig", { data: await topicConfigs(http) });
}

async function getTopicConfig({ http, params }: RestCall) {
  const config = (await topicConfigs(http)).find(({ name }) => name === params["name"]);
  return http.json(200, found(config, `Config ${params["name"]}`));
}

const readChange = exactObjectOf({
  name: text,
  value: text,
  operation: oneOf(["SET", "DELETE"], "bad_request"),
});
const readChanges = exactObjectOf({ data: listUpTo(placesMax, readChange), validate_only: flag });

async function alterTopicConfigs({ http }: RestCall) {
  const { data = [], validate_only: validateOnly = false } = readChanges(
    await smallBody(http),
    "The body",
  );
  const changes = data.map(({ name, value, operation }) => {
    return [
      required(name, "name"),
      operation === "DELETE" ? null : required(value, "value"),
    ] as const;
  });
  return await change(http, Object.fromEntries(changes), { validateOnly });
}

async function setTopicConfig({ http, params }: RestCall) {
  const { value } = readChange(await smallBody(http), "The body");
  return await change(http, { [params["name"]]: required(value, "value") });
}

function resetTopicConfig({ http, params }: RestCall) {
  return change(http, { [params["name"]]: null });
}

async function change(
  http: RouteContext,
  changes: Readonly<Record<string, string | null>>,
  how?: CheckOnly,
) {
  const { name } = await topicNamed(http, http.topic);
  granted(await http.services.broker.topics.alterConfigs(name, changes, how));
  return empty(http);
}
