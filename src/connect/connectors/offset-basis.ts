// A polling source's offset says in its member `by` what it was taken from: a value of one column means nothing in another.

import type { Position } from "../plugin.ts";

/** Throws Error unless the offset was taken by one of `fitting`, the first of which is the settings' own. One that does not
 *  say is trusted. `where`: its part of the source, for the message. */
export function checkBasis(
  offset: Position | null,
  fitting: readonly string[],
  where: string,
): void {
  const by = offset?.["by"] ?? null;
  if (by === null || fitting.includes(String(by))) return;
  throw new Error(
    `Cannot go on in ${where} by ${fitting[0]}: its offset was taken by ${by}. Put the settings back, or stop the connector and set offsets that fit, without "by": after a mere renaming, the same ones. If you delete them, it begins as a new connector does, which repeats or skips records`,
  );
}
