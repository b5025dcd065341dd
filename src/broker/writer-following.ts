// Leaders follow the writers: each minute a leader compares what the writers of the last ten minutes would have waited with
// each voter as leader. One in another region that saves 30% becomes the preferred leader.
//
// Promise: only with placement.leader=auto. After its preferred leader has changed regions, by whomever, a partition rests for 30
// minutes, twice as long each time it goes back, a day at most; every node sees those changes, so the next leader knows them
// unless it was restarted. A Kafka producer goes to the leader itself and always seems near. Left to others: handing over
// (cluster/leaderships.ts).

import type { BrokerSettings } from "../cluster/broker-settings.ts";
import type { Controller } from "../cluster/controller.ts";
import { logIdOf, placeOf } from "../cluster/initial-members.ts";
import { preferLeader } from "../cluster/leaderships.ts";
import { rulesOf } from "../cluster/placement-rules.ts";
import { isCaughtUp } from "../cluster/reconfiguration-step.ts";
import type { TopicChange } from "../cluster/cluster-state.ts";
import { nearMs, type TripTimes } from "../consensus/liveness/round-trips.ts";
import { majorityOf } from "../majority.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { Timer, World } from "../world.ts";
import type { Assignments } from "./assignments.ts";

const minuteMs = 60_000;
const windowMinutes = 10;
/** Minutes of the window in which somebody wrote: one burst moves nothing. */
const busyMinutesMin = 3;
const savingMin = 0.3;
const restMs = { first: 30 * minuteMs, max: 24 * 60 * minuteMs } as const;
const movesPerRound = 100;

export interface WriterFollowingParts {
  readonly world: World;
  readonly controller: Controller;
  readonly host: TripTimes;
  readonly partitions: Partitions;
  readonly assignments: Assignments;
  readonly settings: BrokerSettings;
}

type Writes = ReturnType<Partition["origins"]["take"]>;

/** A change of the preferred leader's region. */
interface Move {
  readonly from: string;
  /** Monotonic ms. */
  readonly at: number;
  readonly restMs: number;
}

export class WriterFollowing {
  readonly #parts: WriterFollowingParts;
  /** By minute, of partitions that are led here and were written to. */
  #windows = new Map<Partition, readonly Writes[]>();
  /** The last one, by log. */
  readonly #moves = new Map<string, Move>();
  readonly #stopHearing: () => void;
  #timer: Timer;

  constructor(parts: WriterFollowingParts) {
    this.#parts = parts;
    this.#timer = parts.world.setTimer(minuteMs, () => this.#round());
    this.#stopHearing = parts.controller.onChange((change) => {
      if (change.kind === "topicChanged") this.#noteMoves(change);
    });
  }

  close(): void {
    this.#timer.cancel();
    this.#stopHearing();
  }

  #round(): void {
    const { world, partitions, controller, assignments } = this.#parts;
    this.#timer = world.setTimer(minuteMs, () => this.#round());
    const before = this.#windows;
    this.#windows = new Map();
    let moves = 0;
    for (const partition of partitions.all()) {
      const minute = partition.origins.take(assignments.nodeId);
      const window = [...(before.get(partition) ?? []), minute].slice(-windowMinutes);
      const busy = window.filter(({ length }) => length > 0);
      if (busy.length === 0 || !partition.replica.ready) continue;
      this.#windows.set(partition, window);
      if (busy.length < busyMinutesMin || !this.#mayMove(partition.logId)) continue;
      const better = this.#betterLeader(partition, busy.flat());
      if (better !== null && ++moves <= movesPerRound)
        void preferLeader(controller, placeOf(partition.logId)!, better);
    }
    for (const [logId, { at }] of this.#moves)
      if (world.monotonic() - at > 2 * restMs.max) this.#moves.delete(logId);
  }

  #mayMove(logId: string): boolean {
    const { world, controller, assignments } = this.#parts;
    const topic = controller.state.topic(assignments.topicOf(logId));
    if (topic === null || rulesOf(controller.state, topic.configs).leader.length > 0) return false;
    const move = this.#moves.get(logId);
    return move === undefined || world.monotonic() >= move.at + move.restMs;
  }

  /** Than the preferred one, which leads again as soon as it can; null: there is none. */
  #betterLeader({ replica, logId, records }: Partition, writes: Writes): number | null {
    const { assignments, host, settings } = this.#parts;
    const voters = assignments.of(logId).map(({ nodeId }) => nodeId);
    // A coordinator's answers always wait for its own commit.
    const secondVoter = settings.secondVoter && records === null;
    const waitMs = (leader: number): number =>
      meanWaitMs(host, writes, { leader, voters, secondVoter });
    const others = replica
      .progress()
      .filter((member) => member.voter && isCaughtUp(member))
      .map(({ identity }) => identity.nodeId)
      .filter(
        (one) =>
          voters.includes(one) && assignments.regionOf(one) !== assignments.regionOf(voters[0]),
      );
    const best = others.toSorted((a, b) => waitMs(a) - waitMs(b)).at(0);
    if (best === undefined) return null;
    const nowMs = waitMs(voters[0]);
    return nowMs - waitMs(best) >= Math.max(savingMin * nowMs, nearMs) ? best : null;
  }

  #noteMoves({ topic: { topicId, assignments: now }, before, partitions }: TopicChange): void {
    const { world, assignments } = this.#parts;
    for (const partition of partitions) {
      const former = before.assignments[partition];
      if (former === undefined || former === now[partition]) continue;
      const [from, to] = [former, now[partition]].map((one) =>
        assignments.regionOf(one[0]?.nodeId ?? 0),
      );
      if (from === to) continue;
      const logId = logIdOf({ topicId, partition });
      const last = this.#moves.get(logId);
      const rest = last?.from === to ? Math.min(2 * last.restMs, restMs.max) : restMs.first;
      this.#moves.set(logId, { from, at: world.monotonic(), restMs: rest });
    }
  }
}

/** A write travels to the leader, which waits for its nearest majority. NaN where a trip is not known. */
function meanWaitMs(
  trips: Pick<TripTimes, "tripBetween">,
  writes: Writes,
  {
    leader,
    voters,
    secondVoter,
  }: { leader: number; voters: readonly number[]; secondVoter: boolean },
): number {
  const tripMs = (nodeId: number): number => trips.tripBetween(leader, nodeId) ?? NaN;
  const majorityMs = voters.map(tripMs).toSorted((a, b) => a - b)[majorityOf(voters.length) - 1];
  let [sum, count] = [0, 0];
  for (const [origin, times] of writes) {
    const isSecond =
      secondVoter && voters.length <= 3 && voters.includes(origin) && tripMs(origin) >= nearMs;
    sum += times * (tripMs(origin) + (isSecond ? 0 : majorityMs));
    count += times;
  }
  return sum / count;
}
