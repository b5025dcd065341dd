// What the connections of a listener share (listener.ts makes it, connection.ts uses it).

import type { SlabPool } from "../bytes/slab.ts";
import type { Crowd } from "../sockets/crowd.ts";
import type { OffendersBudget } from "../sockets/duty-cycle.ts";
import type { UnderWay } from "../sockets/under-way.ts";
import type { UserAddresses } from "../sockets/user-addresses.ts";
import type { TurnBudget } from "../turn-budget.ts";
import type { Timer } from "../world.ts";
import type { AnswerRoom } from "./answer-room.ts";
import type { Dispatcher } from "./dispatcher.ts";
import type { Pressure } from "./pressure.ts";
import type { RequestRoom } from "./request-room.ts";
import type { Logins } from "./sasl/logins.ts";

export interface ConnectionParts {
  readonly dispatcher: Dispatcher;
  readonly slabs: SlabPool;
  readonly crowd: Crowd;
  readonly logins: Logins;
  /** Unsent answers. */
  readonly unsent: Crowd;
  readonly answerRoom: AnswerRoom;
  /** Requests until they are answered; one that has its room counts as long as it says it is. The last resort. */
  readonly incoming: Crowd;
  /** The objects of writes that have begun, and requests that a handler still has when their connections have ended. */
  readonly underWay: UnderWay;
  /** Where a request of so many bytes waits until it is read. */
  readonly roomFor: (bytes: number) => RequestRoom;
  /** Of new connections, and their first reads. */
  readonly newcomers: TurnBudget;
  /** The same at `userAddresses`. */
  readonly likelyUsers: TurnBudget;
  readonly userAddresses: UserAddresses;
  /** Of reads within a large request. */
  readonly largeReads: TurnBudget;
  /** Of requests that have come behind others. */
  readonly sentAhead: TurnBudget;
  /** In place of these. */
  readonly offendersBudget: OffendersBudget;
  /** Writes under way. */
  readonly pressure: Pressure;
  /** Monotonic ms. */
  readonly now: () => number;
  /** As World.defer. */
  readonly defer: (fn: () => void) => void;
  /** As World.setTimer. */
  readonly setTimer: (delayMs: number, fn: () => void) => Timer;
  /** Where HTTP is spoken. */
  readonly httpUrl: () => string;
  readonly say: (level: "warn" | "error", message: string, facts: object) => void;
}
