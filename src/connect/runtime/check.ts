// Whether a connector's settings are right, with all that is wrong; and what is to be stored of them.

import { Fault } from "../../errors.ts";
import type { Folders } from "../../jobs/task.ts";
import { ConfigError, parseConfig, type ConfigErrors, type RawConfig } from "../config.ts";
import { sharedSettings, sinkSettings, wholeNames, type Checked } from "../connector-spec.ts";
import { converterProblems } from "../converters/converter.ts";
import type { Connector } from "../plugin.ts";
import { transformProblems } from "../transforms/chain.ts";
import { connectorNamed, frameworkSettingsOf, infoOf, ownTransforms } from "./plugins.ts";
import { isSealed, seal } from "../../sealed-secrets.ts";
import { hiddenIn, reveal } from "./secrets.ts";

/** Throws the Fault invalid_config where there is no such connector. */
export async function check(settings: RawConfig, folders: Folders): Promise<Checked> {
  if (!settings["connector.class"])
    throw new Fault("invalid_config", "The configuration has no connector.class");
  const module = await connectorNamed(settings["connector.class"], folders.plugins);
  const hidden = hiddenIn(module.config, settings);
  const { errors, tasks, leaves } = await examine(module, { settings, hidden }, folders);
  const sealed = hidden.map((name) => [name, seal(settings[name], folders.secrets)] as const);
  return {
    plugin: infoOf(module),
    errors,
    tasks,
    spec: {
      type: module.type,
      settings: { ...settings, ...Object.fromEntries(sealed) },
      hidden,
      leaves,
    },
    unsealed: sealed.filter(([, value]) => !isSealed(value)).map(([name]) => name),
  };
}

async function examine(module: Connector, given: Parameters<typeof reveal>[0], folders: Folders) {
  const found: (readonly [key: string, message: string])[] = [];
  const note = (errors: ConfigErrors = {}): void => {
    for (const [key, messages] of Object.entries(errors))
      found.push(...messages.map((message) => [key, message] as const));
  };
  const attempt = <T>(work: () => T): T | null => {
    try {
      return work();
    } catch (thrown) {
      if (!(thrown instanceof Error && thrown.name === "ConfigError")) throw thrown;
      note((thrown as ConfigError).errors);
      return null;
    }
  };
  const revealed = attempt(() => reveal(given, folders.secrets));
  let tasks = 0;
  let leaves: string | undefined;
  if (revealed !== null) {
    const { raw } = revealed;
    const shared = attempt(() => parseConfig(frameworkSettingsOf(module), raw));
    const config = attempt(() => parseConfig(module.config, raw));
    if (config !== null) attempt(() => note(module.validate?.(config, raw)));
    if (shared !== null && module.type === "sink") note(subscriptionErrors(raw));
    const own = await ownTransforms(raw, folders.plugins);
    for (const { key, message } of [...converterProblems(raw), ...transformProblems(raw, { own })])
      found.push([key, message]);
    if (config !== null && found.length === 0) {
      const tasksMax = parseConfig(sharedSettings, raw)["tasks.max"];
      const planned = module.plan?.(config, tasksMax) ?? (module.type === "sink" ? tasksMax : 1);
      tasks = Math.min(Math.max(planned, 1), tasksMax);
      const left = module.type === "source" ? module.leaves?.(config) : null;
      if (left) leaves = revealed.redact(left);
    }
  }
  const errors = Array.from(
    Map.groupBy(found, ([key]) => key),
    ([key, own]) => [key, own.map(([, message]) => revealed?.redact(message) ?? message)] as const,
  );
  return { errors: Object.fromEntries(errors), tasks, leaves };
}

function subscriptionErrors(raw: RawConfig): ConfigErrors {
  const dead = "errors.deadletterqueue.topic.name";
  const { topics, "topics.regex": pattern, [dead]: deadTopic } = parseConfig(sinkSettings, raw);
  if (topics.length > 0 === (pattern !== null))
    return { topics: ["Exactly one of topics and topics.regex is wanted"] };
  if (deadTopic === null) return {};
  const isRead =
    pattern === null ? topics.includes(deadTopic) : wholeNames(pattern).test(deadTopic);
  return isRead ? { [dead]: [`${dead} must be no topic that the connector reads`] } : {};
}
