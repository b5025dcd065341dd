// Run on Deno by format-jobs.test.ts: prints how a job ends that outlasts its limit, with nobody there to end its Worker.

import process from "node:process";
import { WorkerPort } from "../../src/journal/worker-port.ts";
import type { FormatVerbs } from "../../src/registry/format-verbs.ts";

/** With the second of grace it leaves 1 ms. */
const jobMsMax = -999;
const port = new WorkerPort<FormatVerbs>("format-worker", jobMsMax);
const text = Array.from({ length: 10_000 }, (_, n) => `message M${n} {}`).join("");
const job = port.call("fieldNames", { type: "PROTOBUF", text, references: [] });
console.log(await job.then(() => "done", String));
process.exit();
