// Where S2's API is mounted: a file of its own, so that the door knows it without loading the rest.

export const s2Path = "/compat/s2";
