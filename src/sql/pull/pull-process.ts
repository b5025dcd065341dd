// The child process that answers pull queries, one at a time.
//
// A query keeps this thread busy, in JavaScript or in SQLite, where nothing can interrupt it. So a second thread, from this
// same file, kills the process when it has too much memory or time: also when the node has died and cannot.

import { Buffer } from "node:buffer";
import { writeSync } from "node:fs";
import process from "node:process";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { pack } from "msgpackr";
import { workerUrl } from "../../program-files.ts";
import { systemWorld } from "../../world.ts";
import type { Reply, Request } from "./child.ts";

/** Places in the shared array: the number of the query that runs, or 0; its limits. */
const [running, timeMs, memoryMb] = [0, 1, 2];
const lookMs = 5;

const die = (): void => void process.kill(process.pid, "SIGKILL");
const megabytes = (): number => Math.ceil(process.memoryUsage.rss() / 1_048_576);

if (isMainThread) void serve().catch((thrown: unknown) => (writeSync(2, String(thrown)), die()));
else watch(workerData as Int32Array);

function watch(shared: Int32Array): never {
  for (;;) {
    Atomics.wait(shared, running, 0);
    const [query, began] = [Atomics.load(shared, running), systemWorld.monotonic()];
    if (query === 0) continue;
    while (Atomics.wait(shared, running, query, lookMs) === "timed-out") {
      const excess =
        megabytes() > shared[memoryMb]
          ? "memory"
          : systemWorld.monotonic() - began > shared[timeMs]
            ? "time"
            : null;
      if (excess === null) continue;
      writeSync(2, `[${excess}]`);
      die();
    }
  }
}

async function serve(): Promise<void> {
  const shared = new Int32Array(new SharedArrayBuffer(12));
  const watcher = new Worker(workerUrl("pull-process"), { workerData: shared });
  watcher.on("error", die);
  process.on("disconnect", die);
  // The second thread loads none of these.
  const [{ answer }, { Scanner }, { loadFunctions }, { SqlError }, { Copy }] = await Promise.all([
    import("./answer.ts"),
    import("./scan.ts"),
    import("../functions/plugins.ts"),
    import("../errors.ts"),
    import("../../views/copy.ts"),
  ]);
  if ("Deno" in globalThis) (await import("../../deno-chains.ts")).verifyChainsOnDeno();
  const functions = await loadFunctions(process.argv.slice(2));
  const scanner = new Scanner();
  const idleMb = megabytes();
  let count = 0;
  const enter = (query: number) => (
    Atomics.store(shared, running, query),
    Atomics.notify(shared, running)
  );
  process.on("message", (request: Request) => {
    shared.set([request.timeMs, idleMb + request.memoryMb], timeMs);
    enter(++count);
    let outcome: Reply["outcome"];
    try {
      const answered = scanner.inSnapshot(request.tables[0].path, (db) => ({
        ...answer(request, { functions, scan: (scan) => scanner.scan(scan) }),
        ...(request.copy !== undefined && { asOf: new Copy(db, request.copy).asOf }),
      }));
      outcome = { packed: Buffer.from(pack(answered)).toString("base64") };
    } catch (thrown) {
      outcome = {
        message: (thrown as Error).message,
        ...(thrown instanceof SqlError && { code: thrown.code }),
      };
    }
    enter(0);
    process.send!({
      outcome,
      isSwollen: megabytes() > idleMb + request.memoryMb / 2,
    } satisfies Reply);
  });
  process.send!("ready");
}
