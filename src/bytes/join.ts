// Pieces of bytes as one.

/** A copy in memory of its own, owned by the caller. */
export function joinBytes(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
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
