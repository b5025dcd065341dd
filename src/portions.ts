// A long list, taken a few items at a time.

/** The items in their order, `size` (>= 1) in each portion but the last. */
export function portions<T>(items: readonly T[], size: number): T[][] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, at) => items.slice(at * size, (at + 1) * size));
}

/** The pieces in their order, as many in each portion as `max` allows, and at least one. */
export function* portionsWithin(
  pieces: Iterable<Uint8Array>,
  max: { readonly bytes: number; readonly pieces?: number },
): Generator<Uint8Array[]> {
  let some: Uint8Array[] = [];
  let bytes = 0;
  for (const piece of pieces) {
    if (some.length === max.pieces || (some.length > 0 && bytes + piece.length > max.bytes)) {
      yield some;
      [some, bytes] = [[], 0];
    }
    some.push(piece);
    bytes += piece.length;
  }
  if (some.length > 0) yield some;
}
