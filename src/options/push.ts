// Options about leases and subscriptions: rows of the one table (table.ts).

import { limits } from "../limits.ts";
import { flag, text, type Row } from "./option.ts";

const count = (flag: string, max: number, why: string) =>
  ({ ...text(flag, "N", why), kind: "integer", min: 1, max }) as const;
const time = (flag: string, why: string, max = 30 * 86_400_000) =>
  ({ ...text(flag, "TIME", why), kind: "duration", min: 0, max }) as const;

export const pushOptions = {
  pushAllow: {
    flag: "push-allow",
    env: "RIVULET_PUSH_ALLOW",
    kind: "list",
    form: "target",
    unit: "HOST",
    why: "A name, address or network that subscriptions may push to though it is not public, such as 127.0.0.1",
  },
  shareGroup: text("group", "GROUP", "The share group that holds its progress; default: its name"),
  leaseFrom: text("from", "WHERE", "Where a new group begins: earliest (default) or latest"),
  leaseRecords: count("max", 2_000, "At most so many records; default 10"),
  leaseFor: time("for", "How long the leases last from now; default: as the group says"),
  leaseWait: time("wait", "How long to wait for a first record, up to 30s", limits.waitMsMax),
  keyOrder: flag("key-order", "No record while an earlier one of its key is not done"),
  nackDelay: time("delay", "They come again after this at the earliest"),
  reject: flag("reject", "Give them up now, as dead letters"),
  reason: text("reason", "TEXT", "For the headers of the dead letter"),
  pushOrder: text("ordered", "HOW", "none (default), key or partition"),
  pushBatch: count("batch", 1_000, "Records of one request at most; default 100"),
  pushLinger: time("linger", "How long a batch that is not full waits for more"),
  pushConcurrency: count("concurrency", 64, "Requests at a time; default 4"),
  pushAttempts: count(
    "attempts",
    1_000,
    "Give a record up after so many; default: 10 with --dead-letter-topic, else never",
  ),
  deadLetterTopic: text("dead-letter-topic", "TOPIC", "Where records go that are given up"),
  pushFields: text("fields", "PATHS", "Only these members of JSON values, like id,address.city"),
  keepSecret: time("keep", "How long the secret before it signs too; default 1d"),
} as const satisfies Record<string, Row>;
