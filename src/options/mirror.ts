// Options about mirrors: rows of the one table (table.ts).

import { flag, text, type Row } from "./option.ts";

export const mirrorOptions = {
  mirrorFrom: text("from", "URL", "A node of the source, or several parted by commas"),
  mirrorTopics: text(
    "topics",
    "REGEX",
    "Which topics, also future ones; it must match the whole name",
  ),
  fromTokenFile: text("from-token-file", "FILE", "Holds an API key of the source"),
  fromCa: text("from-ca", "FILE|sha256:HEX", "The source's authority"),
  skipAcls: flag("skip-acls", "Copy no ACLs: user names mean other people here"),
  backUrl: text("back-url", "URL", "Where the source reaches this cluster; the default is --url"),
  backTokenFile: text(
    "back-token-file",
    "FILE",
    "Holds an API key of this cluster, which the source gets and keeps",
  ),
  backCa: text("back-ca", "FILE|sha256:HEX", "This cluster's authority; the default is --ca"),
} as const satisfies Record<string, Row>;
