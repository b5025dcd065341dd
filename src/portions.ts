// A long list, taken a few items at a time.

/** The items in their order, `size` (>= 1) in each portion but the last. */
export function portions<T>(items: readonly T[], size: number): T[][] {
  const length = Math.ceil(items.length / size);
  return Array.from({ length }, (_, at) => items.slice(at * size, (at + 1) * size));
}
