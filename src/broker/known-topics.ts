// The cluster's topics as coordinators see them: from the metadata that this node has applied.

import type { Change } from "../cluster/cluster-state.ts";
import type { Controller } from "../cluster/controller.ts";
import { regionOf } from "../cluster/regions.ts";
import { replicasOf, type TopicState } from "../cluster/topic-state.ts";
import type { KnownTopic, Topics } from "../groups/turn.ts";
import type { Sessions } from "./sessions.ts";

export class KnownTopics implements Topics {
  readonly #controller: Controller;
  readonly #sessions: Promise<Sessions>;
  #version = 0;

  /** `sessions` come later: they are made behind the logs, which open the coordinators. */
  constructor(controller: Controller, sessions: Promise<Sessions>) {
    this.#controller = controller;
    this.#sessions = sessions;
  }

  get version(): number {
    return this.#version;
  }

  named(name: string): KnownTopic | null {
    return known(this.#controller.state.topic(name));
  }

  withId(topicId: string): KnownTopic | null {
    return known(this.#controller.state.topicById(topicId));
  }

  readonly regionOf = regionOf;
  readonly regionsOf = (topicId: string, partition: number): readonly string[] => {
    const cluster = this.#controller.state;
    const replicas = replicasOf(cluster.topicById(topicId), partition);
    const labels = replicas.flatMap(({ nodeId }) => cluster.nodes.get(nodeId)?.region ?? []);
    return [...new Set(labels.flatMap((label) => regionOf(label) ?? []))].sort();
  };

  names(): Iterable<string> {
    return this.#controller.state.names;
  }

  /** A question that has failed is asked again at the next look. */
  catchUp(): () => boolean {
    let isCaughtUp = this.#controller.alone;
    let isAsking = false;
    const ask = async (): Promise<void> => {
      isAsking = true;
      isCaughtUp = (await (await this.#sessions).catchUp()).ok;
      isAsking = false;
    };
    const look = (): boolean => {
      if (!isCaughtUp && !isAsking) void ask();
      return isCaughtUp;
    };
    look();
    return look;
  }

  changed({ kind }: Change): void {
    if (kind === "topicCreated" || kind === "topicChanged" || kind === "topicDeleted")
      this.#version += 1;
  }
}

function known(topic: TopicState | null): KnownTopic | null {
  if (topic === null) return null;
  const { name, topicId, assignments } = topic;
  return { name, topicId, partitions: assignments.length };
}
