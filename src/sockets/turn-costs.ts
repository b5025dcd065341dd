// What the work of the ports costs, and how much of it one turn of the event loop takes (../turn-budget.ts).

/** What one turn may cost. */
export const costsMax = {
  /** A few milliseconds, so that the writes of hundreds of steady callers share one flush. */
  steady: 256,
  /** Of callers that come, leave, or send and get much: about a millisecond. */
  dear: 48,
  /** Of those who send more than can be kept; not of a turn but of `crowdingMs`. */
  crowding: 128,
} as const;

/** So they get 50 MB/s at the most, and less while memory is very short. Each read is a new buffer, and 125 MB of those
 *  are a full collection, however soon they are freed: a flood of unfinished bodies made two a second. */
export const crowdingMs = 10;

export const costs = {
  request: 1 / 4,
  /** The socket's first read follows, of whatever size. */
  open: 6,
  /** The same at an address that sends more than can be kept: 128 KB, as much as the kernel takes for a socket that is not read.
   *  A short first read gets it back: behind a proxy all have one address, and would have 400 connections a second between them. */
  crowdingOpen: 32,
  /** Its head is parsed, and it may begin a tail or a long poll. */
  firstRequest: 8,
  end: 4,
  /** A tail whose socket has room again may be sent megabytes. */
  drained: costsMax.dear / 4,
  /** A Kafka request that has waited behind another one of its connection and is no write, or the next few frames of a read. */
  sentAhead: 2,
  /** Of the records that a short page is made of, as they are stored. */
  pageByte: 1 / 2_048,
  /** A thousand records may take 8 KB, and a millisecond to become text. */
  pageRecord: 1 / 8,
  /** Of a head, a large read or an answer. */
  byte: 1 / 4_096,
  /** As many small chunks as are read in one call (chunked.ts). */
  chunks: costsMax.dear,
} as const;
