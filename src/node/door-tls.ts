// What the HTTP door tells of a node's certificates, and the invitations that the node makes.

import { notSecure, type DoorTls } from "../../edge/server/joining.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { chainEnd } from "../certificate-chain.ts";
import { refuse } from "../errors.ts";
import type { NodeKey } from "../node-key.ts";
import { invitationMs, invitationSecret, invitationText } from "../tls/invitation.ts";
import type { World } from "../world.ts";
import type { NodeOptions } from "./node.ts";

interface Parts {
  readonly options: NodeOptions;
  readonly world: World;
  readonly key: NodeKey | null;
}

export function doorTls({ options, world, key }: Parts, broker: LocalBroker): DoorTls {
  const { tls, clusterTls, peer = null } = options;
  return {
    authority: clusterTls?.ca ?? null,
    expiresAt() {
      const used = [tls, peer?.tls, clusterTls && { cert: clusterTls.ca }];
      return Math.min(...used.map((one) => (one ? chainEnd(one) : Infinity)));
    },
    invite() {
      if (clusterTls === undefined || key === null) return notSecure;
      if (peer === null) return alone;
      const expiresAt = world.now() + invitationMs;
      const { nodeId } = broker.status();
      const invitation = invitationText({
        peer: peer.advertisePeer ?? peer.listen,
        fingerprint: clusterTls.fingerprint,
        secret: invitationSecret(broker.controller.state, { nodeId, key }, expiresAt),
      });
      return { ok: true, invitation, expiresAt };
    },
  };
}

const alone = refuse(
  "policy_violation",
  "Cannot invite: this node has no peer port. Start it again with --peer HOST:7490, on the same folder",
);
