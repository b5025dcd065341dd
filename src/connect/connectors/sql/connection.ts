// Where a database is, by a JDBC URL or the usual one, and the connection to it.

import { readFileSync } from "node:fs";
import type { ConnectionOptions } from "node:tls";
import { messageOf } from "../../../errors.ts";
import { unbracketed } from "../../../hosts.ts";
import { faultOf, int, password, text, type ConfigOf } from "../../config.ts";
import type { ConnectorContext } from "../../plugin.ts";
import { authoritySetting } from "../../remote.ts";
import type { Database, Server } from "./database.ts";

export const connectionSettings = {
  "connection.url": text({
    required: true,
    check: (url) => faultOf(() => placeOf(url)),
    doc: "jdbc:postgresql://HOST/DB, jdbc:mysql://HOST/DB, jdbc:mariadb://HOST/DB, or jdbc:sqlite:FILE below the nodes' --files folder. Of the parameters, sslmode, user and currentSchema count.",
  }),
  "connection.user": text({
    aliases: ["connection.username"],
    importance: "HIGH",
    doc: "Who connects.",
  }),
  "connection.password": password({ importance: "HIGH", doc: "That user's." }),
  "ssl.ca.location": authoritySetting,
  "query.timeout.ms": int({
    default: 60_000,
    min: 1,
    max: 86_400_000,
    importance: "LOW",
    doc: "The longest wait for the database's answer.",
  }),
};

export type ConnectionContext = ConnectorContext<ConfigOf<typeof connectionSettings>>;

type Place =
  | { readonly kind: "sqlite"; readonly path: string }
  | { readonly kind: "postgres" | "mysql"; readonly url: URL; readonly tls: TlsMode };

type TlsMode = "disable" | "prefer" | "require" | "verify-ca" | "verify-full";

/** By the words of PostgreSQL's, MySQL's and MariaDB's drivers. */
const tlsModes: Readonly<Record<TlsMode, RegExp>> = {
  disable: /^(disabled?|false)$/i,
  prefer: /^(allow|prefer(red)?)$/i,
  require: /^(required?|trust)$/i,
  "verify-ca": /^verify.ca$/i,
  "verify-full": /^(verify.(full|identity)|true)$/i,
};

/** Throws Error, whose message says what is wanted. */
function placeOf(given: string): Place {
  const bare = given.replace(/^jdbc:/, "");
  const path = /^(?:sqlite:|file:)(?:file:)?(?:\/\/)?([^?:][^?]*)$/.exec(bare)?.[1];
  if (path !== undefined) return { kind: "sqlite", path };
  const url = URL.parse(bare);
  if (url === null || !/^(postgres(ql)?|mysql|mariadb):$/.test(url.protocol) || url.hostname === "")
    throw new Error(
      "must be a URL of one PostgreSQL, MySQL or MariaDB server, or of a SQLite file",
    );
  if (url.password !== "" || url.searchParams.has("password"))
    throw new Error(
      "must not hold the password, which would be shown: put it in connection.password",
    );
  const [, word] = [...url.searchParams].find(([name]) => /^sslmode$/i.test(name)) ??
    [...url.searchParams].find(([name]) => /^(use)?ssl$/i.test(name)) ?? ["", "prefer"];
  const tls = (Object.keys(tlsModes) as TlsMode[]).find((mode) => tlsModes[mode].test(word));
  if (tls === undefined)
    throw new Error(`must have a sslmode of ${Object.keys(tlsModes).join(", ")}`);
  return { kind: url.protocol.startsWith("postgres") ? "postgres" : "mysql", url, tls };
}

/** The caller closes it. `access`: a file that is only read must be there. */
export async function openDatabase(
  context: ConnectionContext,
  access: "read" | "write",
): Promise<Database> {
  const { config } = context;
  const place = placeOf(config["connection.url"]);
  if (place.kind === "sqlite")
    return (await import("./sqlite.ts")).openFile(context.file(place.path), access);
  const { url, kind } = place;
  const server: Server = {
    host: unbracketed(url.hostname),
    port: Number(url.port || (kind === "postgres" ? 5432 : 3306)),
    database: decodeURIComponent(url.pathname.slice(1)),
    schema: url.searchParams.get("currentSchema"),
    user:
      config["connection.user"] ?? url.searchParams.get("user") ?? decodeURIComponent(url.username),
    password: config["connection.password"] ?? "",
    access,
    tls: tlsOf(place.tls, context),
    timeoutMs: config["query.timeout.ms"],
    world: context.world,
  };
  const { connect } =
    kind === "postgres" ? await import("./postgres.ts") : await import("./mysql.ts");
  try {
    return await connect(server).catch((thrown: unknown) => {
      if (place.tls !== "prefer" || !lacksTls(thrown)) throw thrown;
      return connect({ ...server, tls: null });
    });
  } catch (cause) {
    const cure = "See to connection.url, connection.user and connection.password";
    throw new Error(`Cannot connect to ${url.host}: ${messageOf(cause)}. ${cure}`, {
      cause,
    });
  }
}

/** pg's error for it is the only one without a code. */
function lacksTls(thrown: unknown): boolean {
  const { code } = thrown as { code?: string };
  return code === undefined || code === "HANDSHAKE_NO_SSL_SUPPORT";
}

function tlsOf(mode: TlsMode, context: ConnectionContext): ConnectionOptions | null {
  if (mode === "disable") return null;
  if (mode === "prefer" || mode === "require") return { rejectUnauthorized: false };
  const path = context.config["ssl.ca.location"];
  const ca = path === null ? undefined : readFileSync(context.file(path), "utf8");
  return mode === "verify-full" ? { ca } : { ca, checkServerIdentity: () => undefined };
}
