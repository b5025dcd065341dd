// Where the Durable Streams protocol is mounted; the door knows this much of it before it is loaded.

export const durableStreamsPath = "/compat/durable-streams";
