// Exactly once: by scripts for each rule of the runtime, and by seeded runs in which any request may fail in any way.
// RIVULET_SEEDS=FIRST-LAST runs others.

import { expect, test } from "bun:test";
import { aggregate } from "../../../src/dataflow/aggregate.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import { groupBy } from "../../../src/dataflow/map.ts";
import { view } from "../../../src/dataflow/ports.ts";
import { toTable } from "../../../src/dataflow/to-table.ts";
import { sleep, systemWorld, withWallClock, type World } from "../../../src/world.ts";
import { Stream } from "../../world/random.ts";
import { balancesAfter, bank, jsonSource, transferOf, type Transfer } from "./bank.ts";
import { dealtWith, readAll, Rig, until, type Network, type Running } from "./rig.ts";

/** Its file is due after every epoch. */
const hasty: World = { ...systemWorld, monotonic: () => systemWorld.monotonic() * 1_000 };
function seededRandom(seed: number): () => number {
  const stream = new Stream(seed);
  return () => stream.next();
}
const lost = (): Promise<never> => Promise.reject(new TypeError("The connection broke"));

class Books {
  readonly transfers: Transfer[] = [];
  readonly #rig: Rig;
  readonly #random: () => number;

  constructor(rig: Rig, random = seededRandom(1)) {
    this.#rig = rig;
    this.#random = random;
  }

  async send(count: number, { poisonShare = 0 } = {}): Promise<void> {
    const fresh = Array.from({ length: count }, (_, at) => ({
      ...transferOf(this.transfers.length + at, this.#random),
      isPoison: this.#random() < poisonShare,
    }));
    this.transfers.push(...fresh);
    await this.#rig.client.send(
      "transfers",
      fresh.map((value) => ({ key: String(value.id), value })),
    );
  }

  /** Sends a last transfer to each partition and waits for them, then compares everything. */
  async check({ hasOutputs }: { hasOutputs: boolean }): Promise<void> {
    const rig = this.#rig;
    const { partitions } = await rig.client.admin.describeTopic("transfers");
    for (let partition = 0; partition < partitions; partition++) {
      const value = { id: this.transfers.length, from: "last", to: `last-${partition}`, amount: 1 };
      this.transfers.push(value);
      await rig.client.send("transfers", { value, partition });
    }
    await until(
      "the last transfers",
      async () =>
        Object.keys(await rig.rows("balances")).filter((key) => key.startsWith("last-")).length ===
        partitions,
    );
    const good = this.transfers.filter(({ isPoison }) => !isPoison);
    expect(await rig.rows("balances")).toEqual(balancesAfter(good));
    const totals = (await rig.history<{ sum: number; count: number }>("total")).map(
      ({ row }) => row!,
    );
    expect(totals.filter(({ sum }) => sum !== 0)).toEqual([]);
    expect(totals.filter(({ count }, at) => at > 0 && count <= totals[at - 1].count)).toEqual([]);
    expect(totals.at(-1)?.count).toBe(2 * good.length);
    if (!hasOutputs) return;
    const outputs = async <T>(topic: string) =>
      (await readAll(rig.client, topic)).map((one) => one.json<T>());
    await until(
      "the last outputs",
      async () =>
        (await outputs("receipts")).length >= good.length &&
        (await outputs("totals")).length >= totals.length,
    );
    expect((await outputs<Transfer>("receipts")).map(({ id }) => id).sort((a, b) => a - b)).toEqual(
      good.map(({ id }) => id),
    );
    expect((await outputs<{ count: number }>("totals")).map(({ count }) => count)).toEqual(
      totals.map(({ count }) => count),
    );
  }
}

for (const hasOutputs of [false, true]) {
  const way = hasOutputs ? "a transaction" : "a plain write";
  const graph = bank({ hasOutputs });

  for (const fate of ["request", "answer"])
    test(`an epoch counts once when the ${fate} of ${way} is lost`, async () => {
      await using rig = await Rig.start();
      const books = new Books(rig);
      let isArmed = false;
      const network: Network = async (step, send) => {
        if (step !== "commit" || !isArmed) return await send();
        isArmed = false;
        if (fate === "answer") await send();
        return await lost();
      };
      await books.send(10);
      await dealtWith(rig.run({ graph, network, world: hasty }), 10);
      isArmed = true;
      await books.send(10);
      await until("the loss", () => !isArmed);
      await books.check({ hasOutputs });
    });

  test(`what a former owner commits by ${way} until it is fenced is not counted again, and nothing after`, async () => {
    await using rig = await Rig.start();
    const books = new Books(rig);
    let isMoved = false;
    await books.send(10);
    const former = rig.run({ graph, owns: () => Promise.resolve(!isMoved) });
    await dealtWith(former, 10);
    const network: Network = async (step, send) => {
      if (step !== "raise" || isMoved) return await send();
      isMoved = true;
      await books.send(10);
      await dealtWith(former, 20);
      return await send();
    };
    const next = rig.run({ graph, network, folder: "b" });
    await dealtWith(next, 0);
    await books.check({ hasOutputs });
    await former.done;
    expect(former.reports.at(-1)?.records).toBe(20);
    // The fences alone have seen to it.
    expect([...former.lines, ...next.lines].join()).not.toContain("expected_offset_mismatch");
  });
}

test("a task that slept between raising the fence and setting the token gives up, and the right one goes on", async () => {
  await using rig = await Rig.start();
  const [books, graph, wake] = [
    new Books(rig),
    bank({ hasOutputs: false }),
    Promise.withResolvers<void>(),
  ];
  let isAsleep = false;
  await books.send(10);
  const network: Network = async (step, send) => {
    if (step === "token") isAsleep = true;
    if (step === "token") await wake.promise;
    return await send();
  };
  const sleeper = rig.run({ graph, network, owns: () => Promise.resolve(!isAsleep) });
  await until("its sleep", () => isAsleep);
  await dealtWith(rig.run({ graph, folder: "b" }), 10);
  wake.resolve();
  await sleeper.done;
  expect(sleeper.reports).toEqual([]);
  await books.check({ hasOutputs: false });
});

test("a task works on while a question about its topic has no answer", async () => {
  await using rig = await Rig.start();
  const books = new Books(rig);
  // One question is for the changelog's placement, one opens the input.
  let asked = 0;
  const network: Network = (_, send, { pathname }) =>
    pathname === "/v1/topics/transfers" && ++asked > 2 ? new Promise(() => undefined) : send();
  await books.send(10);
  rig.run({ graph: bank({ hasOutputs: false }), network, world: hasty });
  await until("the third question", () => asked > 2);
  await books.check({ hasOutputs: false });
});

test("a skipped record leaves nothing of what it had changed", async () => {
  await using rig = await Rig.start();
  const books = new Books(rig);
  await books.send(100, { poisonShare: 0.2 });
  rig.run({ graph: bank({ hasOutputs: true }), onError: "skip" });
  await books.check({ hasOutputs: true });
});

const keyOf = (record: Record<string, unknown>): unknown => record["key"] ?? record["keyBase64"];

/** As after a week: the changelog has neither old values nor tombstones. */
const compacted: Network = async (step, send) => {
  if (step !== "restore") return await send();
  const page = (await (await send()).json()) as { records: Record<string, unknown>[] };

  const last = new Map(page.records.map((record) => [keyOf(record), record]));
  return Response.json({
    ...page,
    records: page.records.filter((one) => last.get(keyOf(one)) === one && one["value"] !== null),
  });
};

test("a file that is older than the tombstones is not used", async () => {
  await using rig = await Rig.start();
  const graph = new Graph();
  const members = groupBy(toTable(jsonSource(graph, "members")), () => "all");
  view(
    aggregate(members, { init: () => 0, add: (count) => count + 1, remove: (count) => count - 1 }),
    { name: "members" },
  );
  await rig.broker.send(
    "members",
    ["ann", "bo"].map((key) => ({ key, value: 1 })),
  );
  const first = rig.run({ graph });
  await dealtWith(first, 2);
  await first.stop();
  await rig.broker.send("members", { key: "bo", value: null });
  const elsewhere = rig.run({ graph, folder: "b" });
  await dealtWith(elsewhere, 1);
  await elsewhere.stop();

  await rig.broker.send("members", { key: "bo", value: 1 });
  const world = withWallClock(systemWorld, () => systemWorld.now() + 8 * 24 * 3_600_000);
  await dealtWith(rig.run({ graph, network: compacted, world }), 1);
  expect(await rig.rows("members")).toEqual({ all: { value: 2 } });
});

const [first, last] = (process.env["RIVULET_SEEDS"] ?? "1-4").split("-").map(Number);
for (let seed = first; seed <= last; seed++)
  test(`the books are exact after lost requests, crashes at any step and zombies (seed ${seed})`, async () => {
    await using rig = await Rig.start();
    const [random, hasOutputs] = [seededRandom(seed), seed % 2 === 0];
    const [books, graph] = [new Books(rig, random), bank({ hasOutputs })];
    const tasks = new Map<string, Running>();
    let [owner, isCalm, steps] = ["a", false, 0];
    const start = (folder: string): void => {
      const network: Network = async (step, send) => {
        const fate = isCalm || step === "other" ? 1 : random();
        steps += 1;
        if (fate < 0.04) return await lost();
        if (fate < 0.08) return await send().then(lost);
        if (fate < 0.2) await sleep(systemWorld, random() * 20);
        if (fate < 0.2 || fate >= 0.24) return await send();
        if (fate < 0.22) await send();
        void task.crash();
        return await lost();
      };
      const owns = (): Promise<boolean> => Promise.resolve(owner === folder);
      const task = rig.run({
        graph,
        folder,
        network,
        owns,
        onError: "skip",
        world: random() < 0.5 ? hasty : systemWorld,
      });
      tasks.set(folder, task);
      void task.done.then(
        () => (tasks.delete(folder), owner === folder && !isCalm && start(folder)),
      );
    };
    await rig.broker.createTopic("transfers", { partitions: 3 });
    for (let round = 0; round < 60; round++) {
      if (random() < 0.15) owner = "abc"[Math.floor(random() * 3)];
      const before = steps;
      if (!tasks.has(owner)) start(owner);
      await books.send(1 + Math.floor(random() * 20), { poisonShare: 0.03 });
      await until("a step", () => steps > before);
    }
    isCalm = true;
    owner = "d";
    start(owner);
    await books.check({ hasOutputs });
  }, 60_000);
