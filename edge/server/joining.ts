// What a new client or node needs first: the cluster's authority, a peer port, an invitation.

import { refuse, type Refusal } from "../../src/errors.ts";
import { confirmCaller } from "./leaving.ts";
import { respond } from "./response-headers.ts";
import { route, type Route } from "./route.ts";

/** What the door knows of its node's certificates. */
export interface DoorTls {
  /** The cluster's authority as PEM; null: the node runs without --secure. */
  readonly authority: string | null;
  /** When the first of its certificates ends, ms since the Unix epoch. */
  expiresAt(): number;
  invite():
    { readonly ok: true; readonly invitation: string; readonly expiresAt: number } | Refusal;
}

const pem = "application/x-pem-file";

export const notSecure = refuse(
  "not_found",
  "This node runs without --secure, so it has no authority and no invitations. To add a node: rivulet cluster add",
);

export const joiningRoutes: readonly Route[] = [
  route({
    id: "getAuthority",
    method: "GET",
    path: "/v1/ca.pem",
    summary:
      "The certificate authority that --secure made; check its fingerprint before you trust it",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "One certificate", shape: null, mediaType: pem } },
    handle(call) {
      const authority = call.services.options.tls?.authority ?? null;
      if (authority === null) return call.refuse(notSecure);
      return respond(call.context, { status: 200, type: pem }, authority);
    },
  }),
  route({
    id: "getPeerPort",
    method: "GET",
    path: "/v1/cluster/join",
    summary: "This node's peer port, for a node that is started with --join and has no credential",
    action: "describe",
    resource: "public",
    answers: { 200: { description: "This node alone", shape: "PeerPort" } },
    handle(call) {
      const { broker, options } = call.services;
      const nodes = [{ peer: options.peer ?? null }];
      return call.json(200, { clusterId: broker.status().clusterId, nodes });
    },
  }),
  route({
    id: "createInvitation",
    method: "POST",
    path: "/v1/cluster/invitations",
    summary: "A secret line with which nodes can join for an hour; a member has every right",
    auditsItself: true,
    action: "alter",
    resource: "cluster",
    answers: { 201: { description: "The value for RIVULET_INVITE", shape: "Invitation" } },
    async handle(call) {
      const made = (await confirmCaller(call)) ?? call.services.options.tls?.invite() ?? notSecure;
      if (!made.ok) return call.refuse(made);
      const { invitation, expiresAt } = made;
      call.services.security.audit.changed(call.caller, "node.invite", { expiresAt });
      return call.json(201, { invitation, expiresAt });
    },
  }),
];
