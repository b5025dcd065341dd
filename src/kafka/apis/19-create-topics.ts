// New topics, or a look at whether they could be made.

import { objectFrom } from "../../bytes/numeric-names.ts";
import type { NewTopic } from "../../broker/broker.ts";
import { describedConfig } from "../configs.ts";
import { controllerErrorCode, errorCodes } from "../errors.ts";
import { api, type Call } from "../api.ts";
import { longList, markRepeated, shortList } from "../request-lists.ts";
import type { Read } from "../../schema/field.ts";
import { array, bool, int16, int32, int8, list, string, uuid, noUuid } from "../../schema/field.ts";
import { refuseMutation } from "../throttling.ts";

const wishFields = {
  name: string(),
  numPartitions: int32(),
  replicationFactor: int16(),
  assignments: array({ partitionIndex: int32(), brokerIds: list(int32(), shortList) }, longList),
  configs: array({ name: string(), value: string({ nullable: 0 }) }, shortList),
};
type Wish = Read<typeof wishFields>;

export const createTopics = api({
  key: 19,
  name: "CreateTopics",
  versions: [2, 7],
  flexible: 5,
  mayUndo: "change",
  request: {
    topics: array(wishFields, longList),
    timeoutMs: int32({ default: 60000 }),
    validateOnly: bool({ default: false }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      name: string(),
      topicId: uuid({ from: 7 }),
      errorCode: int16(),
      errorMessage: string({ nullable: 0, default: null }),
      topicConfigErrorCode: int16({ from: 5, tag: 0 }),
      numPartitions: int32({ from: 5, default: -1 }),
      replicationFactor: int16({ from: 5, default: -1 }),
      configs: array(
        {
          name: string(),
          value: string({ nullable: 0 }),
          readOnly: bool(),
          configSource: int8({ default: -1 }),
          isSensitive: bool(),
        },
        { from: 5, nullable: 0 },
      ),
    }),
  },
  handle: async ({ topics, validateOnly }, call) => {
    const wishes = await markRepeated(topics, ({ name }) => name, call.budget);
    const answer = async (wish: (typeof wishes)[number]) => {
      const { name, isRepeated } = wish;
      const none = { name, topicId: noUuid, configs: [] };
      if (!isRepeated) return { ...none, ...(await create(wish, { validateOnly }, call)) };
      const errorMessage = `Topic ${name} is asked for twice`;
      return { ...none, errorCode: errorCodes.invalidRequest, errorMessage };
    };
    return { topics: await call.budget.each(wishes, answer, stepsOf) };
  },
});

async function create(wish: Wish, how: { readonly validateOnly: boolean }, call: Call) {
  const { name } = wish;
  const { broker, config } = call.services;
  if (!call.may("create", { type: "topic", name }))
    return {
      errorCode: errorCodes.topicAuthorizationFailed,
      errorMessage: "Not authorized to create the topic",
    };
  const asked = newTopic(wish);
  if ("error" in asked) return { errorCode: asked.error, errorMessage: asked.detail };
  const isNew = !how.validateOnly && broker.topics.named(name) === null;
  const added = isNew ? (asked.replicas?.length ?? asked.partitions ?? config.numPartitions) : 0;
  const made = refuseMutation(added, call) ?? (await broker.topics.create(asked, how));
  if ("ok" in made) return { errorCode: controllerErrorCode(made), errorMessage: made.detail };
  const { topicId, partitions: numPartitions, replicationFactor, configs } = made;
  if (!call.allows("describe_configs", { type: "topic", name }))
    return { topicId, errorCode: 0, topicConfigErrorCode: errorCodes.topicAuthorizationFailed };
  return {
    topicId,
    errorCode: 0,
    numPartitions,
    replicationFactor,
    configs: configs.map(describedConfig),
  };
}

/** Each partition is placed, and some thirty configs are described. */
const stepsOf = ({ numPartitions, assignments, configs }: Wish): number =>
  Math.max(numPartitions, assignments.length) + configs.length + 30;

/** -1 asks for the default. */
function newTopic(wish: Wish): NewTopic | { readonly error: number; readonly detail: string } {
  const { name, numPartitions, replicationFactor, assignments, configs } = wish;
  const unset = configs.find(({ value }) => value === null);
  if (unset !== undefined)
    return { error: errorCodes.invalidConfig, detail: `Config ${unset.name} needs a value` };
  // The assignment would win: one replica, say, where three were asked for.
  const isContradicted = assignments.some(
    ({ brokerIds }) =>
      ![-1, assignments.length].includes(numPartitions) ||
      ![-1, brokerIds.length].includes(replicationFactor),
  );
  if (isContradicted) {
    const detail = `With an assignment both counts must be -1, got ${numPartitions} for partitions and ${replicationFactor} for replicas`;
    return { error: errorCodes.invalidRequest, detail };
  }
  return {
    name,
    ...(numPartitions === -1 ? {} : { partitions: numPartitions }),
    ...(replicationFactor === -1 ? {} : { replicationFactor }),
    ...(assignments.length === 0 ? {} : { replicas: placesOf(assignments) }),
    configs: objectFrom(configs.map(({ name: config, value }) => [config, value ?? ""])),
  };
}

/** By partition; one that is left out is told as one without nodes. */
function placesOf(assignments: Wish["assignments"]): readonly (readonly number[])[] {
  const byPartition = new Map(
    assignments.map(({ partitionIndex, brokerIds }) => [partitionIndex, brokerIds]),
  );
  return assignments.map((_, partition) => byPartition.get(partition) ?? []);
}
