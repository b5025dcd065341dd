import { expect, test } from "bun:test";
import { anonymous } from "../../src/authorize.ts";
import { granted } from "../../src/errors.ts";
import type { NewJob } from "../../src/jobs/job.ts";
import { jobLimits } from "../../src/jobs/jobs-log.ts";
import { startCluster } from "../../src/testing/index.ts";

test.each([
  ["jobs", { jobsMax: 8 }],
  ["characters", { allSpecsCharsMax: 800 }],
])("a principal has no more %s than it leaves to others", async (_, limits) => {
  const usual = { ...jobLimits };
  using _restored = { [Symbol.dispose]: () => void Object.assign(jobLimits, usual) };
  Object.assign(jobLimits, limits);
  await using cluster = await startCluster({ nodes: 1 });
  const jobs = await cluster.node(1).running!.jobs();
  const job = { kind: "sql", config: "x".repeat(98), tasks: 0, target: "running" } as const;
  const fill = async (principal: string): Promise<number> => {
    for (let count = 0; ; count++) {
      const next: NewJob = { ...job, name: `${principal}${count}`, principal };
      const put = await jobs.put(next, { ifRevision: null });
      if (!put.ok) return put.code === "policy_violation" ? count : -1;
    }
  };
  expect(await fill("User:eve")).toBe(4);
  expect(await fill("User:ann")).toBe(2);
  expect(await fill(anonymous.principal)).toBe(2);
  const { spec } = granted(await jobs.get({ kind: "sql", name: "User:eve0" }));
  granted(await jobs.put({ ...spec, target: "paused" }, { ifRevision: spec.revision }));
});
