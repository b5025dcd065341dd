// Options about credentials, API keys and ACLs: rows of the one table (table.ts).

import { actions } from "../authorize.ts";
import { flag, type Row } from "./option.ts";

const yearMs = 365 * 24 * 3_600_000;

export const accessOptions = {
  tokenFile: {
    flag: "token-file",
    env: "RIVULET_TOKEN_FILE",
    unit: "FILE",
    why: "Holds an API key or a token. Without it: the variable RIVULET_TOKEN, else local.key in the node's data folder",
  },
  description: { flag: "description", unit: "TEXT", why: "What the key is for" },
  ttlMs: {
    flag: "ttl",
    kind: "duration",
    min: 1_000,
    max: 100 * yearMs,
    unit: "TIME",
    why: "How long the key works, such as 90d; without it, until it is revoked",
  },
  graceMs: {
    flag: "grace",
    kind: "duration",
    default: "1h",
    min: 0,
    max: yearMs,
    unit: "TIME",
    why: "How long the old key still works",
  },
  allow: {
    flag: "allow",
    kind: "list",
    choices: [...actions, "all"],
    unit: "OPERATIONS",
    why: "What is allowed, separated by commas",
  },
  deny: {
    flag: "deny",
    kind: "list",
    choices: [...actions, "all"],
    unit: "OPERATIONS",
    why: "What is denied, whatever other ACLs allow",
  },
  aclTopics: {
    flag: "topic",
    kind: "list",
    unit: "PATTERN",
    why: "A topic's name, a prefix and *, or * for all",
  },
  aclGroups: {
    flag: "group",
    kind: "list",
    unit: "PATTERN",
    why: "Consumer groups, as in --topic",
  },
  aclTransactionalIds: {
    flag: "transactional-id",
    kind: "list",
    unit: "PATTERN",
    why: "Transactional ids, as in --topic",
  },
  aclCluster: flag("cluster", "The cluster itself"),
  aclHost: { flag: "from-host", unit: "IP", why: "Only for callers at this address" },
} as const satisfies Record<string, Row>;
