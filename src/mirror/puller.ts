// Copies the records of the partitions that this node leads: one long poll for all of them, then their appends.
//
//   source   | page 1 | page 2 | page 3 |
//   here              | page 1 | page 2 | page 3 |       one is asked for while the one before is committed
//
// Promise: it remembers nothing that matters; the log's end is its position, and a page that does not begin there is dropped.
// Two answers at most are in memory, and a few whose pages are late (late-logs.ts): each of those has held up the others once.
// Left to others: everything about topics (supervisor.ts).

import { verbs } from "../broker/partition-verbs.ts";
import { isCompared, isMirrored } from "../cluster/topic-owner.ts";
import { replicasOf, type TopicState } from "../cluster/topic-state.ts";
import { Fault, refusalOf, granted } from "../errors.ts";
import { lacks, sampleBefore, sourceHasLost, type Sample } from "./divergence.ts";
import { isSameRecord, lastIn } from "./fingerprints.ts";
import { LateLogs } from "./late-logs.ts";
import type { Link } from "./ownership.ts";
import { appendPage, type CopyTarget } from "./pages.ts";
import { pollMs, positionsMax, type Page, type Position } from "./protocol.ts";
import { inTime, logOf, mapBounded, topicsOf } from "./site.ts";
import { Stalls, type Place } from "./stalls.ts";

type Pull = CopyTarget & { readonly topicId: string; readonly position: Omit<Position, "sample"> };

const idleMs = 250;
const warnEveryMs = 60_000;

export class Puller {
  readonly #link: Link;
  /** Logs that sit out: they have failed just now, or hold an election. */
  readonly #resting = new Set<string>();
  /** With the end for which each was taken: a log is read only when it does not end with its last page. */
  readonly #samples = new WeakMap<Pull["log"], { end: number; sample: Promise<Sample | null> }>();
  /** Where logs will end once the last answer is appended. */
  readonly #comingEnds = new Map<Pull["log"], number>();
  readonly #late = new LateLogs();
  readonly #stalls: Stalls;
  #appended: Promise<unknown> = Promise.resolve();
  #rounds = 0;
  /** The number of the one that is being appended. */
  #answer = 0;
  #quietUntil = -Infinity;

  constructor(link: Link) {
    this.#link = link;
    this.#stalls = new Stalls(link);
  }

  /** Resolves to the pause before the next one, ms. */
  async round(): Promise<number> {
    const link = this.#link;
    void this.#stalls.write();
    this.#late.review();
    const led = topicsOf(link, link.mirror.name)
      .filter((topic) => isMirrored(topic) && isCompared(topic.owner!))
      .flatMap((topic) =>
        topic.assignments.flatMap((_, partition) => this.#pullOf(topic, partition) ?? []),
      );
    if (led.length === 0) return idleMs;
    // The first position may fill the answer, so each is first in turn.
    led.push(...led.splice(0, this.#rounds++ % led.length));
    const waitMs = pollMs / Math.ceil(led.length / positionsMax);
    while (led.length > 0) {
      const pulls = led.splice(0, positionsMax);
      const positions = await mapBounded(pulls, (pull) => this.#withSample(pull));
      const { pages } = await link.remote.ask("fetch", { positions, waitMs }).catch((thrown) => {
        if (thrown instanceof Fault) for (const pull of pulls) this.#note(pull, thrown.message);
        throw thrown;
      });
      await this.#appended;
      this.#answer += 1;
      this.#late.review();
      this.#appended = Promise.all(
        pulls.map((pull, at) =>
          this.#append(pull, pages[at], positions[at].sample).catch((thrown) =>
            this.#rest(pull, refusalOf(thrown).detail),
          ),
        ),
      );
    }
    return 0;
  }

  #pullOf(topic: TopicState, partition: number): Pull | null {
    const { internals, controller } = this.#link.broker;
    const replicas = replicasOf(topic, partition);
    if (!replicas.some(({ nodeId }) => nodeId === internals.nodeId)) return null;
    const log = logOf(this.#link, topic, partition);
    if (this.#resting.has(log.logId)) return null;
    if (!log.isLedHere) {
      if (log.finder.now() !== null) return null;
      // Nobody leads a log before it is used.
      this.#resting.add(log.logId);
      void log.admits("here")!.finally(() => this.#resting.delete(log.logId));
      return null;
    }
    if (this.#isStuck(log, { topicId: topic.topicId, partition })) return null;
    const { originId, history } = topic.owner!;
    const { epoch, clusterId } = history.at(-1)!;
    const offset = this.#comingEnds.get(log) ?? log.bounds().logEndOffset;
    const regions = replicas.map(
      ({ nodeId }) => controller.state.nodes.get(nodeId)?.region ?? null,
    );
    return {
      log,
      epoch,
      offset,
      topicId: topic.topicId,
      position: { topic: topic.name, partition, offset, originId, epoch, clusterId, regions },
    };
  }

  #isStuck(log: Pull["log"], place: Place): boolean {
    const detail = this.#late.reasonFor(log);
    if (detail === undefined) return false;
    this.#stalls.failed({ ...place, offset: log.bounds().highWatermark, detail });
    return true;
  }

  /** Without one where the log cannot be read just now: a tier that is down must not stop the copying. */
  async #withSample({ log, offset: end, position }: Pull): Promise<Position> {
    const known = this.#samples.get(log);
    const sample =
      known?.end === end ? known.sample : sampleBefore(this.#link, position, end).catch(() => null);
    this.#samples.set(log, { end, sample });
    return { ...position, sample: await sample };
  }

  async #append(pull: Pull, page: Page, sample: Sample | null): Promise<void> {
    const { log, epoch, offset } = pull;
    const { topic, partition } = pull.position;
    if (page.problem !== null) return this.#rest(pull, page.problem);
    const place = { topicId: pull.topicId, partition };
    if (this.#isStuck(log, place)) return;
    if (page.nextOffset === offset) this.#stalls.passed(place);
    if (page.nextOffset <= offset || log.bounds().logEndOffset !== offset) return;
    this.#expect(log, page, sample);
    try {
      await this.#checkFollows(pull, page, sample);
      granted(await log.atLeader(verbs.setSeal, { epoch, sealed: true }));
      await inTime(this.#link, appendPage(this.#link, pull, page));
      this.#stalls.passed(place);
    } catch (thrown) {
      this.#samples.delete(log);
      if (thrown instanceof Fault && thrown.code === "request_timed_out")
        this.#late.add(log, { detail: thrown.message, answer: this.#answer });
      throw thrown;
    } finally {
      this.#comingEnds.delete(log);
    }
    if (offset > 0 && page.logStartOffset > offset)
      this.#link.warn("The source deleted records before they were mirrored", {
        topic,
        partition,
        from: offset,
        end: page.logStartOffset,
      });
  }

  /** Throws unless the page continues the records that are here, or these cannot be read. */
  async #checkFollows({ position }: Pull, { follows }: Page, sample: Sample | null): Promise<void> {
    if (follows === undefined || isSameRecord(follows, sample)) return;
    // The last page may have come from a replica that had compacted more.
    const mayBeReplaced = follows.offset > (sample?.offset ?? -1);
    const isLacking = await lacks(this.#link, position, { ...follows, mayBeReplaced }).catch(
      (thrown) => {
        if (["tier_unavailable", "storage_damaged"].includes(refusalOf(thrown).code)) return false;
        throw thrown;
      },
    );
    if (isLacking) throw new Fault("policy_violation", sourceHasLost);
  }

  /** The next question goes on behind the page, before the log can be read there. */
  #expect(log: Pull["log"], { batches, nextOffset: end }: Page, before: Sample | null): void {
    const last = batches.at(-1);
    const sample =
      last === undefined ? Promise.resolve(before) : lastIn(this.#link, last).catch(() => null);
    this.#comingEnds.set(log, end);
    this.#samples.set(log, { end, sample });
  }

  #note({ topicId, offset, position: { partition } }: Pull, detail: string): void {
    this.#stalls.failed({ topicId, partition, offset, detail });
  }

  #rest(pull: Pull, detail: string): void {
    const { world, warn } = this.#link;
    const { logId } = pull.log;
    const { topic, partition } = pull.position;
    this.#note(pull, detail);
    this.#resting.add(logId);
    world.setTimer(pollMs, () => this.#resting.delete(logId));
    if (world.monotonic() < this.#quietUntil) return;
    this.#quietUntil = world.monotonic() + warnEveryMs;
    warn("Cannot mirror a partition now", { topic, partition, detail });
  }
}
