// The broker's verbs, each with the part that does it.
//
// Promise: once `shutdown` has closed, nothing new is taken; it knows what is under way. Left to others: everything
// else.

import { refuseDeletion } from "../cluster/broker-settings.ts";
import { endOfLostEpoch } from "../cluster/topic-owner.ts";
import { changeLevel } from "../cluster/level-rise.ts";
import { refuse } from "../errors.ts";
import { confirmRight } from "../leaving.ts";
import type { ClusterVerbs, RecordVerbs, TopicVerbs } from "./broker.ts";
import { placementVerbs } from "./cluster-placement.ts";
import { setFence } from "./fences.ts";
import { followingVerbs } from "./following.ts";
import { maintenanceVerbs } from "./maintenance.ts";
import { onlineVerbs } from "./online-partitions.ts";
import { stopping } from "./shutdown.ts";
import { Reassignments } from "./reassignments.ts";
import { replicaCounts } from "./replica-counts.ts";
import { KnownLeaders } from "./known-leaders.ts";
import type { BrokerParts } from "./local-broker.ts";
import { unknownTopic } from "./unknown-names.ts";
import { newProducerId } from "./producer-ids.ts";

export function topicVerbs(parts: BrokerParts): TopicVerbs {
  const { topics, admin, shutdown, controller } = parts;
  const leaders = new KnownLeaders(parts);
  return {
    create: (topic, how) => shutdown.whileOpen(() => admin.create(topic, how)),
    delete: (name, how) =>
      shutdown.whileOpen(() => admin.onMeant(name, how, () => admin.delete(name, how))),
    refuseDeletion: (name) => refuseDeletion(parts.settings, name),
    alterConfigs: (name, changes, how) =>
      shutdown.whileOpen(() => admin.alterConfigs(name, changes, how)),
    addPartitions: (name, total, { topicId, ...how } = {}) =>
      shutdown.whileOpen(() =>
        admin.onMeant(name, { topicId }, () => admin.addPartitions(name, total, how)),
      ),
    describe(name) {
      const topic = topics.byName(name);
      return topic === null ? unknownTopic(name) : topics.describe(topic);
    },
    describePartitions: (name, how) =>
      topics.byName(name)?.describePartitions(how) ?? unknownTopic(name),
    sizesHere: (name) => topics.byName(name)?.sizesHere(parts.nodeId) ?? [],
    isRecentlyMadeAnew: (name) => leaders.isRecentlyMadeAnew(name),
    endOfLostEpoch(name, of) {
      const topic = topics.byName(name);
      return topic && endOfLostEpoch(topic.state, of);
    },
    wake(name) {
      const topic = topics.byName(name);
      if (topic !== null) leaders.wake(topic);
    },
    leaders(name, connection) {
      const topic = topics.byName(name);
      return topic === null ? unknownTopic(name) : leaders.of(topic, connection);
    },
    async learnLeaders(name) {
      const topic = topics.byName(name);
      if (topic !== null) await leaders.learn(topic);
    },
    list: (query) => topics.list(query),
    named: (name) => topics.byName(name)?.view ?? null,
    withId: (topicId) => topics.byId(topicId)?.view ?? null,
    forWrite: (name, mayCreate) => (shutdown.isOver ? stopping() : admin.forWrite(name, mayCreate)),
    messageBytesMax: (name) => topics.messageBytesMax(name),
    subscribe: (name, wake) => topics.byName(name)?.subscribe(wake) ?? (() => undefined),
    names: () => topics.names(),
    onCreated: (listener) =>
      controller.onChange((change) => {
        if (change.kind === "topicCreated") listener(change.topic.name);
      }),
  };
}

export function recordVerbs(parts: BrokerParts): RecordVerbs {
  const { world, shutdown, producing, idempotentPlacement, fetching, offsets, sessions, topics } =
    parts;
  return {
    ...followingVerbs(parts),
    ...onlineVerbs(parts),
    produce: (request) => producing.produce(request),
    initProducerId: () =>
      Promise.resolve(
        shutdown.isOver ? stopping() : { ok: true, producerId: newProducerId(world), epoch: 0 },
      ),
    countForKey: (request) =>
      shutdown.isOver ? stopping() : idempotentPlacement.countFor(request),
    fetch: (request) => fetching.fetch(request),
    listOffsets: (wanted, options) => offsets.list(wanted, options),
    reach: (topic, seen, asked) =>
      shutdown.isOver ? stopping() : sessions.reach(topic, seen, asked),
    isOffline: (topic, partition) => offsets.isOffline(topic, partition),
    age: (topic, partitions) => offsets.age(topic, partitions),
    bounds: (topic, partitions) => offsets.bounds(topic, partitions),
    currentBounds: (topic, partitions, consistency, seen) =>
      offsets.currentBounds(topic, partitions, consistency, seen),
    producers: (topic, partition) => shutdown.whileOpen(() => offsets.producers(topic, partition)),
    deleteRecords: (topic, partition, before) =>
      shutdown.whileOpen(
        async () =>
          (await confirmRight(sessions)) ?? (await offsets.deleteRecords(topic, partition, before)),
      ),
    setFence: (topic, partition, change) =>
      shutdown.whileOpen(() => setFence(topics, { topic, partition }, change)),
  };
}

export function clusterVerbs(parts: BrokerParts): ClusterVerbs {
  const { host, topics, shutdown, cluster, sessions, members, controller, recovery } = parts;
  const reaches = (nodeId: number): boolean => cluster.reaches(nodeId);
  const reassignments = new Reassignments({ ...parts, reaches });
  return {
    spansRegions: () => parts.logs.regions.map.areSeveral,
    ...placementVerbs(controller),
    ...maintenanceVerbs(parts),
    nodes: () => cluster.nodes(),
    reaches,
    isInMinority: () => cluster.isInMinority(),
    strandedPeers: () => cluster.strandedPeers(),
    mayFallBehind: () => cluster.mayFallBehind(),
    isRemoved: () => controller.state.removedNodes.has(parts.nodeId),
    needs: (nodeIds) => cluster.needs(nodeIds),
    likelyLeader: (voters) => cluster.likelyLeader(voters),
    leaderOf: (topic, partition) => cluster.leaderOf(topic, partition),
    leaderIdOf: (topic, partition) => topics.byName(topic)?.leaderOf(partition) ?? null,
    freshReplicas: (topic, partition) => cluster.freshReplicas(topic, partition),
    followerState: (topic, partition) => cluster.followerState(topic, partition),
    status: (of) => cluster.status(of),
    replicas: () => replicaCounts(host, topics),
    catchUp: () => shutdown.whileOpen(() => sessions.catchUp()),
    metadataAgeMs: () => sessions.metadataAgeMs(),
    transferLeadership: (of, toNode, order) =>
      shutdown.whileOpen(() => cluster.transferLeadership(of, toNode, order)),
    reassignments: () => reassignments.underWay(),
    reassign: (wanted) =>
      shutdown.isOver
        ? Promise.resolve(wanted.map(() => stopping()))
        : reassignments.reassign(wanted),
    removeNode: (nodeId, { force = false } = {}) =>
      shutdown.whileOpen(() => members.remove(nodeId, { force })),
    changeLevel: (of) => shutdown.whileOpen(() => changeLevel(controller, of)),
    recoveryPlan: () => recovery?.plan() ?? Promise.resolve(nothingToRecover),
    recover: (clusterId, shown) =>
      recovery?.recover(clusterId, shown) ?? Promise.resolve(nothingToRecover),
  };
}

const nothingToRecover = refuse(
  "policy_violation",
  "Cannot recover: this node runs alone, so nothing is lost with others",
);
