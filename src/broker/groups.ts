// Consumer groups as the doors call them: any node takes any request and finds who coordinates the group.

import type { Refusal } from "../errors.ts";
import type {
  AnswerOf,
  GroupQuery,
  ListedGroup,
  RequestKind,
  RequestOf,
} from "../groups/requests.ts";
import type { Where } from "./broker.ts";

export type {
  DescribedGroup,
  AnswerOf,
  FetchedOffset,
  GroupQuery,
  ListedGroup,
  OfTopic,
  PartitionOffset,
  RequestKind,
  RequestOf,
} from "../groups/requests.ts";

/** "here" and "own": what this node coordinates. "here" is one part of a client's list, and is refused where that would lack another. */
export type Scope = Where | "own";

export interface GroupVerbs {
  /** "here": answers for what this node coordinates, and refuses the rest with `not_coordinator`; only a question
   *  for committed offsets is passed on. A JoinGroup or SyncGroup waits for its group.
   *  Bytes in the request are the callee's from now on. */
  ask<K extends RequestKind>(
    request: RequestOf<K>,
    how: { readonly where: Where },
  ): Promise<AnswerOf<K>>;
  /** With a query: a page of each coordinator, one behind the other. */
  list(how: {
    readonly where: Where;
    readonly query?: GroupQuery;
  }): Promise<readonly ListedGroup[] | Refusal>;
  /** What this node coordinates, within seconds. `isPartial`: a coordinator refused or was silent, as one does that cannot commit,
   *  or some groups have none. */
  listOwn(): Promise<{ readonly groups: readonly ListedGroup[]; readonly isPartial: boolean }>;
  /** Names with configs of their own, where `list` would find the groups. */
  configured(how: { readonly where: Where }): Promise<readonly string[] | Refusal>;
  /** The node that coordinates the group; its partition's leader is elected when there is none. A node that is cut off guesses. */
  coordinatorOf(groupId: string): Promise<{ readonly ok: true; readonly nodeId: number } | Refusal>;
}
