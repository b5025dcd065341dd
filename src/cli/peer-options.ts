// The options of a cluster, checked together: what a node needs to talk to others, or what is missing.
//
// Promise: a peer port that others can reach is never open to whoever finds it; an option that would do nothing is
// refused; files are read once, and nothing is listened on. Left to others: joining (node/joining.ts), the port itself
// (src/transport), its certificates (start-tls.ts).

import { isWildcard, parseAddress, type Address } from "../address.ts";
import { readHint } from "../file-presence.ts";
import { optionTable, peerOptionNames, type Options } from "../options/table.ts";
import { isRegionName, placeName } from "../cluster/regions.ts";
import type { PeerOptions } from "../node/peering.ts";
import type { Invocation } from "./commands.ts";
import { WrongUsage } from "./failure.ts";
import type { Protection } from "./safe-defaults.ts";
import { secretOption } from "./secret-option.ts";

/** A shorter secret could be guessed from one frame that was overheard. */
const secretCharsMin = 16;

/** null: the node is alone. Throws WrongUsage. */
export function peerOptions(call: Invocation, { isSecure, auth }: Protection): PeerOptions | null {
  const { options } = call;
  if (options.peer === null) {
    const lone = peerOptionNames.find((name) =>
      Array.isArray(options[name]) ? options[name].length > 0 : options[name] !== null,
    );
    if (lone === undefined) return null;
    const { flag } = optionTable[lone];
    throw new WrongUsage(
      `--${flag} needs --peer HOST:PORT: the other nodes of the cluster must reach this one.\n` +
        `On one machine: --peer 127.0.0.1:7490`,
    );
  }
  const peer = addressOf(options.peer);
  if (peer.port === 0)
    throw new WrongUsage(
      "--peer needs a port of its own, not 0: the other nodes remember it over restarts",
    );
  if (options.durability === "os") throw forgetful();
  if (
    options.replaceNode !== null &&
    options.join.length === 0 &&
    secretOption(call, "invite") === null
  )
    throw new WrongUsage(
      "--replace needs --join URL, or an invitation of the cluster that has lost the member",
    );
  const secret = secretOf(call);
  const hasTls = hasTlsFiles(options) || isSecure;
  if (secret === null && !hasTls) {
    if (!peer.loopback) throw openToAll(options.peer, "from beyond this machine");
    if (auth !== undefined) throw openToAll(options.peer, "by every user of this machine");
  }
  return {
    listen: peer,
    join: options.join,
    ...(options.replaceNode === null ? {} : { replaces: options.replaceNode }),
    advertisePeer: advertisedPeer(peer, options),
    advertiseHttp: options.advertiseHttp,
    region: labelOf(call),
    ...machineIn(options, peer),
    secret,
    tls: null,
  };
}

function forgetful(): WrongUsage {
  return new WrongUsage(
    "--durability os is for a node that runs alone: after a power cut a member would not have what it acknowledged to\n" +
      "the others, and records that a majority has could be lost. With --peer leave it out, or say --durability full",
  );
}

function openToAll(peer: string, byWhom: string): WrongUsage {
  return new WrongUsage(
    `--peer ${peer} can be reached ${byWhom}, and whoever reaches it could become a member of the cluster.\n` +
      "Use keys, TLS and invitations:    --secure\n" +
      "or give every node one secret:    --cluster-secret-file FILE (for example: openssl rand -hex 32 > FILE)\n" +
      "or certificates of one authority: --peer-tls-cert FILE --peer-tls-key FILE --peer-tls-ca FILE",
  );
}

function addressOf(text: string): Address {
  const address = parseAddress(text);
  if (address === null) throw new WrongUsage(`An address must be HOST:PORT, got "${text}"`);
  return address;
}

/** null: the address that the port is bound to. */
function advertisedPeer(peer: Address, { advertisePeer }: Options): PeerOptions["advertisePeer"] {
  if (advertisePeer === null) {
    if (!isWildcard(peer.host)) return null;
    throw new WrongUsage(
      `--peer ${peer.host}:${peer.port} is every address of this machine; which one should the other nodes call?\n` +
        "Name it: --advertise-peer HOST:PORT",
    );
  }
  const told = addressOf(advertisePeer);
  if (told.port !== 0 && !isWildcard(told.host)) return { host: told.host, port: told.port };
  throw new WrongUsage(
    `--advertise-peer must be an address that other nodes can call, got "${advertisePeer}"`,
  );
}

function labelOf({ options, terminal }: Invocation): string | null {
  const label = options.region ?? (terminal.env["FLY_REGION"] || null);
  if (label === null) return null;
  const [region, ...zones] = label.split("/");
  if (isRegionName(region) && zones.length < 2 && zones.every((zone) => placeName.test(zone)))
    return label;
  throw new WrongUsage(
    `--region must have 1 to 64 letters, digits, ".", "_" or "-", then perhaps "/" and such a zone, and not be all, auto or none, got "${label}"`,
  );
}

/** Nodes on loopback that name no machine are a trial in three terminals: nobody need warn that they share a host. */
function machineIn({ machine }: Options, peer: Address): Pick<PeerOptions, "machine" | "kernel"> {
  if (machine !== null && !placeName.test(machine))
    throw new WrongUsage(
      `--machine must have 1 to 64 letters, digits, ".", "_" or "-", got "${machine}"`,
    );
  return { machine, kernel: machine === null && peer.loopback ? null : bootId() };
}

/** null: the system tells none. */
const bootId = (): string | null => readHint("/proc/sys/kernel/random/boot_id")?.trim() ?? null;

function secretOf(call: Invocation): string | null {
  const secret = secretOption(call, "clusterSecret");
  if (secret === null || secret.length >= secretCharsMin) return secret;
  throw new WrongUsage(
    `The cluster's secret must have ${secretCharsMin} characters or more, it has ${secret.length}`,
  );
}

function hasTlsFiles({ peerTlsCert, peerTlsKey, peerTlsCa }: Options): boolean {
  if (peerTlsCert === null && peerTlsKey === null && peerTlsCa === null) return false;
  if (peerTlsCert === null || peerTlsKey === null || peerTlsCa === null)
    throw new WrongUsage(
      "TLS between nodes needs all three: --peer-tls-cert, --peer-tls-key and --peer-tls-ca",
    );
  return true;
}
