// How many of a cluster's or a node's places one principal may have: never more than it leaves to the others.
//
// So one has half of them at the most, a second a quarter, and nobody needs to know how many principals there are. Where nobody
// logs in, all callers are one, who may have all.

import { anonymous } from "./authorize.ts";
import { Fault } from "./errors.ts";

interface Places {
  /** What they are for, in the plural. */
  readonly noun: string;
  readonly max: number;
  readonly taken: number;
  /** Counts those of the principal. checkShare() asks only when half are taken. */
  readonly own: () => number;
}

/** How many more the principal may have; 0 or more. */
export function shareLeft(principal: string, { max, taken, own }: Omit<Places, "noun">): number {
  const free = max - taken;
  return Math.max(0, principal === anonymous.principal ? free : Math.ceil((free - own()) / 2));
}

/** Throws the Fault policy_violation unless the principal may have one more. */
export function checkShare(principal: string, places: Places): void {
  const { noun, max, taken, own } = places;
  if (taken >= max) throw new Fault("policy_violation", `A cluster may have ${max} ${noun}`);
  if (taken < max / 2 || shareLeft(principal, places) > 0) return;
  const detail = `A principal may have as many ${noun} as it leaves to others: ${principal} has ${own()}, and ${max - taken} are left`;
  throw new Fault("policy_violation", detail);
}
