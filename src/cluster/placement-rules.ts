// The four placement configs, typed: a topic's own, else the cluster's defaults, else the table's (topic-configs.ts).
//
// The defaults lie in the metadata, not in a node's settings: nodes that disagreed would move replicas back and forth.

import type { ClusterState } from "./cluster-state.ts";
import { regionOf } from "./regions.ts";
import { effective, type ConfigValues } from "./topic-settings.ts";

export interface PlacementRules {
  /** auto: a region from three regions on, else a machine. */
  readonly survive: "auto" | "machine" | "region";
  /** Regions, the preferred one first; empty: where the writers are. */
  readonly leader: readonly string[];
  /** Regions that may hold a byte of it; null: all. */
  readonly only: readonly string[] | null;
  /** Regions that get a learner where they have no voter; auto: those that read much. */
  readonly readers: "auto" | "all" | readonly string[];
}

/** `configs`: a topic's overrides, checked. */
export function rulesOf(
  { placementDefaults }: Pick<ClusterState, "placementDefaults">,
  configs: ConfigValues,
): PlacementRules {
  const [survive, leader, only, readers] = ["survive", "leader", "only", "readers"].map((name) =>
    effective(`placement.${name}`, configs, placementDefaults),
  );
  const within = only === "all" ? null : only.split(",");
  // The cluster's defaults give way to a topic's own placement.only.
  const regions = (name: string, list: string): readonly string[] =>
    list
      .split(",")
      .filter(
        (region) =>
          name in configs || !("placement.only" in configs) || within?.includes(region) !== false,
      );
  return {
    survive: survive as PlacementRules["survive"],
    leader: leader === "auto" ? [] : regions("placement.leader", leader),
    only: within,
    readers:
      readers === "auto" || readers === "all"
        ? readers
        : readers === "none"
          ? []
          : regions("placement.readers", readers),
  };
}

/** Whether records may be stored at a place with that label. One without a label may be anywhere. */
export function allows({ only }: PlacementRules, label: string | null): boolean {
  return only === null || only.includes(regionOf(label) ?? "");
}
