import { expect, test } from "bun:test";
import { AlertBook, alertOf, type Alert } from "../../src/monitoring/alerts/alert-book.ts";
import { AlertWatch } from "../../src/monitoring/alerts/alert-watch.ts";
import { rules } from "../../src/monitoring/alerts/rules.ts";
import { samplesOf, type Sample } from "../../src/monitoring/samples.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const ids = [1, 2, 3];
const minute = 60_000;

/** Three watches in virtual time, and what their webhook hears. */
class Watches {
  readonly world = new VirtualWorld();
  readonly heard: string[] = [];
  readonly running = new Map<number, AlertWatch>();
  readonly fullDisks = new Set<number>();
  /** Nodes that cannot reach the webhook. */
  readonly walledIn = new Set<number>();
  readonly isolated = new Set<number>();
  /** Like a node of the version before, they answer no question about alerts. */
  readonly older = new Set<number>();
  /** They are reached, and their answers come too late. */
  readonly slow = new Set<number>();
  /** Their samples throw. */
  readonly broken = new Set<number>();
  /** The rule whose alerts the receiver does not take. */
  refused = "";
  /** null: the group has no sample. */
  lagSeconds: number | null = 0;
  /** null: no backup is scheduled. */
  overdueSeconds: number | null = null;
  /** The group is told of, with or without a lag. */
  isGroupListed = false;
  /** Nodes with a coordinator that does not tell. */
  readonly partial = new Set<number>();
  hasWebhook = true;
  isAlertmanager = false;

  static async start(prepare: (watches: Watches) => unknown = () => null): Promise<Watches> {
    const watches = new Watches();
    prepare(watches);
    for (const id of ids) await watches.start(id);
    await watches.world.run(minute);
    return watches;
  }

  async start(nodeId: number): Promise<void> {
    const send = (alerts: readonly Alert[]): Promise<string | null> => {
      if (this.walledIn.has(nodeId)) return Promise.resolve("no route");
      if (alerts.some(({ name }) => name === this.refused)) return Promise.resolve("413");
      // As Alertmanager does.
      if (alerts.some(({ startsAt, endsAt }) => (endsAt ?? Infinity) < startsAt))
        return Promise.resolve("400");
      const told = alerts.map(({ key, endsAt }) => `${endsAt === null ? "+" : "-"}${key.trim()}`);
      this.heard.push(told.join(", "));
      return Promise.resolve(null);
    };
    const { world, isAlertmanager } = this;
    const webhook = { isAlertmanager, send, close: () => undefined };
    const watch = new AlertWatch({
      world,
      nodeId,
      rules,
      webhook: this.hasWebhook && !this.older.has(nodeId) ? webhook : null,
      sender: () => ({ clusterId: "c", url: "" }),
      peers: () => this.#peersOf(nodeId),
      ask: async (to) =>
        this.older.has(to) || this.slow.has(to) ? null : await this.running.get(to)!.report(),
      samples: () => Promise.resolve(this.#samplesOf(nodeId)),
      isPartial: () => this.partial.has(nodeId),
      log: () => undefined,
    });
    this.running.set(nodeId, watch);
    await world.run(700);
  }

  kill(nodeId: number): void {
    this.running.get(nodeId)?.close();
    this.running.delete(nodeId);
  }

  /** What the webhook hears within the time. */
  async hears(ms: number): Promise<readonly string[]> {
    await this.world.run(ms);
    return this.heard.splice(0);
  }

  #peersOf(own: number) {
    const reaches = (id: number) => this.running.has(id) && !this.isolated.has(id);
    return ids
      .filter((id) => id !== own)
      .map((nodeId) => ({ nodeId, isReached: reaches(nodeId) && !this.isolated.has(own) }));
  }

  #samplesOf(own: number): readonly Sample[] {
    if (this.broken.has(own)) throw new Error("no samples");
    const instance = `node ${own}`;
    const peers = this.#peersOf(own);
    const values = {
      rivulet_majority_lost: Number(!peers.some(({ isReached }) => isReached)),
      ...(this.lagSeconds !== null && { rivulet_group_lag_seconds: this.lagSeconds }),
      ...(this.isGroupListed && { rivulet_group_members: 0 }),
      ...(this.overdueSeconds !== null && { rivulet_backup_overdue_seconds: this.overdueSeconds }),
      rivulet_disk_full: Number(this.fullDisks.has(own)),
    };
    const ofPeers = peers.flatMap(({ nodeId: node, isReached }) =>
      samplesOf({ rivulet_peer_down: Number(!isReached) }, { node, instance }),
    );
    return [...samplesOf(values, { instance }), ...ofPeers];
  }
}

test.each(ids)("the death of node %d is one call, and its return one", async (id) => {
  const watches = await Watches.start();
  watches.kill(id);
  expect(await watches.hears(55_000)).toEqual([]);
  expect(await watches.hears(20 * minute)).toEqual([`+NodeDown ${id}`]);
  await watches.start(id);
  expect(await watches.hears(5 * minute)).toEqual([`-NodeDown ${id}`]);
});

test("the last node tells of the lost majority, and ends no alert meanwhile", async () => {
  const watches = await Watches.start();
  watches.kill(1);
  expect(await watches.hears(2 * minute)).toEqual(["+NodeDown 1"]);
  watches.kill(2);
  expect(await watches.hears(10 * minute)).toEqual(["+MajorityLost"]);
  await watches.start(2);
  expect(await watches.hears(5 * minute)).toEqual(["-MajorityLost"]);
});

test("an alert outlives a rolling restart without a call, and is ended by another node", async () => {
  const watches = await Watches.start();
  watches.fullDisks.add(2);
  expect(await watches.hears(minute)).toEqual(["+DiskFull node 2"]);
  for (const id of ids) {
    watches.kill(id);
    await watches.world.run(45_000);
    await watches.start(id);
    expect(await watches.hears(10_000)).toEqual([]);
  }
  watches.fullDisks.clear();
  expect(await watches.hears(5 * minute)).toEqual(["-DiskFull node 2"]);
});

test("a node that cannot reach the webhook leaves the call to one that can", async () => {
  const watches = await Watches.start(({ walledIn }) => walledIn.add(1));
  watches.fullDisks.add(3);
  expect(await watches.hears(minute)).toEqual(["+DiskFull node 3"]);
  expect(await watches.hears(10 * minute)).toEqual([]);
});

test("a webhook that is down hears later, and the console shows the alert meanwhile", async () => {
  const watches = await Watches.start(({ walledIn }) => ids.map((id) => walledIn.add(id)));
  watches.fullDisks.add(3);
  expect(await watches.hears(7 * minute)).toEqual([]);
  expect(await watches.running.get(2)!.alerts()).toMatchObject([{ state: "firing" }]);
  watches.walledIn.clear();
  expect(await watches.hears(5 * minute)).toEqual(["+DiskFull node 3"]);
});

test("both sides of a split tell what they see, and both alerts end once", async () => {
  const watches = await Watches.start();
  watches.isolated.add(3);
  expect(await watches.hears(5 * minute)).toEqual(["+MajorityLost", "+NodeDown 3"]);
  watches.isolated.clear();
  const ends = (await watches.hears(5 * minute)).flatMap((call) => call.split(", "));
  expect(ends.sort()).toEqual(["-MajorityLost", "-NodeDown 3"]);
  expect([...watches.running.values()].map(({ failures }) => failures)).toEqual([0, 0, 0]);
});

test("an end that is told days late is not told again for another node's older book", () => {
  const [book, day] = [new AlertBook(), 86_400_000];
  const subject = { rule: rules[0], key: "k", labels: {}, summary: "", isBeyond: false };
  const older = [alertOf({ ...subject, verdict: "holds", seconds: 0 }, 0)];
  const findings = [{ ...subject, verdict: "clear", seconds: (2 * day) / 1_000 } as const];
  const round = { findings, isWhole: true, now: 3 * day };
  book.note(older, round.now);
  expect(book.news(round)).toMatchObject([{ endsAt: day }]);
  book.note(book.news(round), round.now);
  book.note(older, round.now);
  expect(book.news(round)).toEqual([]);
});

test.each([0, 5, 10, 15, 20, 25, 30])(
  "a speaker cut off at second %d is not echoed",
  async (at) => {
    const watches = await Watches.start();
    watches.fullDisks.add(1).add(2);
    await watches.world.run(10_000 + at * 1_000);
    watches.isolated.add(1);
    await watches.world.run(6_000);
    watches.isolated.clear();
    watches.slow.add(2).add(3);
    await watches.world.run(10_000);
    watches.slow.clear();
    const told = (await watches.hears(5 * minute)).flatMap((call) => call.split(", "));
    expect(told.sort()).toEqual(["+DiskFull node 1", "+DiskFull node 2"]);
  },
);

test("a node of the version before is watched, and never chosen to call", async () => {
  const watches = await Watches.start(({ older }) => older.add(1));
  watches.kill(1);
  expect(await watches.hears(5 * minute)).toEqual(["+NodeDown 1"]);
});

test("Alertmanager hears what fires every minute", async () => {
  const watches = await Watches.start((one) => (one.isAlertmanager = true));
  watches.kill(3);
  expect(await watches.hears(3.5 * minute)).toEqual(Array(3).fill("+NodeDown 3"));
});

test("without a webhook no timer runs before somebody looks, nor long after", async () => {
  const watches = await Watches.start((one) => (one.hasWebhook = false));
  expect(watches.world.timers).toBe(0);
  watches.fullDisks.add(3);
  const watch = watches.running.get(1)!;
  expect(await watch.alerts()).toMatchObject([{ name: "DiskFull", state: "pending" }]);
  await watches.world.run(minute);
  expect(await watch.alerts()).toMatchObject([{ name: "DiskFull", state: "firing" }]);
  await watches.world.run(61 * minute);
  expect(watches.world.timers).toBe(0);
});

test("a speaker that cannot evaluate the rules leaves the call to one that can", async () => {
  const watches = await Watches.start();
  watches.broken.add(1);
  watches.fullDisks.add(3);
  expect(await watches.hears(5 * minute)).toEqual(["+DiskFull node 3"]);
});

test("Alertmanager is reminded also while a node keeps answering late", async () => {
  const watches = await Watches.start((one) => (one.isAlertmanager = true));
  watches.fullDisks.add(2);
  await watches.hears(minute);
  for (let round = 0; round < 48; round += 1) {
    if (!watches.slow.delete(3)) watches.slow.add(3);
    await watches.world.run(5_000);
  }
  expect(watches.heard.length).toBeGreaterThan(1);
});

test("each rule has calls of its own, so one that the receiver refuses holds up no other", async () => {
  const watches = await Watches.start((one) => (one.refused = "DiskFull"));
  watches.fullDisks.add(2);
  watches.kill(3);
  expect(await watches.hears(5 * minute)).toEqual(["+NodeDown 3"]);
});

test("a group that falls back no further is shown with its lag of now, not that of the alert's start", async () => {
  const watches = await Watches.start();
  for (const seconds of [400, 500, 600, 700, 9_000, 8_000, 7_000, 6_000]) {
    watches.lagSeconds = seconds;
    await watches.world.run(minute);
  }
  const shown = watches.running.get(1)!.alerts();
  await watches.world.run(minute);
  expect((await shown)[0].summary).toContain("6000 seconds");
});

test.each([1, 3])(
  "a group's alert stays while a coordinator of node %d does not tell",
  async (id) => {
    const watches = await Watches.start();
    for (const seconds of [400, 500, 600, 700]) {
      watches.lagSeconds = seconds;
      await watches.world.run(minute);
    }
    expect(await watches.hears(0)).toEqual(["+ConsumerBehind"]);
    watches.lagSeconds = null;
    watches.partial.add(id);
    expect(await watches.hears(5 * minute)).toEqual([]);
    // The group is gone.
    watches.partial.clear();
    expect(await watches.hears(minute)).toEqual(["-ConsumerBehind"]);
  },
);

test("a group's alert stays while the age of what waits is not known", async () => {
  const watches = await Watches.start();
  watches.isGroupListed = true;
  for (const seconds of [400, 500, 600, 700]) {
    watches.lagSeconds = seconds;
    await watches.world.run(minute);
  }
  expect(await watches.hears(0)).toEqual(["+ConsumerBehind"]);
  watches.lagSeconds = null;
  expect(await watches.hears(5 * minute)).toEqual([]);
  watches.isGroupListed = false;
  expect(await watches.hears(minute)).toEqual(["-ConsumerBehind"]);
});

test("a coordinator that does not tell keeps only the alerts of groups", async () => {
  const watches = await Watches.start();
  watches.overdueSeconds = 1e6;
  expect(await watches.hears(20 * minute)).toEqual(["+BackupOverdue"]);
  watches.partial.add(1);
  watches.overdueSeconds = null;
  expect(await watches.hears(minute)).toEqual(["-BackupOverdue"]);
});
