// Which partition a fetch begins with. The first may fill the fetch, so each must be first now and then, though nothing is
// remembered between two requests.

/** The list, begun at a place that follows from its offsets. Their sum is hashed: by itself, pages of 500 records would
 *  always choose the same one of 2, 4, 5 or 10 partitions. */
export function rotate<T>(list: readonly T[], offsetOf: (one: T) => number): readonly T[] {
  if (list.length < 2) return list;
  const sum = list.reduce((all, one) => all + offsetOf(one), 0);
  const spread = Math.imul(sum, 0x9e3779b1);
  const first = (Math.imul(spread ^ (spread >>> 15), 0x85ebca6b) >>> 8) % list.length;
  return [...list.slice(first), ...list.slice(0, first)];
}
