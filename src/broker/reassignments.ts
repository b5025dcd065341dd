// Moving replicas by hand: what an operator's tools ask for, and what is still on its way.
//
//   reassign()    nodes a partition  -> one command a topic -> the logs' leaders bring it about (cluster/reconciler.ts)
//   underWay()    partitions whose logs are not yet what the metadata wants
//
// Promise: each partition is judged by itself; what is refused changed nothing. A log's own configuration tells what joins and
// what leaves. Left to others: choosing nodes (cluster/placement.ts), which also brings a partition back to its topic's factor.

import type { Controller } from "../cluster/controller.ts";
import type { ReassignedPartition } from "../cluster/commands.ts";
import { idsOf, Layout } from "../cluster/layout.ts";
import { allows, rulesOf } from "../cluster/placement-rules.ts";
import { includes, type TopicState } from "../cluster/topic-state.ts";
import { refuse, type Done, type Refusal } from "../errors.ts";
import type { PartitionReport } from "../partition/report.ts";
import { plural } from "../plural.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import type { Sessions } from "./sessions.ts";
import { reportsAwake, type Topic, type Topics } from "./topics.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";

export interface WantedReplicas {
  readonly topic: string;
  readonly partition: number;
  /** Node ids, the preferred leader first; null: where they were before the move that is under way. */
  readonly nodes: readonly number[] | null;
}

/** A partition whose replicas move. */
export interface MovingPartition {
  readonly topic: string;
  readonly partition: number;
  /** Node ids where they shall be, the preferred leader first. */
  readonly wanted: readonly number[];
  /** Who votes now. */
  readonly voters: readonly number[];
  /** Of the wanted, whose replica does not vote yet. A former one on the same node may. */
  readonly adding: readonly number[];
  /** Who still takes part, and shall not. */
  readonly removing: readonly number[];
  /** Who has told this; null: nobody leads or the voters are just changing, so `adding` may lack some. */
  readonly leader: number | null;
}

export interface ReassignmentParts {
  readonly controller: Controller;
  readonly topics: Topics;
  readonly logs: PartitionLogs;
  readonly sessions: Sessions;
  readonly reaches: (nodeId: number) => boolean;
}

interface Place {
  readonly topic: Topic;
  readonly partition: number;
}

export class Reassignments {
  readonly #parts: ReassignmentParts;

  constructor(parts: ReassignmentParts) {
    this.#parts = parts;
  }

  /** By topic name and partition, as far as this node knows the metadata. */
  async underWay(): Promise<readonly MovingPartition[]> {
    const places = this.#parts.topics
      .all()
      .flatMap((topic) =>
        Array.from(topic.state.moves.keys(), (partition) => ({ topic, partition })),
      );
    return await this.#movingAmong(places);
  }

  /** Waits seconds if one of them has no leader. */
  async #movingAmong(all: readonly Place[]): Promise<readonly MovingPartition[]> {
    const places = all.filter((one) => one.topic.state.moves.get(one.partition)?.settled === false);
    if (places.length === 0) return [];
    const logIdOf = ({ topic, partition }: Place) => topic.logId(partition);
    const reports = await reportsAwake(this.#parts.logs, places.map(logIdOf));
    return places.map((place) => moving(place, reports.get(logIdOf(place))));
  }

  /** In the order asked for; each settles when the metadata says so, and the replicas move behind it. */
  async reassign(wanted: readonly WantedReplicas[]): Promise<readonly Done[]> {
    const { controller, topics, sessions } = this.#parts;
    // Old metadata would say that the replicas lie as wanted already.
    const caughtUp = await sessions.catchUp();
    if (!caughtUp.ok) return wanted.map(() => caughtUp);
    const cancelled = wanted.flatMap(({ topic: name, partition, nodes }) => {
      const topic = topics.byName(name);
      return nodes === null && topic !== null ? { topic, partition } : [];
    });
    const moves = await this.#movingAmong(cancelled);
    const outcomes: Done[] = wanted.map(() => done);
    const changes = wanted.flatMap((of, at) => {
      const topic = topics.byName(of.topic);
      const change = topic === null ? unknownTopic(of.topic) : this.#judge(topic, of, moves);
      if (!("ok" in change)) return { at, topicId: topic!.state.topicId, change };
      outcomes[at] = change;
      return [];
    });
    const byTopic = Map.groupBy(changes, ({ topicId }) => topicId);
    const submits = Array.from(byTopic, async ([topicId, some]) => {
      const own = some.map(({ change }) => change);
      const applied = await controller.submit({ kind: "assignReplicas", topicId, changes: own });
      if (!applied.ok) for (const { at } of some) outcomes[at] = applied;
    });
    await Promise.all(submits);
    return outcomes;
  }

  #judge(
    topic: Topic,
    { partition, nodes }: WantedReplicas,
    moves: readonly MovingPartition[],
  ): ReassignedPartition | Done {
    const assigned = topic.state.assignments[partition];
    if (assigned === undefined) return unknownPartition(topic.name, partition);
    const expected = idsOf(assigned);
    if (nodes !== null) {
      const fault = this.#fault(topic, nodes, expected);
      if (fault !== null) return invalid(topic, partition, fault);
      return nodes.join() === expected.join() ? done : { partition, nodes, expected };
    }
    const move = moves.find((one) => one.topic === topic.name && one.partition === partition);
    if (move?.leader === null) {
      const detail = `Cannot cancel the move of ${topic.name}-${partition}: no leader tells where its replicas were. Try again, or name the nodes`;
      return refuse("not_leader_or_follower", detail);
    }
    const before = move === undefined ? [] : formerNodes(move, topic.state);
    if (before === null) {
      const detail = `Cannot cancel the move of ${topic.name}-${partition}: it is in its last step, and all wanted replicas vote. Let it end, or name the nodes`;
      return refuse("no_reassignment_in_progress", detail);
    }
    const { state } = this.#parts.controller;
    const rules = rulesOf(state, topic.state.configs);
    const outside = before.find((id) => !allows(rules, state.nodes.get(id)?.region ?? null));
    if (outside !== undefined)
      return invalid(topic, partition, `node ${outside} is outside placement.only`);
    if (before.length > 0) return { partition, nodes: before, expected };
    const detail = `No replica of ${topic.name}-${partition} is being moved`;
    return refuse("no_reassignment_in_progress", detail);
  }

  /** What keeps replicas from lying on these nodes, as text, or null. */
  #fault(topic: Topic, nodes: readonly number[], now: readonly number[]): string | null {
    const { controller, reaches } = this.#parts;
    const layout = Layout.of(controller.state, topic.state.configs);
    const fault = layout.fault(nodes);
    if (fault !== null) return fault;
    const silent = nodes.find((nodeId) => !now.includes(nodeId) && !reaches(nodeId));
    if (silent !== undefined) return `node ${silent} does not answer`;
    const factor = layout.factor(topic.state.factor);
    if (nodes.length >= factor) return null;
    return `the topic keeps ${plural(factor, "replica")}, got ${nodes.length}`;
  }
}

const done = { ok: true } as const;

function invalid({ name }: Topic, partition: number, fault: string): Refusal {
  const detail = `Cannot move replicas of ${name}-${partition}: ${fault}`;
  return refuse("invalid_replica_assignment", detail);
}

/** Without a leader's word: what the metadata knows. */
function moving({ topic, partition }: Place, report: PartitionReport | undefined): MovingPartition {
  const assigned = topic.state.assignments[partition];
  const leaving = topic.state.moves.get(partition)?.removing ?? [];
  const voters = report?.members.filter(({ voter }) => voter) ?? [...assigned, ...leaving];
  const taking = report?.members.filter((one) => one.voter || includes(leaving, one)) ?? voters;
  const wanted = idsOf(assigned);
  return {
    topic: topic.name,
    partition,
    wanted,
    voters: [...new Set(idsOf(voters))],
    adding: idsOf(assigned.filter((one) => !includes(voters, one))),
    removing: [...new Set(idsOf(taking))].filter((nodeId) => !wanted.includes(nodeId)),
    leader: report?.joint === false ? report.leader : null,
  };
}

/** The leader first, so that it stays. null: nobody knows any more. A move of all replicas ends with the new ones voting beside
 *  the former leader (cluster/reconfiguration-step.ts), which looks just like a partition that had them all and shrinks by one. */
function formerNodes(move: MovingPartition, topic: TopicState): readonly number[] | null {
  const { partition, wanted, voters, adding, removing, leader } = move;
  // It has ended, and the metadata is yet to hear so.
  if (adding.length === 0 && voters.length === wanted.length) return [];
  const { initial, revision } = topic.moves.get(partition)!;
  const mayAllBeNew = !topic.assignments[partition].some((one) => includes(initial, one));
  if (mayAllBeNew && adding.length === 0 && voters.length === wanted.length + 1)
    return revision === 1 && initial.length === 1 ? idsOf(initial) : null;
  const nodes = [...removing, ...wanted].filter((nodeId) => voters.includes(nodeId));
  return nodes.sort((a, b) => Number(b === leader) - Number(a === leader));
}
