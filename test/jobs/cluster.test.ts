import { expect, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { Supervisor } from "../../src/jobs/supervisor.ts";
import { startCluster } from "../../src/testing/index.ts";
import { connectAt, eventually, plugins } from "../connect/rest.ts";

test("any node answers for any task, and a drained node hands its own over", async () => {
  await using cluster = await startCluster({ jobs: { plugins } });
  const { put, task } = connectAt(cluster.node(2).url);
  await put("n", { "connector.class": "counter", topic: "n", until: 1e9, "pause.ms": 50 });
  const first = (await task("n", ({ report }) => "records" in report)).nodeId!;
  const other = cluster.node((first % 3) + 1);
  const jobs = await other.running!.jobs();
  const name = { kind: "connector", name: "n", task: 0 } as const;
  expect(await Array.fromAsync(jobs.ask(name, null))).toEqual([null]);
  expect(granted(await jobs.logs(name)).lines[0].message).toStartWith("Process");
  expect(await jobs.restart({ ...name, task: 1 })).toMatchObject({ code: "job_not_found" });
  const { spec } = granted(await jobs.get(name));
  expect(await jobs.put(spec, { ifRevision: null })).toMatchObject({ code: "job_already_exists" });
  expect(await jobs.put(spec, { ifRevision: 99 })).toMatchObject({ code: "precondition_failed" });

  const drained = await connectAt(other.url).ask(`PUT /v1/cluster/nodes/${first}/maintenance`, {
    mode: "restart",
  });
  expect(drained.status, drained.text).toBeLessThan(300);
  await task("n", ({ nodeId, report }) => nodeId !== first && "records" in report);
  const numbers = (await cluster.read("n")).map((record) => (record.json() as { n: number }).n);
  expect(numbers).toEqual(numbers.map((_, at) => at));
  // At a node that does not run it, too, a deletion waits for the task's end.
  using wants = spyOn(Supervisor.prototype, "want");
  granted(await (await cluster.node(first).running!.jobs()).delete(name));
  const ends = (wants.mock.contexts as Supervisor[]).map(({ done }) => Bun.peek.status(done));
  expect(new Set(ends)).toEqual(new Set(["fulfilled"]));
  await eventually(
    () => jobs.status(name),
    ({ ok }) => !ok,
  );

  // State folders and supervisors go by the first revision.
  const twins = ["a", "b"].map((twin) => ({ ...spec, name: twin, tasks: 0 }));
  const { specs } = granted(await jobs.change("connector", { basis: [], put: twins, remove: [] }));
  expect(specs[0].firstRevision).not.toBe(specs[1].firstRevision);
}, 120_000);
