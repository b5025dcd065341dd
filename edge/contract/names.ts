// Names that travel: header fields, media types and the door's prefix, one spelling for server, client and documents.

/** The header fields that the client uses. They stand apart so that its bundle holds no others. */
export const clientHeaders = {
  idempotencyKey: "idempotency-key",
  expectedOffset: "rivulet-expected-offset",
  fence: "rivulet-fence",
  producerId: "rivulet-producer-id",
  producerEpoch: "rivulet-producer-epoch",
  producerSequence: "rivulet-producer-sequence",
  consistency: "rivulet-consistency",
  session: "rivulet-session",
  forward: "rivulet-forward",
  node: "rivulet-node",
  region: "rivulet-region",
  ageMs: "rivulet-age-ms",
  tookMs: "rivulet-took-ms",
  leader: "rivulet-leader",
  online: "rivulet-online",
  recordsExpired: "rivulet-records-expired",
} as const;

const otherHeaders = {
  contentType: "content-type",
  idempotencyReplayed: "idempotency-replayed",
  idempotencyExpires: "idempotency-expires",
  reached: "rivulet-reached",
  lastEventId: "last-event-id",
  traceparent: "traceparent",
  trace: "rivulet-trace",
  recordHeaders: "rivulet-headers",
  requestId: "rivulet-request-id",
  version: "rivulet-version",
  term: "rivulet-term",
  topicCreated: "rivulet-topic-created",
  nextOffset: "rivulet-next-offset",
  highWatermark: "rivulet-high-watermark",
  logStartOffset: "rivulet-log-start-offset",
} as const;

/** Header fields in lower case, as every runtime shows them. A bundler would keep a spread even where it is unused. */
export const headerNames = /* @__PURE__ */ Object.assign({}, clientHeaders, otherHeaders);

/** The values of Rivulet-Consistency. */
export const consistencyPattern = /^(local|leader|linearizable|bounded=[1-9][0-9]{0,5}[smh])$/;

/** Every header that begins so is Rivulet's own: one that a route does not know is refused. */
export const ownHeaderPrefix = "rivulet-";

export const mediaTypes = {
  json: "application/json",
  problem: "application/problem+json",
  bytes: "application/octet-stream",
  lines: "application/x-ndjson",
  batches: "application/vnd.rivulet.record-batch",
  text: "text/plain",
  html: "text/html; charset=utf-8",
  form: "application/x-www-form-urlencoded",
  events: "text/event-stream",
  metrics: "text/plain; version=0.0.4; charset=utf-8",
} as const;

/** Cadence of the tail, ms. A filtered tail tells where it is at most each `checkpointMs` while it passes records over. */
export const tailTimes = { commentMs: 15_000, retryMs: 1_000, checkpointMs: 1_000 } as const;
/** How server-sent events begin. No empty line behind it, nor behind a comment: httpx-sse and others would make a message without data of it. */
export const retryLine = (): string => `retry: ${tailTimes.retryMs}\n`;
