// One API of Kafka's protocol as a row: its number, its versions, what is asked and answered, and who answers.
//
// The tables of fields give the types of the handler, the functions that read and write each version (src/schema), and the
// row of ApiVersions. Left to others: which APIs there are (api-table.ts), sockets and order (connection.ts).

import type { Action, Caller, Resource } from "../authorize.ts";
import type { Slice } from "../bytes/slab.ts";
import type { Fields, Read, Write } from "../schema/field.ts";
import type { AnswerRoom } from "./answer-room.ts";
import type { Budget } from "./budget.ts";
import type { Session } from "./sasl/session.ts";
import type { Services } from "./services.ts";
import type { WaitingFetches } from "./waiting-fetches.ts";

/** One request, beside what it says. */
export interface Call {
  readonly services: Services;
  /** All that this program has, of whatever level. */
  readonly apis: readonly Api[];
  readonly api: Api;
  readonly version: number;
  readonly clientId: string | null;
  /** Whose share of the node's time and memory it takes: networkOf(caller.host). */
  readonly address: string;
  /** Address at which the client reached this node. */
  readonly reachedAt: { readonly host: string; readonly port: number };
  /** Whose requests are answered in order. */
  readonly connection: {
    /** The node has dropped it, with all that was unsent. */
    readonly isCutOff?: boolean;
    /** Settles when the latest request that it has begun is handed over, or is over. */
    readonly handedOver?: Promise<void>;
  };
  /** What answers of records may weigh. */
  readonly answerRoom: AnswerRoom;
  readonly waitingFetches: WaitingFetches;
  /** Aborted when nobody waits for the answer any more, or the node stops: then the answer is still sent. */
  readonly signal: AbortSignal;
  readonly session: Session;
  /** Who asks. */
  readonly caller: Caller;
  /** Whether the caller may do what it is about to do. Audited. */
  may(action: Action, resource: Resource): boolean;
  /** The same without a line in the audit log: for filtering lists, and for the first of two ways. */
  allows(action: Action, resource: Resource): boolean;
  /** Of the connection; whatever grows with a list of the request is spent from it. */
  readonly budget: Budget;
  /** The work is about so many elements more than the request lists: resolves when it may go on (long-requests.ts). */
  widen(elements: number): Promise<void> | undefined;
  /** What the reads bring; meanwhile it counts as work under way. */
  reading<T>(reads: Promise<T>): Promise<T>;
  /** Behind a wait for records: resolves when the work may go on. */
  resume(): Promise<void> | undefined;
  /** The answer is sent so much later, ms; meanwhile only its bytes are kept. */
  delayAnswer(ms: number): void;
  /** This write or commit has its place: the connection's next one may go on before this one is answered. */
  readonly handedOver: () => void;
  /** The request's memory around a view that was read of it; held as long as the handler works. */
  sliceOf(view: Uint8Array): Slice;
  /** `release` is called once, when the answer was sent or nobody takes it. */
  onSent(release: () => void): void;
}

/** null: this request has no answer. */
export type Answer<S extends Fields> = Write<S> | null;

export interface ApiOf<Q extends Fields, S extends Fields> {
  readonly key: number;
  /** As Kafka calls it. */
  readonly name: string;
  /** First and last that is answered. */
  readonly versions: readonly [number, number];
  /** First version that ApiVersions tells, when it is not the first that is answered. */
  readonly versionTold?: number;
  /** First version with compact lengths and tagged fields; Infinity: none. */
  readonly flexible: number;
  /** The first level that has it (src/levels.ts): below, it is neither told nor answered. Left out: every level. */
  readonly since?: number;
  /** Answered to a client that has not logged in. */
  readonly beforeLogin?: true;
  /** A few bytes may ask about all that a node or a group has: it counts as a long request (long-requests.ts). */
  readonly isSurvey?: true;
  /** What it could undo if it came late: it is given up when its client has left (leaving.ts). "transaction": without grace,
   *  for the client's next one may begin at once. */
  readonly mayUndo?: "change" | "transaction";
  readonly request: Q;
  readonly response: S;
  handle(request: Read<Q>, call: Call): Answer<S> | Promise<Answer<S>>;
}

/** Any API, as the dispatcher sees it. */
export type Api = ApiOf<Fields, Fields>;

/** Checks the handler against the tables. */
export function api<const Q extends Fields, const S extends Fields>(row: ApiOf<Q, S>): Api {
  return row;
}

/** Whether the cluster's level has an API or a feature. */
export function isInLevel(
  { name, since }: { readonly name: string; readonly since?: number },
  { broker }: Services,
): boolean {
  return since === undefined || broker.levels.writes(name, since);
}

/** Thrown by a handler: the connection ends without an answer, as Kafka's would. */
export class ConnectionEnd extends Error {
  override readonly name = "ConnectionEnd";
}
