// The size of a majority. Left to others: who votes, and who counts as being there.

/** The fewest that are more than half of so many: 2 of 2, 2 of 3, 3 of 4. */
export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;
