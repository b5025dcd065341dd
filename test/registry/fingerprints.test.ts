import { expect, test } from "bun:test";
import { FormatJobs } from "../../src/registry/format-jobs.ts";
import { registryLimits } from "../../src/registry/limits.ts";
import { RegistryState } from "../../src/registry/state.ts";
import { fingerprintsOf } from "../../src/registry/submission.ts";
import { systemWorld } from "../../src/world.ts";

test.each([
  ["once is read at the next call", 1, { begun: 2, known: [false, true, true, true] }],
  ["always is given up", Infinity, { begun: 3, known: [false, false, false, false] }],
])(
  "a version whose job runs out of time %s",
  async (_, failing, wanted) => {
    let begun = 0;
    const jobs = new FormatJobs({
      ...systemWorld,
      setTimer(ms, fire) {
        if (ms === registryLimits.jobMsMax && begun++ < failing) queueMicrotask(fire);
        return { cancel: () => undefined };
      },
    });
    const means = { state: new RegistryState(), formats: jobs.until(Infinity) };
    const content = { subject: "s", schemaType: "AVRO", schema: '"int"' } as const;
    const known: boolean[] = [];
    while (known.length < 4) known.push((await fingerprintsOf(means, content)) !== null);
    jobs.close();
    expect({ begun, known }).toEqual(wanted);
  },
  60_000,
);
