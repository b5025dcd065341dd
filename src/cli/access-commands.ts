// The commands about API keys, ACLs and the auth mode: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

const aclOptions = [
  "url",
  "configFile",
  "allow",
  "deny",
  "aclTopics",
  "aclGroups",
  "aclTransactionalIds",
  "aclCluster",
  "aclHost",
  "json",
] as const;

export const accessCommands: readonly Command[] = [
  {
    name: "keys add",
    positionals: ["NAME"],
    summary: "Make an API key, or add a signing key",
    about:
      "Prints a new API key of User:NAME, once. It works as a Bearer token over HTTP and as the password of SASL PLAIN.\n" +
      "It may do what the principal's ACLs allow (rivulet acl add); User:admin may do everything.\n" +
      "With --public it adds a signing key instead, whose holder mints tokens, and prints their audience.",
    options: ["url", "configFile", "description", "ttlMs", "publicKey", "maxTtlMs", "json"],
    examples: [
      ["rivulet keys add admin", "beside the node's data folder: the first key"],
      ["rivulet keys add billing --ttl 90d", "for a service"],
      ["rivulet keys add shop-web --public shop-web.pub --max-ttl 1h", "a signing key"],
    ],
    load: async () => (await import("./keys.ts")).addKey,
  },
  {
    name: "keys list",
    positionals: [],
    summary: "List keys",
    about: "Lists the keys without their secrets, which the cluster does not keep.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet keys list", "id, principal, expiry"]],
    load: async () => (await import("./keys.ts")).listKeys,
  },
  {
    name: "keys revoke",
    positionals: ["ID"],
    summary: "Revoke a key",
    about:
      "Revokes a key and ends what it has open. Nodes that did not confirm it are named.\n" +
      "With --subject, ID is the name of a signing key or an OIDC provider, and only that subject's tokens end.",
    options: ["url", "configFile", "subject", "json"],
    examples: [
      ["rivulet keys revoke 3f9a1c0b7e52d648", "by its id"],
      ["rivulet keys revoke shop-web --subject customer-1042", "the tokens of one customer"],
    ],
    load: async () => (await import("./keys.ts")).revokeKey,
  },
  {
    name: "keys rotate",
    positionals: ["ID"],
    summary: "Replace an API key without an outage",
    about:
      "Prints a new key with the same principal and lifetime. The old one expires after --grace.",
    options: ["url", "configFile", "graceMs", "json"],
    examples: [["rivulet keys rotate 3f9a1c0b7e52d648 --grace 1d", "both work for a day"]],
    load: async () => (await import("./keys.ts")).rotateKey,
  },
  {
    name: "acl add",
    positionals: ["NAME"],
    summary: "Allow or deny a principal something",
    about:
      "Adds an ACL of User:NAME for each operation on each resource. What no ACL allows is denied.\n" +
      "The name * is everybody who has logged in; callers without a credential are ANONYMOUS.\n" +
      "A denial for * holds for them too.",
    options: aclOptions,
    examples: [
      ["rivulet acl add billing --allow read --topic orders --group billing", "a consumer"],
      ["rivulet acl add shop --allow write,create --topic 'shop.*'", "a producer, by prefix"],
      ["rivulet acl add ANONYMOUS --allow read --topic status", "a public topic"],
    ],
    load: async () => (await import("./acl.ts")).addAcl,
  },
  {
    name: "acl remove",
    positionals: ["NAME"],
    summary: "Remove ACLs",
    about: "Removes what acl add with the same arguments adds. Tails and polls that needed it end.",
    options: aclOptions,
    examples: [["rivulet acl remove billing --allow read --topic orders", "exactly this one"]],
    load: async () => (await import("./acl.ts")).removeAcl,
  },
  {
    name: "acl list",
    positionals: ["[NAME]"],
    summary: "List ACLs",
    about: "Lists all ACLs, or those that name one principal.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet acl list billing", "those of User:billing"]],
    load: async () => (await import("./acl.ts")).listAcls,
  },
  {
    name: "auth whoami",
    positionals: [],
    summary: "Show who the node takes this command for",
    about: "Shows the principal of the credential that commands send, and the node's auth mode.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet auth whoami --token-file billing.key", "try a key"]],
    load: async () => (await import("./auth.ts")).whoAmI,
  },
  {
    name: "auth set",
    positionals: ["MODE"],
    summary: "Set the cluster's auth mode: none, observe or on",
    about:
      "A stricter mode holds at every node at once. A weaker one only lets nodes start with it: a running node never\n" +
      "checks less than its own --auth says.",
    options: ["url", "configFile"],
    examples: [["rivulet auth set on", "after observing: enforce the ACLs"]],
    load: async () => (await import("./auth.ts")).setAuth,
  },
];
