// Changes of one topic's configs at the same moment come to what they would one after the other.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";

import { granted } from "../../src/errors.ts";
import { alterConfigs } from "../../src/kafka/apis/33-alter-configs.ts";
import { alterTopicConfigs, changesOf, operation } from "../../src/kafka/configs.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

setDefaultTimeout(60_000);

const resource = { resourceType: 2, resourceName: "t" };
const budget = {
  map: (all: unknown[], work: () => unknown) => Promise.resolve(all.map(work)),
  each: (all: unknown[], work: () => Promise<unknown>) => Promise.all(all.map(work)),
};

async function topicWith(configs: Record<string, string>, nodes = 3) {
  const cluster = await BrokerCluster.of(nodes);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "t", configs })));
  const callAt = (nodeId: number) =>
    ({ may: () => true, budget, services: { broker: cluster.broker(nodeId) } }) as never;
  return {
    cluster,
    callAt,
    stateAt: (id: number) => cluster.node(id).broker.controller.state.topic("t")!,
  };
}

test.each([
  [1, 1],
  [2, 2],
  [2, 3],
])("APPEND at node %i and SUBTRACT at node %i both count", async (first, second) => {
  const name = "cleanup.policy";
  const { cluster, callAt, stateAt } = await topicWith({ [name]: "delete" }, second);
  const change = (nodeId: number, configOperation: number, value: string) =>
    alterTopicConfigs(resource, (topic) => changesOf([{ name, configOperation, value }], topic), {
      validateOnly: false,
      call: callAt(nodeId),
    });
  const both = [
    change(first, operation.append, "compact"),
    change(second, operation.subtract, "delete"),
  ];
  expect(await cluster.until(Promise.all(both))).toEqual([{ errorCode: 0 }, { errorCode: 0 }]);
  expect(stateAt(1).configs).toEqual({ [name]: "compact" });
});

test("two replacements of all configs are not mixed", async () => {
  const { cluster, callAt, stateAt } = await topicWith({});
  const both = ["retention.ms", "retention.bytes"].map(async (name, at) => {
    const resources = [{ ...resource, configs: [{ name, value: "5000" }] }];
    return await alterConfigs.handle({ resources, validateOnly: false }, callAt(2 + at));
  });
  const done = { responses: [{ errorCode: 0 }] };
  expect(await cluster.until(Promise.all(both))).toMatchObject([done, done]);
  expect(Object.keys(stateAt(1).configs)).toHaveLength(1);
});

test("of two changes that do not go together, one is refused", async () => {
  const { cluster } = await topicWith({});
  const both = [
    cluster.broker(2).topics.alterConfigs("t", { "min.compaction.lag.ms": "9000" }),
    cluster.broker(3).topics.alterConfigs("t", { "max.compaction.lag.ms": "5000" }),
  ];
  const outcomes = await cluster.until(Promise.all(both));
  expect(outcomes.filter((one) => "ok" in one)).toMatchObject([{ code: "invalid_config" }]);
});

test("sixty changes at once are all taken", async () => {
  const { cluster } = await topicWith({});
  const all = Array.from({ length: 60 }, (_, n) =>
    cluster.broker(1 + (n % 3)).topics.alterConfigs("t", { "retention.ms": String(1_000 + n) }),
  );
  expect((await cluster.until(Promise.all(all))).filter((one) => "ok" in one)).toEqual([]);
});

test("the same change from many at once is written once", async () => {
  const { cluster } = await topicWith({});
  const applied = spyOn(cluster.node(1).broker.controller.state, "apply");
  const all = Array.from({ length: 30 }, (_, n) =>
    cluster.broker(1 + (n % 3)).topics.alterConfigs("t", { "retention.ms": "1000" }),
  );
  expect((await cluster.until(Promise.all(all))).filter((one) => "ok" in one)).toEqual([]);
  expect(applied.mock.calls.filter(([{ kind }]) => kind === "alterConfigs")).toHaveLength(1);
});

test("what an older leader has committed unchecked is applied, as it is there", async () => {
  const { cluster, stateAt } = await topicWith({ "retention.ms": "1" }, 1);
  const [{ topicId }, changes] = [stateAt(1), { "retention.ms": "2" }];
  const { state } = cluster.node(1).broker.controller;
  granted(state.apply({ kind: "alterConfigs", topicId, changes, expected: {} }, 0));
  expect(stateAt(1).configs).toEqual(changes);
});
