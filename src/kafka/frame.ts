// The bytes of one request, from its first to its answer (connection.ts). A write lies in a slab, which the disk's thread sees.

import type { Slice } from "../bytes/slab.ts";
import type { Claim } from "./request-room.ts";

export interface Frame {
  slice: Slice;
  readonly isWrite: boolean;
  /** null: it takes no room. */
  claim: Claim | null;
  /** Monotonic ms at which the debt is paid that its client had when its turn came. */
  mutedUntil: number;
  /** It was whole before its session ended. */
  cameInTime: boolean;
  /** It has waited for a quota, or behind a request that did. */
  wasMuted: boolean;
}

export const isInSlab = ({ slice }: Frame): boolean => slice.slab >= 0;

export function move(frame: Frame, to: Slice): void {
  to.bytes.set(frame.slice.bytes);
  frame.slice.release();
  frame.slice = to;
}
