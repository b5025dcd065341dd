// One table of codes for everything that can be refused or fail, shared by the HTTP door and the Kafka door.
//
// Three kinds of wrong: a bug throws Bug (assert.ts); a refusal that the protocol knows is a returned
// Refusal; a fault of disk or socket is a thrown Fault. Nothing ever branches on the text of a message.

/** What a caller may conclude about the effects of a request that failed. */
export type SideEffects = "none" | "unknown";

interface CodeRow {
  /** Kafka's error number; -1 where Kafka has no such error. */
  readonly kafka: number;
  readonly http: number;
  /** The same request may succeed later. */
  readonly retryable: boolean;
  /** A short human title, the same for every occurrence (RFC 9457). */
  readonly title: string;
}

const row = (kafka: number, http: number, retryable: boolean, title: string): CodeRow => ({
  kafka,
  http,
  retryable,
  title,
});

/** Every code, Kafka's name in lower snake case where one exists. */
export const codes = {
  //                               kafka http retryable title
  unknown_server_error: row(-1, 500, false, "Unexpected error"),
  offset_out_of_range: row(1, 416, false, "Offset out of range"),
  corrupt_message: row(2, 400, false, "Corrupt record batch"),
  unknown_topic_or_partition: row(3, 404, false, "Unknown topic or partition"),
  not_leader_or_follower: row(6, 503, true, "This node does not lead the partition"),
  request_timed_out: row(7, 504, true, "Request timed out"),
  message_too_large: row(10, 413, false, "Record or batch too large"),
  invalid_topic_exception: row(17, 400, false, "Invalid topic name"),
  not_enough_replicas: row(19, 503, true, "Not enough replicas"),
  topic_authorization_failed: row(29, 403, false, "Not authorized for the topic"),
  cluster_authorization_failed: row(31, 403, false, "Not authorized for the cluster"),
  unsupported_version: row(35, 409, false, "Another version of Rivulet is wanted"),
  invalid_timestamp: row(32, 400, false, "Invalid timestamp"),
  topic_already_exists: row(36, 409, false, "Topic already exists"),
  invalid_partitions: row(37, 400, false, "Invalid number of partitions"),
  invalid_replication_factor: row(38, 400, false, "Invalid replication factor"),
  invalid_replica_assignment: row(39, 400, false, "Invalid assignment of replicas"),
  invalid_config: row(40, 400, false, "Invalid configuration"),
  invalid_request: row(42, 400, false, "Invalid request"),
  policy_violation: row(44, 409, false, "Policy violation"),
  out_of_order_sequence_number: row(45, 412, false, "Sequence out of order"),
  invalid_producer_epoch: row(47, 412, false, "Producer fenced by a newer epoch"),
  invalid_txn_state: row(48, 409, false, "Invalid state of the transaction"),
  invalid_record: row(87, 400, false, "Invalid record"),
  unknown_topic_id: row(100, 404, false, "Unknown topic id"),
  fenced_leader_epoch: row(74, 409, true, "The leader epoch is over"),
  unknown_leader_epoch: row(75, 409, true, "The leader epoch is not known here yet"),
  unsupported_compression_type: row(76, 400, false, "Unsupported compression"),
  no_reassignment_in_progress: row(85, 409, false, "No replica is being moved"),
  // Coordinators and groups.
  offset_metadata_too_large: row(12, 400, false, "Metadata of an offset too large"),
  coordinator_load_in_progress: row(14, 503, true, "The coordinator is reading its log"),
  coordinator_not_available: row(15, 503, true, "No coordinator is available"),
  not_coordinator: row(16, 503, true, "This node does not coordinate the group"),
  illegal_generation: row(22, 409, false, "The generation is over"),
  inconsistent_group_protocol: row(23, 409, false, "The group speaks another protocol"),
  invalid_group_id: row(24, 400, false, "Invalid group id"),
  unknown_member_id: row(25, 409, false, "Not a member of the group"),
  invalid_session_timeout: row(26, 400, false, "Invalid session timeout"),
  rebalance_in_progress: row(27, 409, true, "The group is rebalancing"),
  group_authorization_failed: row(30, 403, false, "Not authorized for the group"),
  non_empty_group: row(68, 409, false, "The group has members"),
  group_id_not_found: row(69, 404, false, "Unknown group"),
  member_id_required: row(79, 409, true, "The member must join with the id that it was given"),
  group_max_size_reached: row(81, 409, false, "The group is full"),
  fenced_instance_id: row(82, 409, false, "Another member runs as this instance"),
  group_subscribed_to_topic: row(86, 409, false, "Members of the group read the topic"),
  unstable_offset_commit: row(88, 409, true, "A transaction has yet to decide the offset"),
  fenced_member_epoch: row(110, 409, false, "The member was fenced"),
  unreleased_instance_id: row(111, 409, true, "The instance has not left yet"),
  unsupported_assignor: row(112, 400, false, "Unsupported assignor"),
  stale_member_epoch: row(113, 409, true, "The member's epoch is over"),
  invalid_regular_expression: row(128, 400, false, "Invalid regular expression"),
  // Share groups.
  invalid_record_state: row(121, 409, false, "The lease is over"),
  share_session_not_found: row(122, 409, true, "Unknown share session"),
  invalid_share_session_epoch: row(123, 409, true, "The share session is in another epoch"),
  fenced_state_epoch: row(124, 409, true, "The group's offsets were set anew"),
  share_session_limit_reached: row(133, 503, true, "No room for another share session"),
  // Transactions.
  invalid_producer_id_mapping: row(49, 409, false, "The transactional id has another producer"),
  invalid_transaction_timeout: row(50, 400, false, "Invalid transaction timeout"),
  concurrent_transactions: row(51, 409, true, "The previous transaction is still ending"),
  transaction_coordinator_fenced: row(52, 409, false, "A newer coordinator has written here"),
  transactional_id_authorization_failed: row(53, 403, false, "Not authorized for the id"),
  producer_fenced: row(90, 409, false, "A newer producer has the transactional id"),
  transactional_id_not_found: row(105, 404, false, "Unknown transactional id"),
  transaction_abortable: row(120, 409, false, "The transaction must be aborted"),
  // Security.
  security_disabled: row(54, 409, false, "Auth is off"),
  authentication_failed: row(58, 401, false, "Not authenticated"),
  too_many_failed_logins: row(58, 429, true, "Too many failed logins"),
  resource_not_found: row(91, 404, false, "No such key, user or ACL"),
  duplicate_resource: row(92, 409, false, "It is already there"),
  unsupported_sasl_mechanism: row(33, 400, false, "Unsupported SASL mechanism"),
  illegal_sasl_state: row(34, 400, false, "SASL request out of order"),
  unacceptable_credential: row(93, 400, false, "Unacceptable user name or password"),
  delegation_token_not_found: row(62, 404, false, "Unknown delegation token"),
  delegation_token_owner_mismatch: row(63, 403, false, "Somebody else's delegation token"),
  delegation_token_request_not_allowed: row(64, 403, false, "No delegation tokens for this login"),
  delegation_token_authorization_failed: row(65, 403, false, "Not authorized for the user"),
  delegation_token_expired: row(66, 410, false, "The delegation token has expired"),
  invalid_principal_type: row(67, 400, false, "Invalid principal"),
  throttling_quota_exceeded: row(89, 429, true, "A quota is used up"),
  security_metadata_stale: row(-1, 503, true, "Keys and ACLs may be out of date here"),
  audit_log_unavailable: row(-1, 503, true, "The audit log cannot be written"),
  // Codes that Kafka does not have.
  job_not_found: row(-1, 404, false, "No such connector, app or query"),
  job_already_exists: row(-1, 409, false, "A connector, app or query has that name"),
  task_unavailable: row(-1, 503, true, "The task does not run now"),
  subscription_not_found: row(-1, 404, false, "No such subscription"),
  view_not_found: row(-1, 404, false, "No such view"),
  view_unavailable: row(-1, 503, true, "This node's copy of the view is not ready"),
  view_name_taken: row(-1, 409, false, "Another app has a view of that name"),
  state_mismatch: row(-1, 409, false, "The state was made by another version of the app"),
  state_too_large: row(-1, 422, false, "The query holds too much state"),
  input_changed: row(-1, 409, false, "An input topic is not the one that was read so far"),
  record_failed: row(-1, 422, false, "A record cannot be processed"),
  invalid_sql: row(-1, 400, false, "The statement cannot be run"),
  assertion_failed: row(-1, 417, false, "What ASSERT asks for is not so"),
  topic_is_mirrored: row(44, 409, false, "Another cluster owns the topic"),
  mirror_source_failed: row(-1, 409, false, "The other cluster does not answer, or refuses"),
  no_committed_offset: row(-1, 409, false, "The group has committed no offset"),
  record_not_found: row(-1, 404, false, "No record at that offset"),
  not_found: row(-1, 404, false, "No such route"),
  method_not_allowed: row(-1, 405, false, "Method not allowed"),
  request_body_timeout: row(-1, 408, true, "The body came too slowly"),
  topic_recreated: row(-1, 410, false, "The topic was deleted and made anew"),
  precondition_failed: row(-1, 412, false, "A condition does not hold"),
  expected_offset_mismatch: row(-1, 412, false, "The log end is elsewhere"),
  session_ahead_of_log: row(-1, 412, false, "The log has less than the session saw"),
  fence_mismatch: row(-1, 412, false, "Another fence token is set"),
  body_too_large: row(-1, 413, false, "Body too large"),
  unsupported_media_type: row(-1, 415, false, "Unsupported media type"),
  misdirected_request: row(-1, 421, false, "Unknown Host"),
  idempotency_key_reused: row(-1, 422, false, "Idempotency-Key was used with another body"),
  schema_violation: row(-1, 422, false, "A record does not fit the topic's schema"),
  schema_too_costly: row(-1, 422, false, "The schema takes too long over a record"),
  header_fields_too_large: row(-1, 431, false, "Header fields too large"),
  uri_too_long: row(-1, 414, false, "URL too long"),
  identity_provider_unavailable: row(-1, 503, true, "The OIDC provider cannot be used"),
  origin_not_allowed: row(-1, 403, false, "Origin not allowed"),
  receipts_not_read: row(-1, 408, false, "Receipts were not read"),
  too_many_idempotency_keys: row(-1, 503, true, "No room for another Idempotency-Key"),
  topic_being_deleted: row(5, 503, true, "A former topic of that name may still take writes"),
  stale_partition_count: row(-1, 503, true, "Partitions were added meanwhile"),
  overloaded: row(-1, 503, true, "Overloaded"),
  node_unreachable: row(-1, 503, true, "Another node cannot be reached"),
  region_cut_off: row(-1, 503, true, "This region cannot reach a majority"),
  wrong_cluster: row(-1, 409, false, "A node of another cluster"),
  wrong_node: row(-1, 409, false, "Another node than was asked for"),
  replaced_process: row(-1, 409, false, "A newer process runs as this node"),
  peer_authentication_failed: row(-1, 401, false, "A node did not prove that it belongs here"),
  shutting_down: row(-1, 503, true, "The node is stopping"),
  storage_full: row(56, 507, true, "No space left on the disk"),
  storage_failed: row(56, 507, false, "The disk failed"),
  tier_unavailable: row(56, 503, true, "The object store does not deliver"),
  storage_damaged: row(56, 500, false, "Stored data is damaged"),
} as const satisfies Record<string, CodeRow>;

export type Code = keyof typeof codes;

/** A refusal that the protocol knows: returned, never thrown. Nothing was appended unless sideEffects says so. */
export interface Refusal {
  readonly ok: false;
  readonly code: Code;
  /** Action, object, wanted, found; for a person. */
  readonly detail: string;
  readonly sideEffects: SideEffects;
  /** When to try again, ms; only with retryable codes. */
  readonly retryAfterMs?: number;
  /** Members that the code promises, e.g. expectedOffset and currentOffset (camelCase, JSON values). */
  readonly members?: Readonly<Record<string, unknown>>;
}

/** The answer of a call that has nothing to tell but that it worked. */
export type Done = { readonly ok: true } | Refusal;

/** Builds a Refusal without side effects. */
export function refuse(
  code: Code,
  detail: string,
  more: Partial<Pick<Refusal, "sideEffects" | "retryAfterMs" | "members">> = {},
): Refusal {
  return { ok: false, code, detail, sideEffects: "none", ...more };
}

/** The outcome of a request of which a part, or an earlier try, may have been applied. */
export const doubted = <T extends Done>(outcome: T): T =>
  outcome.ok ? outcome : { ...outcome, sideEffects: "unknown" };

/** A fault of disk, socket or worker: thrown. The cause is kept for the log. */
export class Fault extends Error {
  override readonly name = "Fault";
  readonly code: Code;
  readonly retryable: boolean;
  readonly sideEffects: SideEffects;
  readonly retryAfterMs: number | undefined;
  readonly members: Readonly<Record<string, unknown>>;

  constructor(
    code: Code,
    detail: string,
    more: {
      cause?: unknown;
      sideEffects?: SideEffects;
      retryAfterMs?: number | undefined;
      members?: Readonly<Record<string, unknown>>;
    } = {},
  ) {
    super(detail, more.cause === undefined ? undefined : { cause: more.cause });
    this.code = code;
    this.retryable = codes[code].retryable;
    this.sideEffects = more.sideEffects ?? "none";
    this.retryAfterMs = more.retryAfterMs;
    this.members = more.members ?? {};
  }
}

export const stoppingFault = (): Fault => new Fault("shutting_down", "The node is stopping");

export const isFull = (thrown: unknown): thrown is Fault & { code: "storage_full" } =>
  thrown instanceof Fault && thrown.code === "storage_full";

export const isDamaged = (thrown: unknown): thrown is Fault & { code: "storage_damaged" } =>
  thrown instanceof Fault && thrown.code === "storage_damaged";

export const messageOf = (thrown: unknown): string =>
  thrown instanceof Error ? thrown.message : String(thrown);

/** messageOf() where fetch() may have thrown. Deno says only "fetch failed", and the rest in the cause; Bun adds advice for programmers. */
export function fetchMessageOf(thrown: unknown): string {
  const reason = thrown instanceof TypeError ? (thrown.cause ?? thrown) : thrown;
  return messageOf(reason).split(". For more information")[0];
}

let report: ((thrown: unknown) => void) | null = null;
const reported = new WeakSet<Error>();

/** Who hears, in this process, of each Bug, and of each thrown value that refusalOf() hides from a caller. */
export function reportUnexpected(to: typeof report): void {
  report = to;
}

/** An error is told once, however many catch it. */
export function tellUnexpected(thrown: unknown): void {
  if (report === null || reported.has(thrown as Error)) return;
  if (thrown instanceof Error) reported.add(thrown);
  report(thrown);
}

/** False in tests and simulations: what is caught there to keep a node alive would go unnoticed. */
export const isUnexpectedReported = (): boolean => report !== null;

/** The refusal that tells a caller of a fault; a thrown value that is no Fault is `unknown_server_error`. */
export function refusalOf(thrown: unknown): Refusal {
  if (thrown instanceof Fault) {
    const { code, message, sideEffects, retryAfterMs, members } = thrown;
    const wait = retryAfterMs !== undefined && { retryAfterMs };
    return { ok: false, code, detail: message, sideEffects, members, ...wait };
  }
  tellUnexpected(thrown);
  const detail = "An unexpected error was logged by the node";
  return { ok: false, code: "unknown_server_error", detail, sideEffects: "unknown" };
}

/** Throws a refusal as a Fault. */
export function granted<T extends object | null>(outcome: T): Exclude<T, Refusal> {
  if (outcome !== null && "ok" in outcome && outcome.ok === false)
    throw faultOf(outcome as unknown as Refusal);
  return outcome as Exclude<T, Refusal>;
}

export function faultOf({ code, detail, sideEffects, retryAfterMs }: Refusal): Fault {
  return new Fault(code, detail, { sideEffects, retryAfterMs });
}

/** Whether this name of a system's error says that the process, or the machine, has no file descriptor left. */
export const isOutOfDescriptors = (errno: unknown): boolean =>
  errno === "EMFILE" || errno === "ENFILE";
