// SQL as a kind of job: a persistent query is a task, and a caller's statements are a transient one.

import type { Task, TaskContext } from "../../jobs/task.ts";
import { runTask } from "../../streams/runtime/task.ts";
import type { JobSpec } from "../../jobs/job.ts";
import type { PersistentQuery } from "../catalogue.ts";
import { persistentGraph } from "../run.ts";
import { environmentOf } from "./environment.ts";
import { exportTexts, type ExportQuestion } from "./exports.ts";
import { appOf } from "./stored-catalogue.ts";
import { adviseCompaction, runStatements, type WorkerQuestion } from "./worker-statements.ts";

export async function run(task: Task): Promise<void> {
  const spec = task.spec as JobSpec<PersistentQuery>;
  const environment = await environmentOf(task, spec.config.settings);
  await runTask({
    ...task,
    ...persistentGraph(spec.config, environment),
    app: appOf(spec),
    createTopics: false,
    changes: environment.changes,
    onError: environment.onError,
    report(report) {
      task.report({ ...report });
      const trouble = environment.takeTrouble();
      if (trouble !== null) task.warn("records", trouble);
      task.answer(async function* () {
        yield "started";
      });
    },
  }).catch(adviseCompaction);
}

export function transient(question: unknown, context: TaskContext): AsyncIterable<unknown> {
  const asked = question as WorkerQuestion | ExportQuestion;
  return "statements" in asked ? runStatements(asked, context) : exportTexts(asked, context);
}
