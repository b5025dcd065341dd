import { expect, test } from "bun:test";
import { Assignments } from "../../src/broker/assignments.ts";
import { Shutdown } from "../../src/broker/shutdown.ts";
import { AgreedClock } from "../../src/consensus/liveness/agreed-clock.ts";
import type { LogParts } from "../../src/broker/log-parts.ts";
import { PartitionLog } from "../../src/broker/partition-log.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { Neighbour } from "../../src/broker/regions/neighbour.ts";
import { PeerCalls } from "../../src/broker/peer-calls.ts";
import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { emptyBounds } from "../../src/partition/append.ts";
import type { Partition } from "../../src/partition/partition.ts";
import { nothing } from "../../src/partition/reader.ts";
import { refuse, type Code } from "../../src/errors.ts";
import type { Calls } from "../../src/transport/calls.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { batchOf, valuesIn } from "./batches.ts";

const bounds = {
  logStartOffset: 0,
  highWatermark: 1,
  lastStableOffset: 1,
  logEndOffset: 1,
  leaderEpoch: 1,
};

/** What a majority knows. */
const confirmed = { ...bounds, highWatermark: 5, logEndOffset: 5, leaderEpoch: 2 };

/** A follower on node 1 whose rows are damaged, and the leader on node 2 whose are not. */
function damagedFollower(
  boundsHere = bounds,
  code: Code = "storage_damaged",
): {
  readonly log: PartitionLog;
  readonly asked: string[];
  readonly questions: unknown[];
  readonly world: VirtualWorld;
} {
  const world = new VirtualWorld(1);
  const asked: string[] = [];
  const questions: unknown[] = [];
  const { bytes } = batchOf("whole");
  const calls: Calls = {
    serve: () => undefined,
    call: ({ verb, head: question }) => {
      asked.push(verb);
      questions.push(question);
      const { consistency } = question as { consistency?: string };
      const head = { ok: true, bounds: consistency === "linearizable" ? confirmed : bounds };
      if (verb !== "fetch") return Promise.resolve({ head, body: new Uint8Array(0) });
      return Promise.resolve({ head: { ...head, lengths: [bytes.length] }, body: bytes });
    },
  };
  const assignments = new Assignments({ state: new ClusterState(), isDeleted: () => false }, 1);
  const peers = new PeerCalls(calls, new AbortController().signal);
  const clock = new AgreedClock({ world });
  const parts = { world, clock, nodeId: 1, shutdown: new Shutdown(), assignments, peers };
  const none = { budget: { bytes: 0 }, host: () => null, peek: () => null };
  const log = new PartitionLog({ ...parts, ...none, reachable: () => true }, "t/0");
  const hosted = {
    isConfirmedLeader: false,
    leads: false,
    replica: { highWatermark: 1, role: { leaderId: 2 } },
    bounds: () => boundsHere,
    leaderBounds: () => boundsHere,
    fetch: () => refuse(code, "Cannot read row 7"),
    onAdvance: () => () => undefined,
  };
  log.host(hosted as unknown as Partition);
  return { log, asked, questions, world };
}

test.each([
  ["leader", "storage_damaged"],
  ["local", "storage_damaged"],
  ["leader", "storage_failed"],
  ["local", "storage_failed"],
] as const)(
  "what the replica here cannot read is read from the leader (%p, %p)",
  async (consistency, code) => {
    const { log, asked, world } = damagedFollower(bounds, code);
    const read = await world.until(
      Promise.resolve(log.fetch({ offset: 0, maxBytes: 1_000, consistency })),
    );
    if (!read.ok) throw new Error(read.detail);
    expect(read.batches.flatMap((batch) => valuesIn(batch))).toEqual(["whole"]);
    expect(asked).toEqual(consistency === "local" ? ["fetch"] : ["bounds", "fetch"]);
  },
);

test("readers of one turn share a question to the leader, and nobody joins one that has left", async () => {
  const { log, asked, world } = damagedFollower();
  const ask = async () => await log.currentBounds();
  const early = [ask(), ask(), ask()];
  const late = new Promise((resolve) => world.defer(() => resolve(ask())));
  await world.until(Promise.all([...early, late]));
  expect(asked).toEqual(["bounds", "bounds"]);
});

test("without a replica here, an advance that another reader learns of wakes those who wait", async () => {
  const { log, world } = damagedFollower({ ...bounds, highWatermark: 0, lastStableOffset: 0 });
  log.host(null);
  log.finder.moved(3, 2);
  let wakes = 0;
  log.addWaiter(() => (wakes += 1));
  await world.until(Promise.resolve(log.fetch({ offset: 0, maxBytes: 1_000 })));
  expect(wakes).toBe(1);
});

test("a log whose replica was dropped does not look empty until its leader is heard", () => {
  const { log } = damagedFollower();
  log.host(null);
  expect(log.bounds()).toEqual(bounds);
});

test("an answer that comes late does not take the high watermark back", async () => {
  const { log, world } = damagedFollower({ ...bounds, highWatermark: 2, lastStableOffset: 2 });
  log.host(null);
  log.finder.moved(3, 2);
  await world.until(Promise.resolve(log.fetch({ offset: 0, maxBytes: 1_000 })));
  expect(log.bounds().highWatermark).toBe(2);
});

test("a deposed leader's word does not put a follower's reader out of range", async () => {
  const { log, world } = damagedFollower();
  log.here!.fetch = () => ({ ok: true, batches: [], release: () => undefined });
  const read = (offset: number) =>
    world.until(Promise.resolve(log.fetch({ offset, maxBytes: 1_000, consistency: "local" })));
  expect(await read(confirmed.logEndOffset)).toMatchObject({ ok: true });
  expect(await read(confirmed.logEndOffset + 1)).toMatchObject({ code: "offset_out_of_range" });
});

test("a neighbour's end goes back by its restart, but not by an answer that was overtaken", async () => {
  const answers: ((answer: object) => void)[] = [];
  const peers = { ask: () => new Promise((resolve) => void answers.push(resolve)) };
  const parts = { world: new VirtualWorld(1), peers, regions: { neighboursOf: () => [2] } };
  const neighbour = new Neighbour(parts as unknown as LogParts, "t/0", () => undefined);
  const ask = () => neighbour.ask(verbs.bounds, { consistency: "local" });
  const both = Promise.all([ask(), ask()]);
  answers[1]({ ok: true, bounds: confirmed });
  answers[0]({ ok: true, bounds });
  await both;
  expect(neighbour.bounds).toEqual(confirmed);
  const later = ask();
  answers[2]({ ok: true, bounds });
  await later;
  expect(neighbour.bounds).toEqual(bounds);
});

test("a read asks the leader when a move has put an empty replica here meanwhile", async () => {
  const { log, world } = damagedFollower();
  const reading = Promise.resolve(log.fetch({ offset: 0, maxBytes: 1_000 }));
  log.host({
    ...(log.here as object),
    bounds: () => emptyBounds,
    fetch: () => nothing,
  } as unknown as Partition);
  expect(await world.until(reading)).toMatchObject({ batches: [expect.anything()] });
});

test.each(["leader", "local"] as const)(
  "a replica and a leader that have less than a reader has seen are passed over, for that reader alone (%p)",
  async (consistency) => {
    const { log, world } = damagedFollower();
    log.here!.fetch = () => nothing;
    const wanted = { consistency, endMin: confirmed.highWatermark };
    const both = [wanted, { consistency }].map(async (one) => await log.currentBounds(one));
    expect(await world.until(Promise.all(both))).toEqual([confirmed, bounds]);
    const read = await world.until(
      Promise.resolve(log.fetch({ ...wanted, offset: 0, maxBytes: 1_000 })),
    );
    expect(read).toMatchObject({ bounds: confirmed });
  },
);

test("a leader is asked for no more than its line has shown to carry", async () => {
  const { log, questions, world } = damagedFollower();
  await world.until(Promise.resolve(log.fetch({ offset: 0, maxBytes: 4 * 2 ** 20 })));
  expect(questions.at(-1)).toMatchObject({ maxBytes: 256 * 1024 });
});
