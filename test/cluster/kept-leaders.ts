// For tests of a node that stays cut off from a leader, as it does where no better connected voter can take over.

import { spyOn } from "bun:test";
import { Connectivity } from "../../src/cluster/connectivity.ts";

/** Until it is disposed of, no broken link moves a leadership. To be called before the cut. */
export function keepLeaders(): Disposable {
  return spyOn(Connectivity.prototype, "observe").mockReturnValue(undefined);
}
