// The demo's shop as data: what it writes, who reads it, and why each reader is where it is.

import type { NewRecord } from "../../edge/client/client.ts";

export interface ShopTopic {
  readonly name: string;
  readonly partitions: number;
  /** Records a second, on average. */
  readonly rate: number;
  /** Its nth record: the same in every run. */
  readonly record: (n: number) => NewRecord;
}

export interface ShopGroup {
  readonly name: string;
  readonly topics: readonly string[];
  /** Where it stands when the demo begins. */
  readonly behindMs: number;
  /** Seconds of the log that it had worked off in a second until then. */
  readonly speed: number;
  /** It was behind in this partition only. */
  readonly hotPartition?: number;
  readonly members: number;
  /** Records a second that one member handles at most. */
  readonly rate: number;
}

const minuteMs = 60_000;
/** How far back the records reach when the demo begins. */
export const historyMs = 60 * minuteMs;

/** A record that is no JSON: the shop's consumers try it again and again. */
export const poisonPill = {
  topic: "mail.outbox",
  ageMs: 12 * minuteMs,
  record: { key: "c-1377", value: "<html><h1>502 Bad Gateway</h1></html>" },
} as const;

export const shopGroups: readonly ShopGroup[] = [
  // Fast enough for even partitions, but one customer makes one of them hot.
  {
    name: "billing",
    topics: ["orders"],
    behindMs: 170_000,
    speed: 0.74,
    hotPartition: 3,
    members: 3,
    rate: 5,
  },
  // Stuck at the poison pill.
  {
    name: "mailer",
    topics: [poisonPill.topic],
    behindMs: poisonPill.ageMs,
    speed: 0,
    members: 1,
    rate: 5,
  },
  // Its application does not run.
  {
    name: "warehouse-sync",
    topics: ["inventory"],
    behindMs: 25 * minuteMs,
    speed: 0,
    members: 0,
    rate: 0,
  },
  // Reads the history again, and catches up.
  {
    name: "ledger-replay",
    topics: ["payments"],
    behindMs: 35 * minuteMs,
    speed: 2,
    members: 1,
    rate: 6,
  },
  {
    name: "search-indexer",
    topics: ["orders", "inventory"],
    behindMs: 0,
    speed: 1,
    members: 1,
    rate: 500,
  },
];

const cities = ["Lisbon", "Oslo", "Austin", "Osaka", "Lyon", "Nairobi", "Quito", "Gdansk"];
const goods = ["linen shirt", "tea pot", "desk lamp", "rain coat", "notebook", "oak stool"];
const states = ["placed", "paid", "paid", "paid", "packed", "shipped", "shipped", "refunded"];
const pages = ["/", "/lamps", "/cart", "/tea", "/checkout"];

export const shopTopics: readonly ShopTopic[] = [
  {
    name: "orders",
    partitions: 6,
    rate: 10,
    record: (n) => ({
      key: hash(n) % 100 < 45 ? "c-1042" : customer(n),
      value: {
        id: orderId(n),
        state: pick(states, n * 3),
        total: total(n),
        currency: "EUR",
        item: pick(goods, n * 5),
        city: pick(cities, n * 7),
      },
      headers: [["source", pick(["web", "app", "app", "partner"], n * 11)]],
    }),
  },
  {
    name: "payments",
    partitions: 3,
    rate: 3,
    record: (n) => ({
      key: orderId(n * 3),
      value: { amount: total(n * 3), method: pick(["card", "card", "sepa", "wallet"], n) },
    }),
  },
  {
    name: "clicks",
    partitions: 4,
    rate: 6,
    record: (n) => ({
      key: `s-${hash(n) % 4_000}`,
      value: { path: pick(pages, n * 3), ms: hash(n * 5) % 900 },
    }),
  },
  {
    name: "shipments",
    partitions: 3,
    rate: 0.6,
    record: (n) => ({ key: orderId(n * 16), value: { to: pick(cities, n) } }),
  },
  {
    name: "inventory",
    partitions: 2,
    rate: 1.5,
    record: (n) => ({ key: pick(goods, n), value: { left: hash(n * 3) % 300 } }),
  },
  {
    name: poisonPill.topic,
    partitions: 1,
    rate: 0.8,
    record: (n) => ({ key: customer(n), value: { template: pick(["receipt", "shipped"], n * 3) } }),
  },
];

/** A factor on every rate, by the time since the demo began: waves, an outage 42 minutes before, a sale 20 minutes before. */
export function loadAt(elapsedMs: number): number {
  const minutes = elapsedMs / minuteMs;
  if (Math.abs(minutes + 42) < 1.5) return 0.02;
  const sale = 1.3 * Math.max(0, 1 - Math.abs(minutes + 20) / 5);
  return 1 + 0.12 * Math.sin(minutes * 1.3) + 0.2 * Math.sin(minutes * 11) + sale;
}

const orderId = (n: number): string => `o-${480_000 + n}`;
const customer = (n: number): string => `c-${1_000 + (hash(n * 13) % 900)}`;
const total = (n: number): number => (500 + (hash(n * 17) % 24_000)) / 100;
const pick = (list: readonly string[], n: number): string => list[hash(n) % list.length];

function hash(n: number): number {
  const spread = Math.imul(n + 1, 0x9e3779b1);
  return Math.imul(spread ^ (spread >>> 15), 0x2c1b3c6d) >>> 8;
}
