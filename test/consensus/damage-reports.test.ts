// What is remembered of damaged replicas for those who listen later.

import { expect, test } from "bun:test";
import { DamageReports } from "../../src/consensus/damage-reports.ts";
import { accusedReplica } from "../../src/consensus/replica-faults.ts";

test("a late listener hears only the last of a replica's repeated reports", () => {
  const reports = new DamageReports({} as never);
  const report = (nodeId: number, why: string) =>
    reports.found(accusedReplica("a/0", { nodeId, incarnation: 1 }, why), null);
  report(2, "it has lost entries");
  for (let minute = 1; minute <= 3; minute++) report(1, `no room in minute ${minute}`);
  const heard: string[] = [];
  reports.listen(({ fault }) => heard.push(fault.message.split(": ")[1]));
  expect(heard).toEqual(["it has lost entries", "no room in minute 3"]);
});
