// The one call between nodes that S2 has: an append, passed on to the leader of its stream.

export const appendVerb = "basin-append";
