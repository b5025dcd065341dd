// What the Durable Streams protocol refuses, with its statuses. Whatever the broker refuses stays a Fault.

/** Those of subscriptions are spelled as the protocol spells them, and the others alike. */
export const statuses = {
  INVALID_REQUEST: 400,
  WEBHOOK_URL_REJECTED: 400,
  TOKEN_INVALID: 401,
  STALE_EPOCH: 403,
  STREAM_NOT_FOUND: 404,
  SUBSCRIPTION_NOT_FOUND: 404,
  STREAM_EXISTS: 409,
  STREAM_CLOSED: 409,
  TOPIC_TAKEN: 409,
  SOURCE_DELETED: 409,
  CONTENT_TYPE_MISMATCH: 409,
  SEQUENCE_GAP: 409,
  SEQUENCE_CONFLICT: 409,
  SUBSCRIPTION_EXISTS: 409,
  ALREADY_CLAIMED: 409,
  NO_PENDING_WORK: 409,
  FENCED: 409,
  GONE: 410,
  PAYLOAD_TOO_LARGE: 413,
} as const;

export class Rejection extends Error {
  override readonly name = "Rejection";
  readonly code: keyof typeof statuses;
  /** What the protocol promises beside the code. */
  readonly members: Readonly<Record<string, unknown>>;

  constructor(code: Rejection["code"], message: string, members: Rejection["members"] = {}) {
    super(message);
    this.code = code;
    this.members = members;
  }
}

export const invalid = (message: string): Rejection => new Rejection("INVALID_REQUEST", message);

export const recordsGone = (): Rejection =>
  new Rejection("GONE", "The records at this offset were deleted");
