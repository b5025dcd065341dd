// Questions to another node and their answers, over the transport's `call` lane: forwarded requests, joins, reads.
//
// Promise: every call settles: with the answer, with the refusal that the other side threw or returned, or with a fault
// when time is over or the connection ends (sideEffects "none" when the call never left, else "unknown"). Limits on
// calls under way and on their bytes. Left to others: what a verb means (each has one handler).

export interface CallRequest {
  readonly to: number;
  /** What is asked, e.g. "append"; [a-z-]. */
  readonly verb: string;
  /** Plain data for msgpackr. */
  readonly head: unknown;
  /** The transport's from now on; with `release` borrowed until that is called, once. That may be after the call has settled: a
   *  node that answers nothing takes nothing either. */
  readonly body?: readonly Uint8Array[];
  readonly release?: () => void;
  /** Questions of one flow arrive in the order of call(). Left out: a short question may pass a long one. */
  readonly flow?: string;
  readonly timeoutMs: number;
  /** The time begins anew while a slow line brings its answer. A line that stalls is broken by the transport. */
  readonly isPatient?: boolean;
  /** For a change that, late, could undo a later one (expiring-calls.ts). It may be sent again, so not with `release` or `flow`. */
  readonly expires?: boolean;
  readonly signal?: AbortSignal;
}

export interface CallAnswer {
  readonly head: unknown;
  /** Owned by the caller. */
  readonly body: Uint8Array;
}

export interface IncomingCall {
  readonly from: number;
  readonly head: unknown;
  /** Owned by the handler. */
  readonly body: Uint8Array;
  /** The caller gave up or fell silent, or its connection ended. */
  readonly signal: AbortSignal;
}

export interface CallResult {
  readonly head: unknown;
  /** Borrowed until release(). */
  readonly body?: readonly Uint8Array[];
  readonly release?: () => void;
  /** It has not left this node: it was too large, its queue was full, or the connection had ended. */
  readonly onUnsent?: () => void;
}

export type CallHandler = (call: IncomingCall) => Promise<CallResult>;

export interface Calls {
  /** Rejects with a Fault alone: what the handler threw (code, detail, sideEffects, members), node_unreachable,
   *  request_timed_out, overloaded, shutting_down. */
  call(request: CallRequest): Promise<CallAnswer>;
  /** One handler a verb; an unknown verb is refused. */
  serve(verb: string, handler: CallHandler): void;
}
