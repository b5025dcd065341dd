// What nodes ask each other about share groups: one verb, plain data, many partitions a call.
//
// Left to others: who asks (acquiring.ts, settling.ts, waits.ts), who answers (led-shares.ts).

import { refusalOf, type Refusal } from "../../errors.ts";
import type { AcquiredRecords, Wish } from "../../shares/acquisition.ts";
import type { Acknowledgement } from "../../shares/share-partition.ts";
import type { Place } from "../../shares/state-machine.ts";
import type { Calls } from "../../transport/calls.ts";
import type { Isolation } from "../broker.ts";
import type { Topic } from "../topics.ts";

export const shareVerb = "shares";
/** How long another node's answer to "acquire" is waited for, ms. */
export const acquireMs = 10_000;
/** The part of a lease for which further leaders, partitions and reads are waited for, once there are records. */
export const patience = 0.1;

export interface Demand extends Wish {
  readonly isolation: Isolation;
  readonly copiesRecord: boolean;
  readonly maxRecords: number;
  readonly maxBytes: number;
  /** "records": the batches hold what is leased and no more, unpacked. Else they are as they lie in the log, and with
   *  "whole batches" the last one is leased to its end. */
  readonly form: "records" | "batches" | "whole batches";
  /** So long it waits behind other requests, ms. Left out, and at older nodes: until its turn. */
  readonly lineMs?: number;
}

/** Of one partition. */
export interface Taken {
  readonly ok: true;
  /** Owned by the garbage collector. */
  readonly batches: readonly Uint8Array[];
  readonly acquired: readonly AcquiredRecords[];
  /** It stopped before it had looked at all that there is. Older nodes do not say. */
  readonly isCutShort?: boolean;
}

export interface PartitionAcks extends Place {
  readonly acks: readonly Acknowledgement[];
}

interface Exchanges {
  acquire: {
    question: {
      readonly groupId: string;
      readonly places: readonly Place[];
      readonly demand: Demand;
      /** The asker wants to hear, once, when a partition may have more. */
      readonly waits: boolean;
    };
    /** For the first of the places, until there was enough. */
    answer: { readonly outcomes: readonly (Taken | Refusal)[]; readonly process: string };
  };
  acknowledge: {
    question: {
      readonly groupId: string;
      readonly partitions: readonly PartitionAcks[];
      /** Those of one partition count all, or none. */
      readonly isAtomic: boolean;
    };
    /** Of each partition: whether each acknowledgement counted. */
    answer: { readonly outcomes: readonly (Counted | Refusal)[] };
  };
  /** The holder has gone. */
  release: {
    question: {
      readonly groupId: string;
      readonly places: readonly Place[];
      readonly holder: string;
    };
    answer: object;
  };
  /** Waits for share partitions that the asker wanted to hear of. `process`: another one after each start. */
  news: {
    question: { readonly waitMs: number };
    answer: { readonly keys: readonly string[]; readonly process: string };
  };
  /** What a node remembers of the group is out of date. */
  forget: {
    question: {
      readonly groupId: string;
      readonly what: "configs" | "offsets";
      /** Whose offsets; left out: all. */
      readonly places?: readonly Place[] | undefined;
    };
    answer: object;
  };
}

export interface Counted {
  readonly ok: true;
  readonly counted: readonly boolean[];
}

export type CallKind = keyof Exchanges;
export type Question<K extends CallKind> = { readonly kind: K } & Exchanges[K]["question"];
export type Answer<K extends CallKind> = { readonly ok: true } & Exchanges[K]["answer"];
export type AnyQuestion = { readonly [K in CallKind]: Question<K> }[CallKind];

/** Asks a node, this one too; only this one hears by `signal` that the asker has left. Never rejects. */
export type Ask = <K extends CallKind>(
  to: number,
  question: Question<K>,
  timeoutMs: number,
  signal?: AbortSignal,
) => Promise<Answer<K> | Refusal>;

export function asking(
  { calls, nodeId }: { readonly calls: Calls; readonly nodeId: number },
  answerHere: (question: AnyQuestion, signal?: AbortSignal) => Promise<unknown>,
): Ask {
  return async <K extends CallKind>(
    to: number,
    head: Question<K>,
    timeoutMs: number,
    signal?: AbortSignal,
  ) => {
    // Records that a slow line brings too late would be so at every delivery, and be given up unseen.
    const isPatient = head.kind === "acquire";
    try {
      const answer =
        to === nodeId
          ? await answerHere(head as AnyQuestion, signal)
          : (await calls.call({ to, verb: shareVerb, head, timeoutMs, isPatient })).head;
      return answer as Answer<K> | Refusal;
    } catch (thrown) {
      return refusalOf(thrown);
    }
  };
}

/** For records that nobody has seen: it was no delivery. */
export function returnsOf(taken: Taken | Refusal, holder: string): readonly Acknowledgement[] {
  return (taken.ok ? taken.acquired : []).map(({ firstOffset: first, lastOffset: last }) => {
    return { holder, first, last, type: "return" };
  });
}

/** Likewise of a whole answer. */
export function returnsOfAll(
  { groupId, places, demand }: Question<"acquire">,
  answer: Answer<"acquire"> | Refusal,
): Question<"acknowledge"> {
  const partitions = (answer.ok ? answer.outcomes : []).flatMap((taken, at) => {
    const acks = returnsOf(taken, demand.holder);
    return acks.length === 0 ? [] : { ...places[at], acks };
  });
  return { kind: "acknowledge", groupId, partitions, isAtomic: false };
}

export function placesOf({ state: { topicId }, partitions: length }: Topic): readonly Place[] {
  return Array.from({ length }, (_, partition) => ({ topicId, partition }));
}

/** Names a share partition. */
export function keyOf(groupId: string, { topicId, partition }: Place): string {
  return `${topicId}/${partition}/${groupId}`;
}
