// One whole node in virtual time, whose disk loses one write, or a run of them: each in turn. Only what stood there may be missed,
// and no offset is given twice.
//
// Left out: zeros up to the file's end, which nothing tells from a write that a crash has cut off, and the newest checkpoint (test/node/accept-loss.test.ts).

import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { entryKindOf, rowKinds } from "../../src/journal/control-rows.ts";
import type { RowHead } from "../../src/journal/frame.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
// A start would load these in real time.
import "../../src/node/accept-loss.ts";
import "../../src/node/key-file.ts";
import { batchOf, valuesOf } from "../broker/batches.ts";
import { must } from "../broker/harness.ts";
import { fetchOffset, Writer, type Answer } from "../transactions/writer.ts";
import { Site } from "./controller/site.ts";

/** Whether a lost row is the one that made it. */
type IsIn = (head: RowHead) => boolean;

interface Written {
  readonly topic: string;
  readonly offset: number;
  readonly value: string;
  readonly isIn: IsIn;
}

class SingleNode {
  readonly machine;
  readonly records: Written[] = [];
  /** The last command that made or deleted each topic. */
  readonly commands = new Map<string, IsIn>();
  /** What else must work after each start. */
  goOn: ((start: number) => void) | null = null;
  /** Of the rows that lay on its disk when it was killed. */
  readonly kindsWritten = new Set<number>();
  readonly #site: Site;
  #acceptLoss = false;

  constructor(site: Site, kind: string) {
    this.#site = site;
    site.configure = (options) => {
      const { peer: _, network: __, ...plain } = options;
      const level = kind === "in level 3" && { program: { levels: [2, 3] as const } };
      const chosen = kind === "with --peer" ? options : plain;
      return { ...chosen, ...level, acceptLoss: this.#acceptLoss };
    };
    this.machine = site.add();
  }

  get broker() {
    return this.machine.broker!;
  }

  /** Follows the advice of a start that fails. */
  start(): void {
    const { machine } = this;
    machine.start();
    this.#site.waitFor(() => machine.broker !== null || machine.failure !== null, 60_000);
    const advice = machine.failure?.message ?? null;
    this.#acceptLoss = !this.#acceptLoss && advice?.endsWith("once with --accept-loss") === true;
    if (this.#acceptLoss) return this.start();
    expect(advice).toBeNull();
    this.#site.run(3_000);
  }

  change(verb: "create" | "delete", name: string): void {
    const { topics, controller } = this.broker;
    const index = controller.replica.lastIndex + 1;
    if (verb === "create") must(this.#site.await(topics.create({ name }))!);
    else must(this.#site.await(topics.delete(name))!);
    const log = controller.replica.number;
    this.commands.set(name, (head) => head.log === log && head.index === index);
  }

  append(topic: string, value: string): Written {
    const appends = [{ topic, partition: 0, batch: batchOf(value) }];
    const request = { acks: "all", timeoutMs: 5_000, trusted: false, appends } as const;
    const answer = this.#site.await(Promise.resolve(this.broker.records.produce(request)))!;
    const offset = granted(must(answer)[0]).baseOffset;
    const { log } = this.machine.store.entries().findLast(({ batchBytes }) => batchBytes > 0)!;
    const isIn: IsIn = (head) =>
      head.log === log && head.baseOffset === offset && head.offsetCount > 0;
    return { topic, offset, value, isIn };
  }

  write(...topics: string[]): void {
    for (const topic of topics) this.records.push(this.append(topic, `r${this.records.length}`));
  }

  /** A transaction in the topic t, and a group's offset. */
  transact(offset: number): void {
    const done = <A extends Answer>(work: Promise<A>) => must(this.#site.await(work)!);
    if (!this.broker.topics.named("t")) this.change("create", "t");
    const writer = new Writer((ask) => ask(this.broker), { transactionalId: "w", version: 2 });
    done(writer.init());
    done(writer.send("x"));
    done(writer.commitOffset("g", offset));
    done(writer.end("commit"));
    this.#site.run(1_000);
    expect(done(fetchOffset(this.broker, "g"))).toMatchObject({ offset });
    const [{ lastStableOffset, highWatermark }] = must(this.broker.records.bounds("t"));
    expect(lastStableOffset).toBe(highWatermark);
  }

  /** The value, or the code of the refusal. */
  read({ topic, offset }: Pick<Written, "topic" | "offset">): string {
    const positions = [{ topic, partition: 0, offset, maxBytes: 1 }];
    const request = { positions, maxBytes: 1, minBytes: 1, maxWaitMs: 0 };
    const [found] = valuesOf(
      this.#site.await(Promise.resolve(this.broker.records.fetch(request)))!,
    );
    return typeof found === "string" ? found : found[0];
  }
}

const histories: Record<string, (node: SingleNode, site: Site) => void> = {
  "in its first run"(node) {
    for (const name of ["a", "b", "gone"]) node.change("create", name);
    node.write("a", "gone", "a", "b", "gone", "a");
    node.change("delete", "gone");
    node.change("create", "c");
    node.write("c", "b", "b");
  },
  "after a restart"(node) {
    for (const name of ["a", "b", "gone"]) node.change("create", name);
    node.write("a", "gone", "b", "a");
    node.machine.kill();
    node.start();
    node.change("create", "c");
    node.write("a", "c", "c", "b");
    node.change("delete", "gone");
    node.write("c", "c");
  },
  "among saved states and deleted records"(node, site) {
    for (const name of ["a", "b", "c", "gone"]) node.change("create", name);
    node.append("a", "deleted");
    node.write("a", "b", "c", "a", "b");
    node.change("delete", "gone");
    must(site.await(node.broker.records.deleteRecords("a", 0, 1))!);
    node.write("c");
    site.await(node.broker.close().then(() => true));
  },
  "among transactions"(node) {
    for (const name of ["a", "b", "c", "gone"]) node.change("create", name);
    node.write("a", "b", "c");
    node.change("delete", "gone");
    for (const offset of [1, 2]) node.transact(offset);
    node.goOn = (start) => node.transact(10 + start);
  },
};

interface Loss {
  readonly lost: readonly RowHead[];
  /** Reads of lost records fail. Else they may be passed over. */
  readonly isNamed: boolean;
}

/** Starts twice: what the first start has found must outlast the file that showed it. */
function check(node: SingleNode, { lost, isNamed }: Loss): void {
  const entries = lost.filter(({ kind }) => entryKindOf(kind) !== null);
  const isLost = (isIn: IsIn) => entries.some(isIn);
  const topics = ["a", "b", "c"].filter((topic) => !isLost(node.commands.get(topic)!));
  const records = node.records.filter(({ topic }) => topics.includes(topic));
  for (const start of [1, 2]) {
    node.start();
    const warnings = node.broker.warnings().join();
    if (!isLost(node.commands.get("gone")!)) expect(node.broker.topics.named("gone")).toBeFalsy();
    for (const record of records) {
      const found = node.read(record);
      // A segment may have it too.
      if (found === "storage_damaged" && isLost(record.isIn)) expect(warnings).toContain("damaged");
      else if (isNamed || !isLost(record.isIn)) expect(found).toBe(record.value);
      else expect([record.value, undefined, "new1"]).toContain(found);
    }
    for (const topic of topics) {
      const fresh = { ...node.append(topic, `new${start}`), isIn: () => false };
      const given = records.filter((record) => record.topic === topic).map(({ offset }) => offset);
      expect(fresh.offset).toBeGreaterThan(Math.max(...given));
      records.push(fresh);
    }
    node.change("create", `after${start}`);
    node.goOn?.(start);
    node.machine.kill();
    for (const { heads } of node.machine.store.flushes())
      for (const { kind } of heads) node.kindsWritten.add(kind);
  }
}

/** Numbers of writes, from `first` up to before `end`. */
type Run = readonly [first: number, end: number];

/** Loses each run in turn, from the same folder. */
function sweep(kind: string, history: string, runsFrom: (first: number, all: number) => Run[]) {
  using site = new Site(1);
  const node = new SingleNode(site, kind);
  const { machine } = node;
  node.start();
  histories[history](node, site);
  machine.kill();
  machine.backUp();
  const folder = machine.copies.at(-1)!;
  const flushes = machine.store.flushes();
  const newest = flushes.findLastIndex(({ heads }) => heads[0].kind === rowKinds.checkpoint);
  expect(flushes.length).toBeGreaterThan(10);
  for (const [first, end] of flushes.flatMap((_, at) => runsFrom(at, flushes.length))) {
    if (first >= end || end > flushes.length || (first <= newest && newest < end)) continue;
    // A journal without any entry is refused as another cluster's.
    const left = [...flushes.slice(0, first), ...flushes.slice(end)].flatMap(({ heads }) => heads);
    if (!left.some(({ kind }) => entryKindOf(kind) === entryKinds.command)) continue;
    machine.replaceFolder(folder);
    const run = machine.store.flushes().slice(first, end);
    const isEnd = end === flushes.length;
    for (const { zero, garble } of run) (isEnd ? garble : zero)();
    const lost = run.flatMap(({ heads }) => heads);
    try {
      check(node, { lost, isNamed: run.length === 1 && !isEnd && kind !== "in level 3" });
      if (kind === "in level 3") expect([...node.kindsWritten]).not.toContain(rowKinds.lostTail);
    } catch (cause) {
      const rows = lost.map(({ log, kind: of, index }) => `log ${log} kind ${of} at ${index}`);
      throw new Error(`Writes ${first} to ${end - 1} were lost: ${rows.join(", ")}`, { cause });
    }
  }
}

for (const kind of ["with --peer", "without --peer", "in level 3"])
  test.each(Object.keys(histories))(
    `a single node ${kind} loses any one write %s, and nothing else`,
    (history) => sweep(kind, history, (first) => [[first, first + 1]]),
    120_000,
  );

test.each(Object.keys(histories))(
  "a single node loses two writes in a row %s, or all from any on, or those but the last",
  (history) =>
    sweep("without --peer", history, (first, all) =>
      [first + 2, all - 1, all].map((end) => [first, end]),
    ),
  240_000,
);

test.each([
  ["a mirror does not jump behind lost writes: its source has those records", 1, 2, [1, 0]],
  ["nor does it where a later write notes their commit", 1, 1, [1, 0]],
  ["a topic that is being handed over does", 0, 2, [1 + offsetsSkipped, offsetsSkipped]],
])("%s", (_, comparedEpoch, lostWrites, ends) => {
  using site = new Site(1);
  const node = new SingleNode(site, "without --peer");
  const copies = ["copy", "empty-copy"];
  node.start();
  for (const name of ["a", ...copies]) node.change("create", name);
  node.write("copy", "a", "copy", "a");
  for (const name of copies) {
    const { topicId } = node.broker.topics.named(name)!;
    const other = { clusterId: "other", url: "http://other" };
    const history = [{ epoch: comparedEpoch, clusterId: "other", offsets: [] }];
    const owner = { originId: topicId, epoch: 1, other, mirror: "m", history, wanted: null };
    const command = { topicId, partitions: 1, owner: { ...owner, revision: 1 } };
    must(site.await(node.broker.controller.submit({ kind: "setTopicOwner", ...command }))!);
  }
  node.machine.kill();
  const flushes = node.machine.store.flushes();
  const first = flushes.findIndex(({ heads }) => heads.some(node.records[2].isIn));
  for (const { zero } of flushes.slice(first, first + lostWrites)) zero();
  for (let start = 0; start < 2; start++) {
    node.start();
    const found = copies.map((topic) => {
      node.read({ topic, offset: 0 });
      return must(node.broker.records.bounds(topic))[0].highWatermark;
    });
    expect(found).toEqual(ends);
    node.machine.kill();
  }
});

test("a loss that holds the jump behind an earlier one gives no offset twice", () => {
  using site = new Site(1);
  const node = new SingleNode(site, "without --peer");
  node.start();
  node.change("create", "a");
  node.write("a");
  for (const loss of [1, 2, 3]) {
    node.write("a", "a");
    node.machine.kill();
    const flushes = node.machine.store.flushes();
    const newest = flushes.findLastIndex(({ heads }) => heads[0].kind === rowKinds.checkpoint);
    for (const { garble } of flushes.slice(loss === 1 ? -2 : newest + 1)) garble();
    node.start();
  }
  node.write("a");
  const offsets = node.records.map(({ offset }) => offset);
  expect(offsets).toEqual([...new Set(offsets)].toSorted((a, b) => a - b));
});
