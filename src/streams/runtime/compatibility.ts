// Whether an app may go on from the state that an earlier version of it has left.

import { Fault } from "../../errors.ts";
import type { StateFile } from "./state-file.ts";
import type { ViewDefinition } from "./view-row.ts";

export interface Shape {
  /** See Graph.fingerprint(). */
  readonly fingerprint: string;
  /** See Graph.routes(). Left out with one shard, and by older builds. */
  readonly routes?: readonly string[] | undefined;
  readonly views: readonly ViewDefinition[];
}

/** Throws Fault `state_mismatch`, which names what differs. */
export function checkShape(app: string, { end, views }: StateFile, wanted: Shape): void {
  if (end === null) return;
  const [before, now] = [end, wanted].map(({ fingerprint, routes = [] }) =>
    fingerprint
      .split("\n")
      .filter(Boolean)
      .concat(end.routes === undefined ? [] : routes),
  );
  const differences = [
    ...before.filter((line) => !now.includes(line)).map((line) => `was  ${line}`),
    ...now.filter((line) => !before.includes(line)).map((line) => `is   ${line}`),
    ...wanted.views.flatMap((view) => viewDifference(view, views)),
  ];
  if (differences.length === 0) return;
  const advice = `Run \`rivulet apps reset ${app}\` to compute it again from what its inputs still hold, or give the app a new name`;
  throw new Fault(
    "state_mismatch",
    `Cannot run ${app} on the state of another version:\n  ${differences.join("\n  ")}\n${advice}`,
  );
}

function viewDifference(
  { name, columns }: ViewDefinition,
  stored: readonly ViewDefinition[],
): string[] {
  const before = stored.find((one) => one.name.toLowerCase() === name.toLowerCase());
  if (before === undefined) return [`the view ${name} is new, and would lack the rows so far`];
  const kept = columns?.slice(0, before.columns?.length);
  return JSON.stringify(kept) === JSON.stringify(before.columns)
    ? []
    : [`the view ${name} had other columns`];
}
