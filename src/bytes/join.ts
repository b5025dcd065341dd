// Pieces of bytes as one.

import { freeBytes } from "./free.ts";

export const lengthOf = (parts: readonly Uint8Array[]): number =>
  parts.reduce((sum, { length }) => sum + length, 0);

/** A copy in memory of its own, owned by the caller. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(lengthOf(parts));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Memory that was never touched takes up to 4 ms a megabyte in a virtual machine. */
const stepBytes = 1_048_576;

/** As one; the parts are used up. `step` is awaited after each megabyte. */
export async function joinInSteps(
  parts: readonly Uint8Array[],
  step: () => Promise<void>,
): Promise<Uint8Array> {
  if (parts.length === 1) return parts[0];
  const whole = new Uint8Array(lengthOf(parts));
  let [at, steppedAt] = [0, 0];
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
    freeBytes(part);
    if (at - steppedAt < stepBytes) continue;
    steppedAt = at;
    await step();
  }
  return whole;
}

/** Neighbours are joined while together they have no more bytes than this. */
const smallBytesMax = 1_024;

/** Appends `piece` to `pieces` so that their memory stays in proportion to their bytes. An array costs about 100 bytes
 *  however short it is, and a sender can cut a body into single bytes. */
export function appendPiece(pieces: Uint8Array[], piece: Uint8Array): void {
  const last = pieces.at(-1);
  if (last !== undefined && last.length + piece.length <= smallBytesMax)
    pieces[pieces.length - 1] = joinBytes([last, piece]);
  else pieces.push(piece);
}
