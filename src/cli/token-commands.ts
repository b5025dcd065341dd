// The commands about tokens and OIDC providers: rows of the one table (commands.ts).

import type { Command } from "./commands.ts";

export const tokenCommands: readonly Command[] = [
  {
    name: "keys pair",
    positionals: ["NAME"],
    summary: "Make a key pair for signing tokens",
    about:
      "Writes a new Ed25519 pair to NAME.key (private) and NAME.pub. It asks no node and overwrites no file.",
    options: [],
    examples: [["rivulet keys pair shop-web", "then: keys add shop-web --public shop-web.pub"]],
    load: async () => (await import("./signing-keys.ts")).makePair,
  },
  {
    name: "keys mint",
    positionals: ["NAME"],
    summary: "Mint a token with a signing key",
    about:
      "Prints a token that may do what --may says, as far as the ACLs of User:NAME allow it, and warns if the node\n" +
      "refuses it. With --audience (the cluster's id) it asks no node. Programs use mintToken() of the client.",
    options: ["url", "configFile", "privateKey", "subject", "may", "tokenTtlMs", "audience"],
    examples: [
      [
        `rivulet keys mint shop-web --subject ann --may '{"do":"read","topic":"orders","key":"ann"}'`,
        "one key",
      ],
    ],
    load: async () => (await import("./signing-keys.ts")).mint,
  },
  {
    name: "oidc add",
    positionals: ["NAME"],
    summary: "Trust an OIDC provider",
    about:
      "Its users are User:USER@NAME. With --audience its JWTs work as bearer tokens; with --client-id people log in to\n" +
      "the console by it. A client secret, if there is one, goes into RIVULET_OIDC_SECRET_NAME at each node.",
    options: ["url", "configFile", "issuer", "oidcClientId", "audience", "claim"],
    examples: [
      [
        "rivulet oidc add corp --issuer https://id.example.com --client-id rivulet",
        "single sign-on",
      ],
    ],
    load: async () => (await import("./oidc.ts")).addProvider,
  },
  {
    name: "oidc list",
    positionals: [],
    summary: "List OIDC providers",
    about: "Lists the providers that the cluster trusts.",
    options: ["url", "configFile", "json"],
    examples: [["rivulet oidc list", "name, issuer, client id, audience"]],
    load: async () => (await import("./oidc.ts")).listProviders,
  },
  {
    name: "oidc remove",
    positionals: ["NAME"],
    summary: "Remove an OIDC provider",
    about: "Ends the tokens and sessions of all its users. Their ACLs stay.",
    options: ["url", "configFile"],
    examples: [["rivulet oidc remove corp", "by its name"]],
    load: async () => (await import("./oidc.ts")).removeProvider,
  },
];
