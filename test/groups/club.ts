// Groups under trial: a machine with topics of the test's own, and requests with everything filled in that a test does not
// care about.

import type { AnswerOf, GroupRequest, RequestKind, RequestOf } from "../../src/groups/requests.ts";
import type { GroupSettings } from "../../src/groups/settings.ts";
import { groupMachine } from "../../src/groups/machine.ts";
import { NodeRoom } from "../../src/coordinator/node-room.ts";
import type { Groups, KnownTopic, Topics } from "../../src/groups/turn.ts";
import { noUuid } from "../../src/schema/field.ts";
import { Trial, type Asked } from "../coordinator/trial.ts";

export const idOf = (name: string): string => {
  const hex = Buffer.from(name.padEnd(16, "-").slice(0, 16)).toString("hex");
  return [8, 12, 16, 20, 32].map((end, i, ends) => hex.slice(ends[i - 1] ?? 0, end)).join("-");
};

/** Topics that the test changes. */
export class TrialTopics implements Topics {
  version = 1;
  /** The node has not got all of the metadata. */
  lags = false;
  readonly #topics = new Map<string, KnownTopic>();

  constructor(topics: Readonly<Record<string, number>>) {
    for (const [name, partitions] of Object.entries(topics)) this.set(name, partitions);
  }

  set(name: string, partitions: number, topicId = idOf(name)): void {
    this.#topics.set(name, { name, partitions, topicId });
    this.version += 1;
  }

  delete(name: string): void {
    this.#topics.delete(name);
    this.version += 1;
  }

  named = (name: string): KnownTopic | null => this.#topics.get(name) ?? null;
  withId = (topicId: string): KnownTopic | null =>
    [...this.#topics.values()].find((topic) => topic.topicId === topicId) ?? null;
  names = (): Iterable<string> => this.#topics.keys();
  catchUp = () => (): boolean => !this.lags;
}

const client = { clientId: "test", clientHost: "/127.0.0.1" };
const text = new TextEncoder();

export const consumerHeartbeat = {
  ...client,
  instanceId: null,
  rackId: null,
  rebalanceTimeoutMs: -1,
  topics: null,
  pattern: null,
  assignor: null,
  owned: null,
  sessionTimeoutMs: -1,
};

/** What requests have when a test does not say. */
const usual: { readonly [K in RequestKind]: object } = {
  joinGroup: {
    ...client,
    memberId: "",
    newMemberId: "new",
    instanceId: null,
    protocolType: "consumer",
    protocols: [{ name: "range", metadata: text.encode("any") }],
    sessionTimeoutMs: 10_000,
    rebalanceTimeoutMs: 60_000,
    reason: null,
    mustKnowId: false,
    maySkipAssignment: true,
  },
  syncGroup: { instanceId: null, protocolType: null, protocol: null, assignments: [] },
  heartbeat: { instanceId: null },
  leaveGroup: {},
  consumerHeartbeat,
  poll: { ...consumerHeartbeat, rebalanceTimeoutMs: 60_000, owned: [], done: [] },
  commitOffsets: { memberId: "", generation: -1, instanceId: null, knowsEpochs: true },
  fetchOffsets: { memberId: null, memberEpoch: -1, topics: null },
  deleteOffsets: {},
  forbidTopics: {},
  describeGroup: {},
  describeConfigs: {},
  alterConfigs: { validateOnly: false },
  deleteGroup: {},
  useShareGroup: {},
  shareHeartbeat: { clientId: "c", clientHost: "/h", memberEpoch: 0, rackId: null, topics: null },
  commitHistory: {},
  listGroups: {},
};

export class Club {
  readonly topics: TrialTopics;
  readonly trial: Trial<Groups>;

  constructor(
    topics: Readonly<Record<string, number>> = { orders: 4 },
    settings: Partial<GroupSettings> = {},
    room = new NodeRoom(),
  ) {
    this.topics = new TrialTopics(topics);
    this.trial = new Trial(groupMachine({ topics: this.topics, settings, room }));
  }

  /** Of group "billing", unless it says otherwise. */
  ask<K extends RequestKind>(kind: K, request: Partial<RequestOf<K>> = {}): Asked<AnswerOf<K>> {
    const whole: object = { kind, groupId: "billing", ...usual[kind], ...request };
    return this.trial.ask(whole as GroupRequest);
  }

  /** What is answered at once. */
  now<K extends RequestKind>(
    kind: K,
    request: Partial<RequestOf<K>> = {},
  ): Extract<AnswerOf<K>, { ok: true }> {
    const { answer } = this.ask(kind, request);
    if (answer?.ok !== true) throw new Error(`${kind}: ${JSON.stringify(answer ?? "waits")}`);
    return answer;
  }

  /** The code of what is refused at once. */
  refused<K extends RequestKind>(kind: K, request: Partial<RequestOf<K>> = {}): string | undefined {
    const { answer } = this.ask(kind, request);
    return answer?.ok === false ? answer.code : undefined;
  }

  commit(
    offsets: Readonly<Record<number, number>>,
    who: Partial<RequestOf<"commitOffsets">> = {},
    topic = "orders",
  ): Asked<AnswerOf<"commitOffsets">> {
    const partitions = Object.entries(offsets).map(([partition, offset]) => ({
      partition: Number(partition),
      offset,
      leaderEpoch: -1,
      metadata: "",
    }));
    return this.ask("commitOffsets", {
      topics: [{ topic, topicId: noUuid, partitions }],
      ...who,
    });
  }

  /** Offsets of "orders" by partition. */
  offsets(groupId = "billing"): Readonly<Record<number, number>> {
    const { topics } = this.now("fetchOffsets", { groupId });
    const found = topics.find(({ topic }) => topic === "orders")?.partitions ?? [];
    return Object.fromEntries(found.map(({ partition, offset }) => [partition, offset]));
  }
}
