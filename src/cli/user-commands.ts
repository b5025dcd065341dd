// The commands about SCRAM users and quotas: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

export const userCommands: readonly Command[] = [
  {
    name: "users add",
    positionals: ["NAME"],
    summary: "Add a user with a password, for Kafka's clients",
    about:
      "Lets User:NAME log in at the Kafka port by SCRAM-SHA-256, SCRAM-SHA-512 or PLAIN, and prints its password, once.\n" +
      "A user that exists gets a new password, which ends its connections. What it may do: rivulet acl add.",
    options: ["url", "configFile", "passwordStdin", "json"],
    examples: [
      ["rivulet users add billing", "with a random password"],
      ["cat password.txt | rivulet users add billing --password-stdin", "with your own"],
    ],
    load: async () => (await import("./users.ts")).addUser,
  },
  {
    name: "users list",
    positionals: [],
    summary: "List the users that have a password",
    about: "Lists the SCRAM users, also those that Kafka's tools made.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet users list", "name and mechanisms"]],
    load: async () => (await import("./users.ts")).listUsers,
  },
  {
    name: "users remove",
    positionals: ["NAME"],
    summary: "Remove a user's password",
    about: "Removes the password and ends the connections that used it. ACLs and API keys stay.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet users remove billing", "at once"]],
    load: async () => (await import("./users.ts")).removeUser,
  },
  {
    name: "quotas set",
    positionals: [],
    summary: "Limit the rates of a user or a client",
    about:
      "Sets rates a second, which each node counts over HTTP and Kafka together. Rates that are not named stay.",
    options: ["url", "configFile", "quotaUser", "quotaClient", "rates", "json"],
    examples: [
      ["rivulet quotas set --user billing --rate producer_byte_rate=1000000", "1 MB a second"],
      ["rivulet quotas set --client '<default>' --rate request_percentage=5", "for each client"],
    ],
    load: async () => (await import("./quotas.ts")).setQuota,
  },
  {
    name: "quotas list",
    positionals: [],
    summary: "List the quotas",
    about: "Lists the quotas. Where several fit a client, the most specific one holds.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet quotas list", "user, client, rates"]],
    load: async () => (await import("./quotas.ts")).listQuotas,
  },
  {
    name: "quotas remove",
    positionals: [],
    summary: "Remove a quota",
    about: "Removes all rates that were set with exactly this --user and --client.",
    options: ["url", "configFile", "quotaUser", "quotaClient", "json"],
    examples: [["rivulet quotas remove --user billing", "the defaults hold for it again"]],
    load: async () => (await import("./quotas.ts")).removeQuota,
  },
];
