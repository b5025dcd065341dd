// What a node needs to be one of several: where it listens for the others, how it is reached, whom it joins, and the
// network on which they meet: HTTP/2 between processes, or one in memory for tests (PeerNetwork is that seam).

import type { Fetch } from "../../edge/client/client.ts";
import { addressText, isWildcard, type Address } from "../address.ts";
import { Fault, type Refusal } from "../errors.ts";
import type { Levels } from "../levels.ts";
import type { NodeKey } from "../node-key.ts";
import type { Invitation } from "../tls/invitation.ts";
import type { MemberKeys } from "../transport/member-keys.ts";
import type { PeerTls } from "../transport/peer-auth.ts";
import type { Transport } from "../transport/transport.ts";
import type { Admission } from "../transport/peer-routes.ts";
import type { World } from "../world.ts";
import type { AddressChange } from "./address-change.ts";
import type { ClusterTls } from "./cluster-tls.ts";
import type { Identity } from "./data-folder.ts";
import type { PeerPlace } from "./joining.ts";
import type { Log } from "./logs.ts";

export interface PeerOptions {
  /** Where the peer port is bound; port 0: any free one. */
  readonly listen: Address;
  /** URLs of members, asked in turn; empty: this node forms a cluster, or is a member already. */
  readonly join: readonly string[];
  /** Node id of the member whose place an empty folder takes. */
  readonly replaces?: number;
  /** Where the other nodes reach this one; null: where the peer port is bound. */
  readonly advertisePeer: { readonly host: string; readonly port: number } | null;
  /** Where clients reach its HTTP door; null: derived (advertisedHttp()). */
  readonly advertiseHttp: string | null;
  readonly region: string | null;
  /** Left out or null: it is a machine of its own. */
  readonly machine?: string | null;
  /** Its kernel's boot id. */
  readonly kernel?: string | null;
  /** Lets a node join; null: none. */
  readonly secret: string | null;
  /** PEM texts; null: cleartext. */
  readonly tls: PeerTls | null;
  /** With --secure: the one that this node was given, or null. Left out: the cluster knows no invitations. */
  readonly invitation?: Invitation | null;
  /** For the URLs of `join`; left out: the runtime's. */
  readonly fetch?: Fetch;
}

/** How nodes meet. */
export interface PeerNetwork {
  /** The transport of a member; not open yet. */
  transport(self: PeerSelf): Transport;
  /** Asks the node at that place to be let in; resolves to what its onJoin answered. Throws Fault. */
  join(place: PeerPlace, request: unknown, key: NodeKey | null): Promise<unknown>;
  /** Peer ports to which --join leads now; some may be nobody's. Never rejects. */
  discover?(): Promise<readonly PeerPlace[]>;
  /** Members that look for a node at its address call within this time, ms; left out: at once. */
  readonly callMsMax?: number;
}

export interface PeerSelf extends Admission {
  readonly identity: Identity & { readonly clusterId: string };
  /** Of this process alone. */
  readonly bootId: string;
  readonly levels: Levels;
  /** null: within one process nothing is proven. */
  readonly key: NodeKey | null;
  /** The transport keeps them up to date. */
  readonly members: MemberKeys;
  /** Why the secret of an invitation lets nobody join; null: it does. */
  readonly checkInvitation: (secret: string) => Refusal | null;
  /** A peer refuses this node for a reason that lasts; what it says is not proven, unless it is a Dismissal. */
  readonly onRefused: (peerId: number, why: Fault) => void;
  /** A caller has refused this node's certificate; nothing is proven. */
  readonly onDistrusted?: (() => void) | undefined;
}

/** Nodes in processes of their own. Throws Fault invalid_config for a peer port that must not be opened so, or
 *  certificates that are none: before anybody is asked anything. */
export async function processNetwork(
  { listen, secret, tls, invitation, join: urls, fetch, advertisePeer }: PeerOptions,
  { world, log }: { readonly world: World; readonly log: Log },
): Promise<PeerNetwork> {
  const [{ createHttp2Transport }, { askToJoin }, { peerBindRefusal }, { discover }] =
    await Promise.all([
      import("../transport/http2-transport.ts"),
      import("../transport/ask-to-join.ts"),
      import("../transport/peer-security.ts"),
      // Not at its first use: a node without descriptors loses its peers, and then looks for them.
      import("./discovery.ts"),
    ]);
  const { host, port, loopback } = listen;
  const refused = peerBindRefusal({ host, loopback, secret, tls });
  if (refused !== null) throw new Fault(refused.code, refused.detail);
  const invitations = invitation === undefined ? undefined : { own: invitation?.secret ?? "" };
  const common = { world, log, listen: { host, port }, secret, tls };
  return {
    transport: ({ identity: { nodeId, clusterId }, checkInvitation: check, ...self }) =>
      createHttp2Transport({
        ...common,
        nodeId,
        clusterId,
        ...self,
        // Only with --secure. Given certificates outlive a disk, so with them an older cluster's members can prove themselves.
        onDistrusted: invitations && self.onDistrusted,
        invitations: invitations && { ...invitations, check },
      }),
    discover: () => discover({ world, log, urls, fetch }, advertisePeer?.port ?? port),
    // They try again each 2 s at the latest (defaultPace), and connect.
    callMsMax: 2_500,
    join: (address, request, key) =>
      askToJoin({ world, address, secret, tls, key, invitations, request }),
  };
}

/** The URL to tell others for a door that is bound to `http`: what was advertised; else the address itself; of "every
 *  address" the host under which the peers reach this node. null when only this machine could use it and the peers are
 *  elsewhere. */
export function advertisedHttp(
  { advertiseHttp, listen }: Pick<PeerOptions, "advertiseHttp" | "listen">,
  http: {
    readonly host: string;
    readonly port: number;
    readonly loopback: boolean;
    readonly scheme?: string;
  },
  peerHost: string,
): string | null {
  if (advertiseHttp !== null) return advertiseHttp.replace(/\/+$/, "");
  if (http.loopback && !listen.loopback) return null;
  const host = isWildcard(http.host) ? peerHost : http.host;
  return `${http.scheme ?? "http"}://${addressText({ host, port: http.port })}`;
}

export interface PeerSideNeeds {
  readonly world: World;
  readonly log: Log;
  readonly identity: Identity;
  readonly levels: Levels;
  readonly network: PeerNetwork;
  readonly key: NodeKey | null;
  /** Left out: the node runs without --secure. */
  readonly tls?: ClusterTls | undefined;
  /** Where this node is reached. */
  readonly news: AddressChange;
  /** null: nothing is remembered on disk. */
  readonly dir: string | null;
}
