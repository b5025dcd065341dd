// A partition's sweep goes on beside its uploads. Whole nodes in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

test.each(["list", "delete"] as const)("disks are freed while a sweep waits to %s", (request) => {
  using site = new TieredSite(1, 1);
  site.fill(30);
  site.untilEvicted();
  const dead = [...site.eu.objects.keys()];
  const send = site.eu[request].bind(site.eu) as (...given: unknown[]) => Promise<never>;
  const slow = spyOn(site.eu, request).mockImplementation((...given: unknown[]) =>
    site.time.sleep(10_000).then(() => send(...given)),
  );
  site.await(site.deleteBefore(site.broker, 60));
  site.run(1_000);
  site.fill(5);
  site.run(2_000);
  expect(site.offset("earliestLocal")).toBe(70);
  expect(slow.mock.calls.filter(([key]) => !key.includes("/nodes/"))).toHaveLength(1);

  slow.mockRestore();
  site.until("they are gone", () => dead.every((key) => !site.eu.objects.has(key)));
  site.run(1_000);
  site.readAll();
  // What came during that sweep is counted too.
  site.await(site.deleteBefore(site.broker, 70));
  site.until("the bucket is empty", () => site.keys === 0);
});
