// JSON becomes objects of up to thirty times its bytes, and nobody knows how many before it is read: so a large body is taken
// for the worst until then, and counts for what it has become until its request's turn ends.
//
// Why: turns by bytes (turns.ts) let 120 bodies of 130 KB be read side by side, which took 250 MB. Reading is this one thread's
// work, so that fewer at a time are no slower.

import type { RouteContext } from "./route-context.ts";

/** Of all bodies under way: records, headers and their members, of 100 to 200 bytes each. */
export const objectsMax = 512 * 1_024;
/** `["a","b"],` is a header. */
const bytesPerObjectMin = 8;

/** Is told how many objects were kept. */
export type Weigh = (objects: number) => void;

/** Once, for a request that has a turn for its body. */
export async function takeObjectTurn(call: RouteContext, bytes: number): Promise<Weigh> {
  const { services, context } = call;
  const size = { bytes, weight: Math.ceil(bytes / bytesPerObjectMin), heldBytes: 0 };
  const free = services.objectTurns.now(bytes, size.weight);
  // What holds no bytes while it waits is never refused.
  const own = free ?? (await services.objectTurns.take(context.request.address, size))!;
  const ofBody = context.turn;
  context.turn = {
    end() {
      own.end();
      ofBody?.end();
    },
  };
  if (free === null) await call.step();
  return (objects) => own.weigh?.(objects);
}

/** A record is two, and each header one. */
export function objectsIn(records: readonly { readonly headers: readonly unknown[] }[]): number {
  return records.reduce((sum, { headers }) => sum + 2 + headers.length, 0);
}
