// Run by no-descriptors.test.ts under a low limit of open files: a node starts its child processes, and has none left.

import { closeSync, openSync } from "node:fs";
import { devNull } from "node:os";
import type { Fault } from "../../src/errors.ts";
import { Child as JobChild } from "../../src/jobs/child.ts";
import { Child as PullChild } from "../../src/sql/pull/child.ts";
import { systemWorld } from "../../src/world.ts";

const taken: number[] = [];
try {
  for (;;) taken.push(openSync(devNull, "r"));
} catch {
  const [{ trace }, code] = await Promise.all([
    new JobChild(systemWorld, () => undefined).start({} as never, {} as never).ended,
    new PullChild([]).ask({} as never).catch((fault: Fault) => fault.code),
  ]);
  for (const fd of taken) closeSync(fd);
  console.log(JSON.stringify({ trace, code }));
}
