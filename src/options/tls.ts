// The options that say who reaches a node and how: rows of the one table (table.ts).

import type { Row } from "./option.ts";

export const tlsOptions = {
  secure: {
    flag: "secure",
    env: "RIVULET_SECURE",
    kind: "flag",
    default: false,
    unit: "",
    why: "Require a key and TLS at every port, with certificates that the cluster makes and renews; the data folder remembers it",
  },
  insecure: {
    flag: "insecure",
    env: "RIVULET_INSECURE",
    kind: "flag",
    default: false,
    unit: "",
    why: "Allow an address beyond this machine: whoever reaches it may read, write and delete",
  },
  auth: {
    flag: "auth",
    env: "RIVULET_AUTH",
    kind: "choice",
    default: "auto",
    choices: ["auto", "none", "observe", "on"],
    unit: "auto|none|observe|on",
    why: "on: ACLs decide. observe: only for changes of the cluster, the rest is audited. auto: on with --secure, else none",
  },
  authStaleMsMax: {
    flag: "auth-stale-max",
    env: "RIVULET_AUTH_STALE_MAX",
    kind: "duration",
    min: 5_000,
    max: 604_800_000,
    unit: "TIME",
    why: "Refuse credentials once this node has not heard the controller for so long, e.g. 15m",
  },
  auditRequired: {
    flag: "audit-required",
    env: "RIVULET_AUDIT_REQUIRED",
    kind: "flag",
    default: false,
    unit: "",
    why: "Refuse what the audit log cannot record, instead of recording a gap",
  },
  tlsCert: {
    flag: "tls-cert",
    env: "RIVULET_TLS_CERT",
    unit: "FILE",
    why: "Your own certificate (PEM, intermediates behind it) for HTTP and Kafka; read again when it changes",
  },
  tlsKey: {
    flag: "tls-key",
    env: "RIVULET_TLS_KEY",
    unit: "FILE",
    why: "The key of that certificate (PEM)",
  },
  clientCa: {
    flag: "client-ca",
    env: "RIVULET_CLIENT_CA",
    unit: "FILE",
    why: "The authority (PEM) of clients' certificates: who shows one is User:SUBJECT. Bun only",
  },
  behindProxy: {
    flag: "behind-proxy",
    env: "RIVULET_BEHIND_PROXY",
    kind: "list",
    unit: "ADDRESS",
    why: "IP address or network of a proxy that ends TLS; only its Forwarded and X-Forwarded-For count",
  },
  ca: {
    flag: "ca",
    env: "RIVULET_CA",
    unit: "FILE|sha256:HEX",
    why: "The authority to trust for https: its PEM file, or the fingerprint that the node prints at its start",
  },
  invite: {
    flag: "invite",
    env: "RIVULET_INVITE",
    secret: true,
    unit: "TEXT",
    why: "Join with the line that `rivulet cluster invite` prints; implies --secure",
  },
  inviteFile: {
    flag: "invite-file",
    env: "RIVULET_INVITE_FILE",
    unit: "FILE",
    why: "A file that holds that line",
  },
} as const satisfies Record<string, Row>;

export const tlsOptionNames = Object.keys(tlsOptions) as readonly (keyof typeof tlsOptions)[];
