// Configs of groups as Kafka's protocol tells and changes them.

import { deadLetterConfig, makesCopies, readsOnly } from "../broker/shares.ts";
import type { Call } from "./api.ts";
import type { DescribedConfig, Operation, Outcome } from "./configs.ts";
import { configSource, configTypes, operation } from "./configs.ts";
import { errorCodes, groupErrorCode } from "./errors.ts";

/** Kafka keeps these configs in its metadata, so its clients ask any node. */
const anywhere = { where: "anywhere" } as const;

export async function groupConfigs(
  groupId: string,
  call: Call,
): Promise<readonly DescribedConfig[] | { readonly error: number; readonly detail: string }> {
  if (!call.may("describe_configs", { type: "group", name: groupId }))
    return { error: errorCodes.groupAuthorizationFailed, detail: `Cannot describe ${groupId}` };
  const found = await call.services.broker.groups.ask(
    { kind: "describeConfigs", groupId },
    anywhere,
  );
  if (!found.ok) return { error: groupErrorCode(found), detail: found.detail };
  return found.configs.map(({ name, value, default: byDefault, isOwn, type = "int" }) => {
    const source = isOwn ? configSource.group : configSource.default;
    const defaults = { name: `group.${name}`, value: byDefault, source: configSource.default };
    return {
      name,
      value,
      readOnly: false,
      configSource: source,
      isSensitive: false,
      synonyms: isOwn ? [{ name, value, source }, defaults] : [defaults],
      configType: configTypes[type],
      documentation: "",
    };
  });
}

export async function alterGroupConfigs(
  groupId: string,
  configs: readonly Operation[],
  { validateOnly, call }: { readonly validateOnly: boolean; readonly call: Call },
): Promise<Outcome> {
  if (!call.may("alter_configs", { type: "group", name: groupId }))
    return { errorCode: errorCodes.groupAuthorizationFailed };
  const list = configs.find(({ configOperation }) => configOperation > operation.delete);
  if (list !== undefined)
    return { errorCode: errorCodes.invalidConfig, errorMessage: `${list.name} is no list` };
  const unset = configs.find((one) => one.configOperation === operation.set && one.value === null);
  if (unset !== undefined)
    return { errorCode: errorCodes.invalidRequest, errorMessage: `${unset.name} needs a value` };
  if (new Set(configs.map(({ name }) => name)).size < configs.length)
    return { errorCode: errorCodes.invalidRequest, errorMessage: "A config is changed twice" };
  const changes = configs.map(({ name, configOperation, value }) => {
    return { name, value: configOperation === operation.delete ? null : value };
  });
  const topic = changes.find(({ name }) => name === deadLetterConfig)?.value;
  const mayName = changes.some(makesCopies)
    ? await mayNameDeadLetters(call, { groupId, topic })
    : true;
  if (mayName === false)
    return {
      errorCode: errorCodes.topicAuthorizationFailed,
      errorMessage: `Cannot ${topic ? `write to ${topic}, make it, or ` : ""}read all that the group reads`,
    };
  if (mayName !== true) return { errorCode: groupErrorCode(mayName), errorMessage: mayName.detail };
  const request = { kind: "alterConfigs", groupId, changes, validateOnly } as const;
  const changed = await call.services.broker.groups.ask(request, anywhere);
  if (changed.ok) return { errorCode: 0 };
  return { errorCode: groupErrorCode(changed), errorMessage: changed.detail };
}

/** The node makes the topic and copies records there, in the name of who has named it. */
async function mayNameDeadLetters(
  call: Call,
  of: { readonly groupId: string; readonly topic: string | null | undefined },
) {
  const { broker } = call.services;
  if (of.topic) {
    const topic = { type: "topic", name: of.topic } as const;
    if (!call.may("write", topic)) return false;
    if (broker.topics.named(of.topic) === null && !call.may("create", topic)) return false;
  }
  const mayRead = (name: string): boolean => call.allows("read", { type: "topic", name });
  return await readsOnly(await broker.shares(), of.groupId, mayRead);
}
