// Rivulet-Reached: the regions that have all records of a write with acks=all-regions.

import type { Appended } from "../../src/broker/broker.ts";
import type { Refusal } from "../../src/errors.ts";
import { headerNames } from "../contract/names.ts";
import type { RouteContext } from "./route-context.ts";

/** Left out where there is none. A write whose time ran out names those that it did reach. */
export function setReachedHeader(
  call: Pick<RouteContext, "setHeader">,
  outcomes: readonly (Appended | Refusal)[],
): void {
  const lists = outcomes.map(
    (one) => (one.ok ? one.reached : (one.members?.["reached"] as string[] | undefined)) ?? [],
  );
  const common =
    lists.at(0)?.filter((region) => lists.every((list) => list.includes(region))) ?? [];
  if (common.length > 0)
    call.setHeader(headerNames.reached, common.map(encodeURIComponent).join(","));
}
