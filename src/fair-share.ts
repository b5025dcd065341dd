// How many of a cluster's places one principal may have: never more than it leaves to the others.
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
  /** Counts those of the principal; only called when half are taken. */
  readonly own: () => number;
}

/** Throws the Fault policy_violation unless the principal may have one more. */
export function checkShare(principal: string, { noun, max, taken, own }: Places): void {
  if (taken >= max) throw new Fault("policy_violation", `A cluster may have ${max} ${noun}`);
  if (taken < max / 2 || principal === anonymous.principal || own() < max - taken) return;
  const detail = `A principal may have as many ${noun} as it leaves to others: ${principal} has ${own()}, and ${max - taken} are left`;
  throw new Fault("policy_violation", detail);
}
