// The one call between nodes that Durable Streams have: an append, passed on to the leader of its stream.

export const appendVerb = "stream-append";
