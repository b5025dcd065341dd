// The kinds of jobs, each with the module that its tasks run (task.ts). Modules are loaded in Workers only.

import type { TaskModule } from "./task.ts";

export type JobKind = "connector" | "app" | "sql";

export const kinds: Partial<Record<JobKind, () => Promise<TaskModule>>> = {
  sql: () => import("../sql/server/task.ts"),
  connector: () => import("../connect/runtime/connector-job.ts"),
  app: () => import("../streams/runtime/job.ts"),
};
