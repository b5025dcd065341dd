// rivulet cluster invite and rivulet cluster ca: what the next node, and a new client, need of a cluster with --secure.

import { isLoopback } from "../address.ts";
import { fingerprintOf } from "../tls/certificate.ts";
import { parseInvitation } from "../tls/invitation.ts";
import { Client, describeProblem } from "./client.ts";
import { nextNodeAdvice } from "./cluster-answers.ts";
import type { Invocation } from "./commands.ts";
import { Failure } from "./failure.ts";

export async function clusterInvite({ options, terminal }: Invocation): Promise<number> {
  const { json } = await new Client(options).ask("/v1/cluster/invitations", { method: "POST" });
  const { invitation } = json as { readonly invitation: string };
  await terminal.out(`${options.json ? JSON.stringify(json) : invitation}\n`);
  if (options.json) return 0;
  terminal.say("Keep this line secret: for an hour, whoever has it can join. On the new node:");
  terminal.say(`  RIVULET_INVITE='THE LINE' ${nextNodeCommand(invitation)}`);
  terminal.say(nextNodeAdvice);
  return 0;
}

/** With capitals for what only the operator knows. */
export function nextNodeCommand(invitation: string): string {
  return isLoopback(parseInvitation(invitation)?.peer.host ?? "")
    ? "rivulet start --data DIR --http 127.0.0.1:PORT --peer 127.0.0.1:PEER_PORT"
    : "rivulet start --http 0.0.0.0:7480 --peer ITS_ADDRESS:7490";
}

export async function clusterCa({ options, terminal }: Invocation): Promise<number> {
  const response = await new Client(options).send("/v1/ca.pem");
  if (!response.ok) {
    const problem: unknown = await response.json().catch(() => null);
    throw new Failure(describeProblem(response.status, problem, options.url));
  }
  const certificate = await response.text();
  const fingerprint = fingerprintOf(certificate);
  await terminal.out(
    options.json ? `${JSON.stringify({ certificate, fingerprint })}\n` : certificate,
  );
  if (!options.json) terminal.say(`Fingerprint: ${fingerprint}`);
  return 0;
}
