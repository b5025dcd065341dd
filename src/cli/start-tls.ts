// From the options of `rivulet start` to the certificates of its ports. Loaded only where there is TLS.
//
// Promise: nothing is written; a node that joins knows the cluster's authority before it says anything secret.

import { isIP } from "node:net";
import { hostname, networkInterfaces } from "node:os";
import { domainToASCII } from "node:url";
import { addressText, isWildcard, parseAddress } from "../address.ts";
import { unbracketed } from "../hosts.ts";
import { ClusterTls } from "../node/cluster-tls.ts";
import { authorityFile, readOrNull } from "../node/data-folder.ts";
import { findAuthority, withPatience, type Joining } from "../node/joining.ts";
import type { Log } from "../node/logs.ts";
import type { NodeOptions } from "../node/node.ts";
import { advertisedHttp, type PeerOptions } from "../node/peering.ts";
import type { Options } from "../options/table.ts";
import { CertificateFiles } from "../tls/certificate-files.ts";
import { fingerprintOf, isSelfSigned, isValidFor, mayShareAuthority } from "../tls/certificate.ts";
import { parseInvitation, type Invitation } from "../tls/invitation.ts";
import { fetchAuthority, fetchTrusting } from "../tls/trust.ts";
import { systemWorld as world } from "../world.ts";
import type { Invocation } from "./commands.ts";
import { Failure, WrongUsage } from "./failure.ts";
import { secretOption } from "./secret-option.ts";

export interface StartTls extends Pick<NodeOptions, "tls" | "clusterTls"> {
  readonly peer: PeerOptions | null;
  /** Reads the operator's files again; left out: there are none. */
  readonly reload?: () => void;
}

interface Given {
  readonly isSecure: boolean;
  readonly peer: PeerOptions | null;
  readonly log: Log;
}

/** Throws WrongUsage, Failure, and Fault for files that cannot be used or a cluster that does not answer. */
export async function startTls(
  call: Invocation,
  { isSecure, peer, log }: Given,
): Promise<StartTls> {
  const { options } = call;
  const { data: dir, ca, join: urls } = options;
  const invitation = invitationOf(call);
  const fetch = ca === null || urls.length === 0 ? undefined : fetchTrusting(ca);
  const authority = isSecure
    ? await authorityOf(dir, invitation, { world, log, urls, fetch })
    : null;
  const clusterTls = isSecure
    ? new ClusterTls({ world, log, dir, names: namesOf(options), ca: authority })
    : undefined;
  const { doors, peers } = filesOf(options, peer, clusterTls);
  const files = [doors, peers].filter((one) => one !== null);
  for (const one of files) one.watch(world, log);
  const use = doors && options.tlsCert !== null ? namingOptions(doors.cert, options, peer) : [];
  if (use.length > 0)
    log.write("warn", "Clients are sent to an address that --tls-cert does not name", { use });
  const invited = isSecure ? { invitation } : {};
  return {
    clusterTls,
    tls: doors ?? clusterTls,
    peer: peer && { ...peer, ...invited, fetch, tls: peers ?? clusterTls ?? null },
    reload:
      files.length === 0 ? undefined : () => files.forEach((one) => one.reload(world.now(), log)),
  };
}

/** Those that are missing for the doors' certificate. What the operator advertises is believed: a proxy may end TLS there. */
export function namingOptions(
  cert: string,
  options: Pick<Options, "http" | "kafka" | "kafkaAdvertise" | "kafkaGateway">,
  peer: Pick<PeerOptions, "listen" | "advertisePeer" | "advertiseHttp"> | null,
): readonly string[] {
  const [http, kafka] = [parseAddress(options.http), parseAddress(options.kafka)];
  const isNamed = (host: string): boolean => isValidFor(cert, unbracketed(host));
  const use: string[] = [];
  if (kafka !== null && (options.kafkaAdvertise ?? options.kafkaGateway) === null) {
    // A client is told the IP address at which it came in, even if --kafka has a name.
    const any = kafka.loopback ? ["127.0.0.1", "::1"] : machineAddresses();
    const told = isIP(kafka.host) === 0 || isWildcard(kafka.host) ? any : [kafka.host];
    if (!told.some(isNamed)) use.push(`--kafka-advertise NAME:${kafka.port}`);
  }
  if (http !== null && peer?.advertiseHttp === null) {
    const url = URL.parse(
      advertisedHttp(peer, http, (peer.advertisePeer ?? peer.listen).host) ?? "",
    );
    if (url && !isNamed(url.hostname)) use.push(`--advertise-http https://NAME:${http.port}`);
  }
  return use;
}

/** The operator's own files. Throws Fault invalid_config, and WrongUsage. */
export function filesOf(
  options: Options,
  peer: Pick<PeerOptions, "secret"> | null,
  clusterTls?: ClusterTls,
) {
  const doors = { cert: options.tlsCert, key: options.tlsKey, clientCa: options.clientCa };
  const peers = { cert: options.peerTlsCert, key: options.peerTlsKey, ca: options.peerTlsCa };
  const files = {
    doors: (doors.cert ?? doors.clientCa) === null ? null : new CertificateFiles(doors, clusterTls),
    peers: peers.cert === null ? null : new CertificateFiles(peers),
  };
  const called = parseAddress(options.advertisePeer ?? options.peer ?? "");
  if (files.peers !== null && called !== null) files.peers.host = unbracketed(called.host);
  if (peer?.secret === null) keepAuthoritiesApart(files);
  return files;
}

/** Now, and at each reload of one port's files against those in use at the other. */
function keepAuthoritiesApart({
  doors,
  peers,
}: Record<"doors" | "peers", CertificateFiles | null>): void {
  if (doors === null || peers === null) return;
  const guard: CertificateFiles["guard"] = ({ clientCa = doors.clientCa, ca = peers.ca }) => {
    if (mayShareAuthority({ clients: clientCa, nodes: ca }))
      throw new WrongUsage(
        "--client-ca lacks its root or has an authority in common with --peer-tls-ca, so clients might join as nodes. Add --cluster-secret-file",
      );
  };
  guard({});
  doors.guard = peers.guard = guard;
}

function invitationOf(call: Invocation): Invitation | null {
  const text = secretOption(call, "invite");
  if (text === null) return null;
  const invitation = parseInvitation(text);
  if (invitation === null)
    throw new WrongUsage(
      "The invitation must be HOST:PORT/sha256:HEX/SECRET, as `rivulet cluster invite` prints it",
    );
  if (call.options.peer === null)
    throw new WrongUsage(
      "An invitation needs --peer HOST:PORT: the other nodes must reach this one",
    );
  return invitation;
}

/** null: the node makes one. */
async function authorityOf(
  dir: string,
  invitation: Invitation | null,
  joining: Joining,
): Promise<string | null> {
  const own = readOrNull(authorityFile(dir));
  if (own !== null) {
    if (!isSelfSigned(own))
      throw new Failure(`${authorityFile(dir)} is damaged: copy it from another node or a client`);
    if (invitation === null || invitation.fingerprint === fingerprintOf(own)) return own;
    throw new Failure(
      `Cannot join: ${dir} belongs to another cluster than the invitation. Move it aside and keep it, for its records are in no other. Start with an empty folder.\nBut if it is a member, and the authority was replaced since: start it as it is, without the invitation`,
    );
  }
  if (invitation === null) return joining.urls.length === 0 ? null : await findAuthority(joining);
  const origin = `https://${addressText(invitation.peer)}`;
  return await withPatience({ ...joining, urls: [origin] }, () =>
    fetchAuthority(origin, invitation.fingerprint),
  );
}

/** Every name under which a client or a peer may call this node. */
export function namesOf(options: Options): readonly string[] {
  const { http, kafka, kafkaAdvertise, kafkaGateway, peer, advertisePeer, advertiseHttp } = options;
  const ports = [http, kafka, options.registry, options.connect, options.ksql, options.s2];
  const given = [...ports, kafkaAdvertise, kafkaGateway, peer, advertisePeer].flatMap(
    (text) => parseAddress(text ?? "")?.host ?? [],
  );
  const advertised = advertiseHttp === null ? [] : [new URL(advertiseHttp).hostname];
  const machine = given.some(isWildcard) ? [hostname(), ...machineAddresses()] : [];
  const all = [
    ...options.hosts,
    ...advertised,
    ...given,
    ...machine,
    "localhost",
    "127.0.0.1",
    "::1",
  ];
  const names = all.map((name) => unbracketed(name.toLowerCase()));
  // A certificate's names are ASCII. An empty one, as behind a last comma, makes hasNames() throw.
  const ascii = names.map((name) => (/\P{ASCII}/u.test(name) ? domainToASCII(name) : name));
  // Java and librdkafka drop a last dot before they compare; other clients keep it.
  const spellings = ascii.flatMap((name) => [name, name.replace(/\.$/, "")]);
  return [...new Set(spellings)].filter((name) => name !== "" && !isWildcard(name));
}

/** Those that another machine may reach, IPv4 first. */
export function machineAddresses(): readonly string[] {
  return Object.values(networkInterfaces())
    .flatMap((addresses) => addresses ?? [])
    .filter(({ internal, address }) => !internal && !address.startsWith("fe80:"))
    .sort((a, b) => a.family.localeCompare(b.family))
    .map(({ address }) => address);
}
