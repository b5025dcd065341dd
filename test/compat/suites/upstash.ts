// The tests of Upstash's client, as they are in its repository.

import { join } from "node:path";
import { checkOut, junitRows } from "../sources.ts";
import type { Suite } from "../suite.ts";

export const suite: Suite = {
  title: "@upstash/kafka 1.3.5",
  async run({ url, folder, only }) {
    const commit = "8c54ee4be5b70247190a20be712a61593b9d0a66";
    const source = checkOut(folder, "upstash/upstash-kafka", commit);
    for (const topic of ["green", "blue", "red"])
      await fetch(`${url}/v1/topics/${topic}`, { method: "PUT" });
    // A cluster's first consumer waits while two internal topics are made. On a crowded machine that is more than a test's 5 s.
    await fetch(`${url}/compat/upstash/consume/first/first/green?timeout=0`);
    const report = join(folder, `report-${process.pid}.xml`);
    const reported = ["--reporter=junit", `--reporter-outfile=${report}`];
    const chosen = only === undefined ? [] : ["-t", only];
    await Bun.spawn([process.execPath, "test", "pkg", ...reported, ...chosen], {
      cwd: source,
      env: {
        ...process.env,
        UPSTASH_KAFKA_REST_URL: `${url}/compat/upstash`,
        UPSTASH_KAFKA_REST_USERNAME: "anybody",
        UPSTASH_KAFKA_REST_PASSWORD: "anything",
      },
      stdout: "ignore",
      stderr: "ignore",
    }).exited;
    return junitRows(report);
  },
};
