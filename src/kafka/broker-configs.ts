// The configs of a node as DescribeConfigs shows them: all of Kafka's names, each with what is true here.
//
//   set        a setting of this node (--config), with the value it was given
//   known      one of ours at its default
//   true here  not a setting, but a fact that tools ask for: node.id, advertised.listeners, ...
//   the rest   Kafka's default, marked as without effect

import { addressText } from "../address.ts";
import { brokerSettingNames, brokerSettings } from "../cluster/broker-settings.ts";
import { limits } from "../limits.ts";
import { brokerConfigTable } from "./broker-config-table.ts";
import { configSource, configTypes, type DescribedConfig } from "./configs.ts";
import { errorCodes } from "./errors.ts";
import type { Call } from "./api.ts";

interface BrokerConfig {
  readonly name: string;
  readonly type: string;
  readonly default: string | null;
}

let table: readonly BrokerConfig[] | null = null;

/** Parsed when somebody asks: few nodes ever need it. */
function rows(): readonly BrokerConfig[] {
  table ??= brokerConfigTable
    .trim()
    .split("\n")
    .map((line) => {
      const [name, type, value = ""] = line.split("  ");
      return { name, type, default: value === "null" ? null : value };
    });
  return table;
}

/** Configs of the node with this id. Only the node itself knows them, so clients ask it directly. */
export function brokerConfigs(resource: string, call: Call) {
  const { services } = call;
  const { nodeId } = services.addresses;
  if (resource !== "" && resource !== String(nodeId))
    return {
      error: errorCodes.invalidRequest,
      detail: `This is node ${nodeId}: ask node ${resource.slice(0, 20)} itself`,
    };
  // "": what holds for all nodes and was changed while they ran, of which there is nothing.
  if (resource === "") return [];
  const facts = factsOf(nodeId, call);
  return rows().map((row) => describe(row, services.settings, facts));
}

function describe(
  row: BrokerConfig,
  settings: Readonly<Record<string, string>>,
  facts: ReadonlyMap<string, string>,
): DescribedConfig {
  const { name, type } = row;
  const given = settings[name] ?? facts.get(name);
  const own = brokerSettings.find((setting) => setting.name === name)?.default;
  const isSensitive = type === "password";
  const value = isSensitive ? null : (given ?? own ?? row.default);
  const source = given === undefined ? configSource.default : configSource.broker;
  const works = given !== undefined || brokerSettingNames.includes(name);
  return {
    name,
    value,
    readOnly: true,
    configSource: source,
    isSensitive,
    synonyms: [{ name, value, source }],
    configType: configTypes[type] ?? 0,
    documentation: works ? "" : "Has no effect here; shown as Kafka's default",
  };
}

function factsOf(
  nodeId: number,
  { reachedAt, session, services }: Call,
): ReadonlyMap<string, string> {
  const mechanisms = session.mechanisms.map(({ name }) => name).join();
  const protocol = `${mechanisms && "SASL_"}${session.isSecured ? "SSL" : "PLAINTEXT"}`;
  const advertised = services.addresses.all(reachedAt).find((one) => one.nodeId === nodeId);
  return new Map([
    ["node.id", String(nodeId)],
    ["broker.id", String(nodeId)],
    ["process.roles", "broker,controller"],
    ["listeners", `${protocol}://${addressText(reachedAt)}`],
    ["advertised.listeners", `${protocol}://${addressText(advertised ?? reachedAt)}`],
    ["sasl.enabled.mechanisms", mechanisms],
    // User interfaces show their ACL pages by it.
    [
      "authorizer.class.name",
      mechanisms && "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    ],
    ["socket.request.max.bytes", String(limits.kafkaRequestBytesMax)],
    ["fetch.max.bytes", String(limits.responseBytesMax)],
    ["log.cleaner.enable", "true"],
    // By `client.rack` and --region (closest-replica.ts).
    ["replica.selector.class", "org.apache.kafka.common.replica.RackAwareReplicaSelector"],
  ]);
}
