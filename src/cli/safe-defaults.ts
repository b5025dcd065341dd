// With which addresses, auth and TLS a node starts: one table, which `rivulet config` prints.
//
// Promise: no door that others can reach is open to all, or takes keys in plain text, unless a flag says so; an option
// that would do nothing is refused. Left to others: the peer port (peer-options.ts), the cluster's own mode
// (node/security.ts).

import { isIP } from "node:net";
import { parseAddress } from "../address.ts";
import { isThere } from "../file-presence.ts";
import { authorityFile } from "../node/data-folder.ts";
import type { Options } from "../options/table.ts";
import type { AuthOptions } from "../security/auth-mode.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import { secretOption } from "./secret-option.ts";

/** The first row that fits a door counts. --auth observe refuses nobody, so it is "none" here. */
export const safeDefaults = [
  { bind: "loopback", auth: "any", tls: "any", needs: null },
  { bind: "beyond", auth: "none", tls: "any", needs: "--insecure" },
  { bind: "beyond", auth: "on", tls: "none", needs: "--behind-proxy" },
  { bind: "beyond", auth: "on", tls: "on", needs: null },
] as const;

export interface Protection {
  /** By the flag, by an invitation, or because the data folder was secured before. */
  readonly isSecure: boolean;
  /** Left out: off. */
  readonly auth?: AuthOptions;
  /** Each door and its row. */
  readonly doors: readonly Door[];
}

interface Door {
  /** "--http 0.0.0.0:7480" */
  readonly given: string;
  readonly row: (typeof safeDefaults)[number];
}

/** Throws WrongUsage, and Fault storage_failed where the folder does not tell whether it was secured. */
export function protectionOf(call: Invocation): Protection {
  const { options } = call;
  const isSecure =
    options.secure || secretOption(call, "invite") !== null || isThere(authorityFile(options.data));
  const usual = isSecure ? "on" : "none";
  const mode = options.auth === "auto" ? usual : options.auth;
  const hasTls = isSecure || options.tlsCert !== null;
  const conflict = conflictIn(options, { isSecure, hasTls, mode });
  if (conflict !== undefined) throw new WrongUsage(conflict);
  const has = { auth: mode === "on" ? "on" : "none", tls: hasTls ? "on" : "none" };
  const doors = (["http", "kafka", "registry", "connect", "ksql", "s2"] as const).flatMap((name) =>
    doorOf(name, options, has),
  );
  for (const door of doors) refuseUnsafe(door, options);
  if (mode === "none") return { isSecure, doors };
  const { authStaleMsMax, auditRequired } = options;
  return {
    isSecure,
    doors,
    auth: { mode, auditRequired, staleMsMax: authStaleMsMax ?? undefined },
  };
}

function doorOf(
  name: "http" | "kafka" | "registry" | "connect" | "ksql" | "s2",
  options: Options,
  has: { readonly auth: string; readonly tls: string },
): Door[] {
  const address = parseAddress(options[name]);
  if (address === null) return [];
  const isProxied = name === "http" && options.behindProxy.length > 0;
  const door = { bind: address.loopback && !isProxied ? "loopback" : "beyond", ...has };
  const columns = ["bind", "auth", "tls"] as const;
  const row = safeDefaults.find((one) =>
    columns.every((c) => one[c] === "any" || one[c] === door[c]),
  )!;
  return [{ given: `--${name} ${options[name]}`, row }];
}

function refuseUnsafe({ given, row }: Door, { insecure, behindProxy }: Options): void {
  const reached = `${given} can be reached from beyond this machine`;
  if (row.needs === "--insecure" && !insecure)
    throw new WrongUsage(
      `${reached}, and whoever reaches it could read, write and delete everything.\n` +
        "With keys and TLS:             the same command with --secure\n" +
        (behindProxy.length > 0 ? "With keys, TLS by the proxy:   add --auth on\n" : "") +
        "If the network is yours alone: the same command with --insecure",
    );
  if (row.needs === "--behind-proxy" && behindProxy.length === 0)
    throw new WrongUsage(
      `${reached}, and keys would travel in plain text. Add one of these:\n` +
        "  --secure                          the cluster makes its own certificates\n" +
        "  --tls-cert FILE --tls-key FILE    you have a certificate\n" +
        "  --behind-proxy ADDRESS            a proxy ends TLS",
    );
}

function conflictIn(
  options: Options,
  {
    isSecure,
    hasTls,
    mode,
  }: { readonly isSecure: boolean; readonly hasTls: boolean; readonly mode: string },
): string | undefined {
  const { tlsCert, tlsKey, clientCa } = options;
  const secure = options.secure ? "--secure" : "--secure (by the data folder or an invitation)";
  const proxy = options.behindProxy.find((one) => !isNetwork(one));
  const conflicts: readonly (readonly [boolean, string])[] = [
    [isSecure && mode === "none", `${secure} does not go with --auth none`],
    [
      mode === "on" && options.insecure,
      `${isSecure ? secure : "--auth on"} does not go with --insecure`,
    ],
    [
      isSecure && options.peerTlsCert !== null,
      `${secure} makes the peer port's certificates. With --peer-tls-cert use --auth on instead`,
    ],
    [(tlsCert === null) !== (tlsKey === null), "--tls-cert and --tls-key are needed together"],
    [clientCa !== null && !hasTls, "--client-ca needs TLS: --secure, or --tls-cert and --tls-key"],
    [
      clientCa !== null && !("Bun" in globalThis),
      "--client-ca needs Bun: Deno cannot tell a client's certificate from a forged one",
    ],
    [mode === "none" && clientCa !== null, "--client-ca needs --auth on or --secure"],
    [mode === "none" && options.auditRequired, "--audit-required needs --auth on or --secure"],
    [
      mode === "none" && options.authStaleMsMax !== null,
      "--auth-stale-max needs --auth on or --secure",
    ],
    [proxy !== undefined, `--behind-proxy must be like 10.0.0.5 or 10.0.0.0/24, got "${proxy}"`],
  ];
  return conflicts.find(([holds]) => holds)?.[1];
}

function isNetwork(text: string): boolean {
  const [, address = "", bits = "0"] = /^([^/%]+)(?:\/(\d{1,3}))?$/.exec(text) ?? [];
  return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}
