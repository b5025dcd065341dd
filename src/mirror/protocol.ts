// What a mirror asks its source, in MessagePack: { version, clusterId, verb, question }. Every verb may be repeated.
//
// Promise: both sides read the other's words field by field. Left to others: answering (source.ts), asking (remote.ts).

import { actions, resourceTypes } from "../authorize.ts";
import {
  bytes,
  flag,
  list,
  nullable,
  number,
  offset,
  oneOf,
  optional,
  pair,
  shape,
  text,
  upTo,
  type Reader,
} from "../broker/call-fields.ts";
import type { Acl } from "../security/acls.ts";
import type { Fingerprint } from "./fingerprints.ts";
import type { Endpoint, NewMirror } from "./tables.ts";

export const protocolVersion = 1;
/** Of one question, which then stays below 1 MiB. */
export const positionsMax = 1_000;
export const pollMs = 1_000;

const count: Reader<number> = (value, name) => Math.max(0, offset(value, name));
const short: Reader<string> = (value, name) => text(value, name).slice(0, 512);

const cluster = shape({ clusterId: short, url: short });
const sourceTopic = shape({
  name: text,
  originId: short,
  partitions: count,
  /** Those that differ from Kafka's defaults. */
  configs: list(pair(text, text)),
  /** null: the source owns it. */
  other: nullable(cluster),
  history: list(shape({ epoch: count, clusterId: short, offsets: list(count, 10_000) }), 8),
  /** Last stable offsets: so far a copy can get. */
  ends: nullable(list(count)),
  /** Acknowledged records may wait behind an open transaction. Older versions do not tell them. */
  highWatermarks: optional(list(count)),
});
/** One of the last records of a copy (divergence.ts). */
const sample = nullable(shape({ offset: count, timestamp: number }));
const fingerprint = shape<Fingerprint>({
  offset: count,
  timestamp: number,
  crc: number,
  isFleeting: flag,
});
const position = shape({
  topic: text,
  partition: count,
  offset: count,
  originId: text,
  /** Both of the last takeover in the asker's history. */
  epoch: count,
  clusterId: text,
  /** Labels of the nodes that will hold the records. */
  regions: list(nullable(text)),
  sample,
});
const page = shape<Page>({
  problem: nullable(short),
  batches: list(bytes),
  nextOffset: count,
  lastTimestamp: optional(offset),
  logStartOffset: count,
  follows: optional(fingerprint),
});
/** Of any type, for backups; a mirror takes those of topics and groups alone (acls.ts). */
export const acl = shape<Acl>({
  principal: text,
  host: text,
  operation: oneOf("all", ...actions),
  permission: oneOf("allow", "deny"),
  resourceType: oneOf(...resourceTypes),
  patternType: oneOf("literal", "prefixed"),
  name: text,
});
const endpoint = shape<Endpoint>({ urls: list(text), token: nullable(text), ca: nullable(text) });
const committed = shape({ topic: text, partition: count, offset: count, metadata: text });
const groups = list(shape({ groupId: text, offsets: list(committed) }));

/** `route`: "changes" needs alter on the cluster; "reads" shows what the caller may see. */
export const exchanges = {
  describe: {
    route: "reads",
    question: shape({ topics: text }),
    answer: shape({ clusterId: short, topics: list(sourceTopic) }),
  },
  fetch: {
    route: "reads",
    question: shape({ positions: list(position, positionsMax), waitMs: upTo(pollMs) }),
    answer: shape({ pages: list(page) }),
  },
  /** All by partition. `lasts`: the last records before `ends`, unless a sample differs. Older versions do not tell them. */
  compare: {
    route: "reads",
    question: shape({
      topic: text,
      samples: list(sample, 10_000),
      ends: optional(list(count, 10_000)),
    }),
    answer: shape({ differs: flag, lasts: optional(list(nullable(fingerprint), 10_000)) }),
  },
  /** Committed offsets in the topics, and ACLs (null: the caller may not see them). */
  clients: {
    route: "reads",
    /** `awaitsMarkers`: with the offsets of every transaction that is committed by now. `takesPart`: groups that cannot be
     *  read are left out, and do not fail the answer. `from`: only a page of the groups, by their ids from this one on.
     *  Older versions pass over all three. */
    question: shape<{
      topics: string;
      awaitsMarkers?: boolean | undefined;
      takesPart?: boolean | undefined;
      from?: string | undefined;
    }>({
      topics: text,
      awaitsMarkers: optional(flag),
      takesPart: optional(flag),
      from: optional(text),
    }),
    answer: shape({
      groups,
      /** Start offsets of share groups, and the groups that begin a topic at its earliest record. null: the source works in level 2. */
      shares: nullable(shape({ groups, fromEarliest: list(text) })),
      acls: nullable(list(acl)),
      /** Why groups or their last offsets may be missing; null: none is. */
      gap: nullable(short),
      /** `from` of the next page. null: this is the last, which alone has `acls` and `fromEarliest`. */
      next: nullable(text),
    }),
  },
  /** Makes the mirror of the other direction, unless it is there and works. */
  link: {
    route: "changes",
    question: shape({
      clusterId: text,
      mirror: shape<NewMirror>({ name: text, from: endpoint, topics: text, acls: flag }),
      /** Topics that its key must be allowed to read. Older versions pass over it. */
      needed: optional(list(text, positionsMax)),
    }),
    answer: shape<object>({}),
  },
  /** Gives up a topic. `ends`: null until its open transactions have ended. */
  release: {
    route: "changes",
    question: shape({
      topic: text,
      originId: text,
      epoch: count,
      to: cluster,
      mirror: short,
      /** As described: the topic is not given up with others, which the asker may refuse. Older versions pass over it. */
      configs: optional(list(pair(text, text))),
    }),
    answer: shape({ ends: nullable(list(count)) }),
  },
} as const;

export type Verb = keyof typeof exchanges;
export type RouteName = (typeof exchanges)[Verb]["route"];
export type Question<V extends Verb> = ReturnType<(typeof exchanges)[V]["question"]>;
export type Answer<V extends Verb> = ReturnType<(typeof exchanges)[V]["answer"]>;
export type SourceTopic = ReturnType<typeof sourceTopic>;
export type Position = ReturnType<typeof position>;
export interface Page {
  /** Why there is nothing; null: all is well. */
  readonly problem: string | null;
  /** Committed records alone. */
  readonly batches: readonly Uint8Array[];
  /** No other record lies below it. */
  readonly nextOffset: number;
  /** Of the batch that ends there, be it among `batches` or not. Older versions do not tell it. */
  readonly lastTimestamp?: number | undefined;
  readonly logStartOffset: number;
  /** The last record before the position, if one was found. Older versions do not tell it. */
  readonly follows?: Fingerprint | undefined;
}

export const envelope = shape({
  version: count,
  /** Which cluster is meant; null: whichever answers. */
  clusterId: nullable(text),
  verb: oneOf(...(Object.keys(exchanges) as Verb[])),
  question: (value: unknown) => value,
});
