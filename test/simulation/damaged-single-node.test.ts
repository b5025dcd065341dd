// One whole node in virtual time, with --peer or without, and its metadata is damaged: it heals, or its advice works.

import { describe, expect, spyOn, test } from "bun:test";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Controller } from "../../src/cluster/controller.ts";
import { cutDamagedMetadata } from "../../src/cluster/damaged-metadata.ts";
import { Fault, refuse } from "../../src/errors.ts";
import { entryKinds, type Journal } from "../../src/journal/journal.ts";
import { Writer } from "../../src/journal/writer.ts";
// A start would load these in real time.
import "../../src/node/accept-loss.ts";
import "../../src/node/key-file.ts";
import * as folder from "../../src/node/data-folder.ts";
import { holdFile, metadataCopyFile } from "../../src/node/data-folder.ts";
import { localKeyFile } from "../../src/node/local-key.ts";
import type { NodeOptions } from "../../src/node/node.ts";
import { batchOf } from "../broker/batches.ts";
import { logStartOf, retainFor } from "./controller/retention.ts";
import { Site } from "./controller/site.ts";

const brokenOff = new Fault("storage_failed", "Broken off");
const secured = { auth: { mode: "on" } } as const;

/** Until it is disposed of, the disk has no room for the note of a hold. */
function refuseHold(dir: string) {
  const { writeWhole } = folder;
  return spyOn(folder, "writeWhole").mockImplementation((within, file, content) => {
    if (file === holdFile(dir)) throw Object.assign(new Error("No room"), { code: "ENOSPC" });
    writeWhole(within, file, content);
  });
}

/** The next start ends right behind the journal's first frame. */
function failOpening() {
  const begin = spyOn(Writer.prototype, "begin");
  return begin.mockImplementation(async function (this: Writer, rows) {
    begin.mockRestore();
    await this.begin(rows);
    throw brokenOff;
  });
}

/** With a record in the topic t. */
function singleNode(site: Site, kind: string) {
  const lines: string[] = [];
  const write = (...line: unknown[]) => void lines.push(JSON.stringify(line));
  const configure = (more: Partial<NodeOptions>): void => {
    site.configure = (options) => {
      const { peer: _, network: __, ...plain } = options;
      return {
        ...(kind === "with --peer" ? options : plain),
        log: { level: "info", write },
        ...more,
      };
    };
  };
  configure({});
  const node = site.add();
  /** Why it has failed; null: it serves. */
  const start = (more: Partial<NodeOptions> = {}): string | null => {
    configure(more);
    node.start();
    site.waitFor(() => node.broker !== null || node.failure !== null, 60_000);
    site.run(3_000);
    return node.broker === null ? node.failure!.message : null;
  };
  /** With such a write the disk learns what is committed. */
  const append = (topic: string) => {
    const appends = [{ topic, partition: 0, batch: batchOf("a") }];
    const request = { acks: "all", timeoutMs: 5_000, trusted: false, appends } as const;
    return site.await(Promise.resolve(node.broker!.records.produce(request)));
  };
  const create = (name: string): void => {
    site.await(node.broker!.topics.create({ name }));
    append(name);
  };
  const loseLastCommand = (): void => {
    node.kill();
    node.store.flip(node.store.entries().findLast((entry) => entry.kind === entryKinds.command)!);
  };
  /** In a flat file it would take a flush with it, which holds cleanup too. */
  const damageSealedCommand = (): void => {
    const longer = retainFor(site, node, { topic: "t", ms: 86_400_000 });
    for (const ms of [3_700_000, 3_700_000, 5_000]) {
      append("t");
      site.run(ms);
    }
    node.kill();
    node.store.flip(longer);
  };
  const cutLog = (): void => {
    node.broker!.controller.cutLog();
    site.run(1_000);
  };
  const names = () => node.broker!.controller.state.names.filter((name) => !name.startsWith("_"));
  expect(start()).toBeNull();
  create("t");
  const dir = join(site.dir, "1");
  const harms = { loseLastCommand, damageSealedCommand };
  return { node, dir, lines, start, append, create, cutLog, names, ...harms };
}

describe.each(["with --peer", "without --peer"])("a single node %s", (kind) => {
  test("goes on without its last command when a person accepts that, and keeps all records", () => {
    using site = new Site(1);
    const { node, lines, start, append, create, loseLastCommand, names } = singleNode(site, kind);
    create("u");
    const { topicId } = node.broker!.topics.named("u")!;
    append("t");
    loseLastCommand();
    expect(start()).toMatch(/was committed.*\n.* start once with --accept-loss$/);
    expect(start({ acceptLoss: true })).toBeNull();
    expect(lines.join()).toMatch(/last changes of metadata are given up/);
    expect(lines.filter((line) => line.includes("does not know this partition"))).toEqual([
      expect.stringContaining(topicId),
    ]);
    create("v");
    site.run(600_000);
    node.kill();
    expect(node.hasOrder).toBe(false);
    expect(start()).toBeNull();
    expect(names()).toEqual(["t", "v"]);
    expect(JSON.stringify(append("t"))).toContain('"baseOffset":2');
    node.kill();
    expect(node.replicas().find(({ logId }) => logId === `${topicId}/0`)).toMatchObject({
      nextOffset: 1,
    });
  });

  test.each(["in the middle", "last, and noted as committed", "in the last write"])(
    "deletes no record for want of a longer retention that was %s",
    (where) => {
      using site = new Site(1);
      const { node, lines, start, append, create } = singleNode(site, kind);
      const retain = (ms: number) => retainFor(site, node, { topic: "t", ms });
      const logStart = () => logStartOf(node, "t");
      const holds = () => node.broker!.warnings().some((one) => /delete nothing/.test(one));
      retain(60_000);
      const longer = retain(86_400_000);
      if (where === "in the middle") create("u");
      if (where !== "in the last write") append("t");
      node.kill();
      node.store.flip(longer);
      const acceptLoss = where !== "in the last write";
      if (acceptLoss)
        for (const _ of [0, 1]) expect(start()).toMatch(/start once with --accept-loss$/);
      expect(start({ acceptLoss })).toBeNull();
      site.run(900_000);
      expect(logStart()).toBe(0);
      expect(holds()).toBe(true);
      expect(lines.join()).toMatch(/Cleanup is held/);
      node.kill();
      expect(start()).toBeNull();
      site.run(900_000);
      expect(logStart()).toBeGreaterThan(0);
      expect(holds()).toBe(false);
    },
    30_000,
  );

  test("holds cleanup also where the start that found the loss has failed", () => {
    using site = new Site(1);
    const { node, start } = singleNode(site, kind);
    retainFor(site, node, { topic: "t", ms: 60_000 });
    const longer = retainFor(site, node, { topic: "t", ms: 86_400_000 });
    node.kill();
    node.store.flip(longer);
    const taken = new Fault("invalid_config", "The port is taken");
    expect(start({ serve: () => Promise.reject(taken) })).toMatch(/port is taken/);
    expect(start()).toBeNull();
    site.run(900_000);
    expect(logStartOf(node, "t")).toBe(0);
  }, 30_000);

  test.each(["takes", "refuses"])(
    "holds cleanup behind a start that broke off in the journal, where the disk %s the note",
    (how) => {
      using site = new Site(1);
      const { node, dir, start } = singleNode(site, kind);
      const longer = retainFor(site, node, { topic: "t", ms: 86_400_000 });
      node.kill();
      node.store.flip(longer);
      {
        using _room = how === "refuses" ? refuseHold(dir) : null;
        using _end = failOpening();
        expect(start()).toMatch(how === "refuses" ? /disk is full. Nothing is lost/ : /Broken off/);
      }
      expect(start()).toBeNull();
      expect(node.broker!.warnings().join()).toContain("delete nothing");
    },
  );

  test("gives up the disk's ballast for the note of a hold", () => {
    using site = new Site(1);
    const { node, dir, start } = singleNode(site, kind);
    const longer = retainFor(site, node, { topic: "t", ms: 86_400_000 });
    node.kill();
    node.store.flip(longer);
    using refusal = refuseHold(dir);
    const { disk } = node.store;
    const remove = disk.remove.bind(disk);
    disk.remove = (names) => {
      if (names.includes("ballast")) refusal.mockRestore();
      return remove(names);
    };
    expect(start()).toBeNull();
    expect(node.broker!.warnings().join()).toContain("delete nothing");
  });

  test("holds cleanup behind a start that gave up the last changes and failed early", () => {
    using site = new Site(1);
    const { node, dir, start, append } = singleNode(site, kind);
    const longer = retainFor(site, node, { topic: "t", ms: 86_400_000 });
    append("t");
    node.kill();
    node.store.flip(longer);
    expect(start()).toMatch(/start once with --accept-loss$/);
    // Or the note of that start would hide the lack of this one's.
    rmSync(holdFile(dir));
    const open = Controller.open.bind(Controller);
    using opening = spyOn(Controller, "open");
    // The first try finds that nobody gives the changes.
    opening.mockImplementationOnce(open).mockImplementationOnce(() => Promise.reject(brokenOff));
    expect(start({ acceptLoss: true })).toMatch(/Broken off/);
    expect(start()).toBeNull();
    expect(node.broker!.warnings().join()).toContain("delete nothing");
  });

  test("holds cleanup also where the start that passed over a command has failed early", () => {
    using site = new Site(1);
    const { node, start, damageSealedCommand } = singleNode(site, kind);
    damageSealedCommand();
    using submit = spyOn(Controller.prototype, "submit");
    submit.mockResolvedValueOnce(refuse("storage_full", "No room"));
    expect(start({ acceptLoss: true })).toMatch(/No room/);
    expect(start()).toBeNull();
    expect(node.broker!.warnings().join()).toContain("delete nothing");
  }, 60_000);

  test("passes over no command while the disk refuses the note of a hold", () => {
    using site = new Site(1);
    const { node, dir, start, damageSealedCommand } = singleNode(site, kind);
    damageSealedCommand();
    {
      using _room = refuseHold(dir);
      expect(start({ acceptLoss: true })).toMatch(/^Cannot note a loss.*No room/);
    }
    expect(start()).toMatch(/start once with --accept-loss$/);
    expect(start({ acceptLoss: true })).toBeNull();
    expect(node.broker!.warnings().join()).toContain("delete nothing");
  }, 60_000);

  test("keeps its cluster's id where the start that accepts a loss is the first to meet it", () => {
    using site = new Site(1);
    const { node, start, damageSealedCommand } = singleNode(site, kind);
    const { clusterId } = node.broker!.controller.state;
    damageSealedCommand();
    expect([start({ acceptLoss: true }), start()]).toEqual([null, null]);
    expect(node.broker!.controller.state.clusterId).toBe(clusterId);
  }, 60_000);

  test("does not come up open where a lost command had turned auth on", () => {
    using site = new Site(1);
    const { node, dir, start, append } = singleNode(site, kind);
    const { lastIndex } = node.broker!.controller.replica;
    node.kill();
    expect(start(secured)).toBeNull();
    for (const _ of [0, 1]) append("t");
    node.kill();
    for (const entry of node.store.entries())
      if (entry.kind === entryKinds.command && entry.index > lastIndex) node.store.flip(entry);
    for (const acceptLoss of [true, false])
      expect(start({ acceptLoss })).toMatch(/^Cannot start without --auth/);
    rmSync(localKeyFile(dir));
    expect(start()).toBeNull();
  });

  test("takes its damaged state from the copy, and loses nothing", () => {
    using site = new Site(1);
    const { node, start, append, create, cutLog, names } = singleNode(site, kind);
    node.kill();
    expect(start(secured)).toBeNull();
    cutLog();
    create("u");
    append("t");
    node.kill();
    node.store.flipStates();
    expect(start()).toMatch(/this cluster runs with --auth on/);
    expect(start(secured)).toBeNull();
    expect(names()).toEqual(["t", "u"]);
  });

  test.each(["missing", "older than the log"])(
    "refuses a damaged state whose copy is %s",
    (how) => {
      using site = new Site(1);
      const { node, dir, start, append, create, cutLog } = singleNode(site, kind);
      cutLog();
      const older = readFileSync(metadataCopyFile(dir));
      create("u");
      cutLog();
      for (const _ of [0, 1]) append("t");
      node.kill();
      node.store.flipStates();
      if (how === "missing") rmSync(metadataCopyFile(dir));
      else writeFileSync(metadataCopyFile(dir), older);
      expect(start({ acceptLoss: true })).toMatch(
        /is damaged\n.*metadata-copy.* Restore the folder/,
      );
    },
  );

  test("warns of lost flushes with advice, until its next start", () => {
    using site = new Site(1);
    const { node, start, append } = singleNode(site, kind);
    const warnings = () => node.broker!.warnings().filter((one) => /lost/.test(one));
    append("t");
    node.kill();
    node.store.loseFlush(node.store.entries().find(({ batchBytes }) => batchBytes > 0)!);
    expect(start()).toBeNull();
    expect(warnings()).toEqual([
      expect.stringContaining("A restart ends"),
      expect.stringContaining("delete nothing"),
    ]);
    node.kill();
    expect(start()).toBeNull();
    expect(warnings()).toEqual([]);
  });
});

test("a node joins one that took its state from the copy", () => {
  using site = new Site(1);
  const { node, start, append, cutLog } = singleNode(site, "with --peer");
  cutLog();
  for (const _ of [0, 1]) append("t");
  node.kill();
  node.store.flipStates();
  expect(start()).toBeNull();
  const newcomer = site.add();
  site.waitFor(() => newcomer.broker !== null, 60_000);
  expect(newcomer.broker?.controller.state.names).toEqual(["t"]);
});

test("the copy follows the cut by which a join takes damage out of the log", () => {
  using site = new Site(1);
  const { node, start, append, cutLog, names } = singleNode(site, "with --peer");
  cutLog();
  retainFor(site, node, { topic: "t", ms: 86_400_000 });
  const { controller } = node.broker!;
  const before = controller.replica.logStart.index;
  const flipped = new Fault("storage_damaged", "A bit has flipped");
  const damaged = { read: () => Promise.reject(flipped) } as unknown as Journal;
  expect(site.await(cutDamagedMetadata(controller, damaged))).toMatchObject({ ok: true });
  for (const _ of [0, 1]) append("t");
  expect(controller.replica.logStart.index).toBeGreaterThan(before);
  node.kill();
  node.store.flipStates();
  expect(start()).toBeNull();
  expect(names()).toEqual(["t"]);
});
