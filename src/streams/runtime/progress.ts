// What others hear of a task's committed positions: the app's consumer group, for its lag alone, and the repartition
// topics, whose records are deleted once they were dealt with. Nothing depends on either, so a failure is only warned of.

import type { Client } from "../../../edge/client/client.ts";
import { namesOf } from "../../app-names.ts";
import { messageOf } from "../../errors.ts";
import { portions } from "../../portions.ts";
import { positionsPerRequestMax } from "../../records/cursor.ts";
import type { World } from "../../world.ts";
import { type Positions } from "./changelog-format.ts";
import { withDeadline } from "./waiting.ts";

export interface ProgressParts {
  readonly client: Client;
  readonly world: World;
  readonly app: string;
  readonly repartitionTopics: readonly string[];
  readonly signal: AbortSignal;
  readonly warn: (name: string, message: string | null) => void;
}

const tellMs = 1_000;
/** The offsets of a group without members expire, and an app that fails after that would have no lag. */
const renewMs = 3_600_000;
const purgeMs = 30_000;
const patienceMs = 3_000;

export class Progress {
  readonly #parts: ProgressParts;
  #told = "";
  #toldAt = -Infinity;
  #renewAt = 0;
  #purgedAt = -Infinity;
  /** Paths that the last purge has not asked yet. */
  readonly #purges: string[] = [];
  #underWay: Promise<void> | null = null;

  constructor(parts: ProgressParts) {
    this.#parts = parts;
  }

  /** In the background, at most once a second. */
  tellIfDue(positions: () => Positions): void {
    const now = this.#parts.world.monotonic();
    if (this.#underWay !== null || now - this.#toldAt < tellMs) return;
    this.#toldAt = now;
    this.#underWay = this.#tell(positions()).finally(() => (this.#underWay = null));
  }

  async tellLast(positions: Positions): Promise<void> {
    await this.#underWay;
    await this.#tell(positions);
  }

  /** Of inputs that were made anew. The group's offsets went with the old topic, so an app that stands would have no lag. */
  async tellUnread(positions: Positions): Promise<void> {
    const { client, world, signal } = this.#parts;
    for (const [name, { topicId }] of Object.entries(positions)) {
      const topic = await withDeadline(world, { ms: patienceMs, signal }, (limited) =>
        client.admin.describeTopic(name, { signal: limited }),
      ).catch(() => null);
      if (topic === null || topic.topicId === topicId) continue;
      const offsets = Array.from({ length: topic.partitions }, () => 0);
      await this.#tell({ [name]: { topicId: topic.topicId, offsets, times: [] } });
    }
  }

  async #tell(positions: Positions): Promise<void> {
    const { client, app, world, signal, warn } = this.#parts;
    const offsets = Object.entries(positions).flatMap(([topic, position]) =>
      position.offsets.flatMap((offset, partition) =>
        offset < 0 ? [] : [{ topic, partition, offset }],
      ),
    );
    const text = JSON.stringify(offsets);
    if (offsets.length === 0 || (text === this.#told && world.monotonic() < this.#renewAt)) return;
    const path = `/v1/groups/${namesOf(app).lagGroup}/offsets`;
    const limit = { ms: patienceMs, signal };
    try {
      await withDeadline(world, limit, (limited) => this.#purge(positions, limited));
      for (const some of portions(offsets, positionsPerRequestMax)) {
        const asked = { method: "POST", path, body: { offsets: some }, repeatable: true } as const;
        await withDeadline(world, limit, (limited) => client.ask({ ...asked, signal: limited }));
      }
      [this.#told, this.#renewAt] = [text, world.monotonic() + renewMs];
      warn("progress", null);
    } catch (error) {
      if (!signal.aborted)
        warn("progress", `Cannot tell how far the app has got: ${messageOf(error)}`);
    }
  }

  /** By id: a task that slept through a reset would find a new topic under the name. A wide topic takes several calls. */
  async #purge(positions: Positions, signal: AbortSignal): Promise<void> {
    const { client, world, repartitionTopics } = this.#parts;
    const began = world.monotonic();
    if (this.#purges.length === 0 && began - this.#purgedAt >= purgeMs) {
      this.#purgedAt = began;
      for (const { topicId, offsets } of repartitionTopics.flatMap((name) => positions[name] ?? []))
        for (const [partition, offset] of offsets.entries()) {
          const path = `/v1/topic-ids/${topicId}/partitions/${partition}/records?before=${offset}`;
          if (offset > 0) this.#purges.push(path);
        }
    }
    while (this.#purges.length > 0 && world.monotonic() - began < patienceMs / 2) {
      const path = this.#purges.shift()!;
      await client.ask({ method: "DELETE", path, body: {}, repeatable: false, signal });
    }
  }
}
