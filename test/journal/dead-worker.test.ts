// The thread that seals dies, whatever killed it: another one begins, and nobody waits for the dead one.

import { afterAll, beforeAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { WorkerPort } from "../../src/journal/worker-port.ts";
import { logIndex } from "../../src/quantities.ts";
import { systemWorld } from "../../src/world.ts";
import { entriesFrom, flatFile, rowsOf } from "./flat-file.ts";
import { FolderJournal, until } from "./folder-journal.ts";
import { libsqlBench } from "./segments-bench.ts";

// Real files and Workers on a machine that others use too.
setDefaultTimeout(60_000);

const RealWorker = globalThis.Worker;
const workers: { readonly url: string; readonly worker: Worker }[] = [];

beforeAll(() => {
  globalThis.Worker = class extends RealWorker {
    constructor(url: string | URL, options?: WorkerOptions) {
      super(url, options);
      workers.push({ url: String(url), worker: this });
    }
  };
});
afterAll(() => void (globalThis.Worker = RealWorker));

const compactors = () => workers.filter(({ url }) => url.includes("compactor-worker"));

/** Ended inside a statement, it would abort the process. It hears nothing behind a last call, whose answer is awaited. */
async function endBetweenCalls(worker: Worker): Promise<void> {
  worker.postMessage({ id: 0, verb: null }, []);
  worker.postMessage = () => undefined;
  await new Promise<void>((resolve) =>
    worker.addEventListener("message", ({ data }) => data.id === 0 && resolve()),
  );
  worker.terminate();
}

/** The pause before the next try is short here. */
const world = {
  ...systemWorld,
  setTimer: (ms: number, fn: () => void) => systemWorld.setTimer(Math.min(ms, 50), fn),
};

test("a compactor that has died is replaced, and what waited for it goes on", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20, world });
  const journal = await bench.open();
  const replica = bench.create("a/0");
  await bench.append(replica, { count: 40 });
  await bench.sealed();
  await endBetweenCalls(compactors().at(-1)!.worker);
  // More than the two full files that the writer may leave behind.
  for (let i = 0; i < 10; i++) {
    // Appends are refused, and do not wait, while full files cannot be sealed.
    await until(() => journal.healthState === "ok");
    await bench.append(replica, { count: 20 });
  }
  await until(() => journal.metrics()["files_sealed"] > 8);
  expect(compactors().length).toBe(2);
  expect(journal.metrics()["compactor_deaths"]).toBe(1);
  expect(journal.healthState).toBe("ok");
  expect((await bench.read(replica, 1)).length).toBe(240);
});

test("the sealed parts of a state that is being written outlive the compactor", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20, world });
  const journal = await bench.open();
  const replica = bench.create("a/0");
  const sealOneMore = async (): Promise<void> => {
    const before = journal.metrics()["files_sealed"];
    await bench.append(replica, { count: 20 });
    await until(
      () => journal.metrics()["files_sealed"] > before && journal.metrics()["files"] === 1,
    );
  };
  const first = { index: logIndex(1), number: 0, last: false, bytes: Uint8Array.of(7) };
  await bench.append(replica, { count: 2 });
  await journal.enqueue({ replica, state: first });
  await sealOneMore();
  await endBetweenCalls(compactors().at(-1)!.worker);
  await sealOneMore();
  await journal.enqueue({ replica, state: { ...first, number: 1, last: true } });
  expect([...(await journal.readState(replica, first))!.bytes]).toEqual([7]);
});

test("a job whose thread has died between two steps ends, though another thread began", async () => {
  const bench = libsqlBench();
  const { segments } = bench;
  await segments.open([]);
  bench.putFlat("wal", flatFile([rowsOf(3, entriesFrom(1, 100, 100_000))]));
  const logs = [{ log: 3, logId: "a/0", firstIndex: 1, lastIndex: 100, states: [] }];
  let steps = 0;
  const job = segments.write({ files: [{ name: "wal", endNumber: 2 }], logs }, async () => {
    if (++steps !== 2) return;
    compactors().at(-1)!.worker.terminate();
    await until(() => segments.dead);
    await segments.open([]);
  });
  expect(await job.catch((error: unknown) => error)).toMatchObject({ code: "storage_failed" });
  await bench.sweep();
});

test("a flat file that cannot be deleted does not end the process, and sealing goes on", async () => {
  await using bench = new FolderJournal({ fileRowsMax: 20, world });
  const journal = await bench.open();
  // A folder in its place refuses the deletion, as a failing disk does. The writer has the file open, and nothing will live in it.
  const first = join(bench.dir, "wal-0000000001");
  rmSync(first);
  mkdirSync(first);
  const replica = bench.create("a/0");
  await Promise.all([bench.append(replica, { count: 20 }), journal.drop(replica)]);
  await bench.append(bench.create("b/0"), { count: 20 });
  await until(() => journal.metrics()["files_sealed"] === 1);
  expect(journal.healthState).toBe("ok");
});

test("a thread that is closed twice at once ends, as at a stop while the catalogue is made again", async () => {
  const port = new WorkerPort("segment-reader-worker");
  await Promise.all([port.close(), port.close()]);
  expect(port.dead).toBe(true);
});
