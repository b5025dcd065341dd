// Where each replica stands, for whoever reads why a cluster did not settle.

import type { Cluster } from "./cluster.ts";

export function summaryOf({ logs, nodes }: Cluster): string {
  const lines: string[] = [];
  for (const logId of logs.keys()) {
    for (const node of nodes.values()) {
      const replica = node.replica(logId);
      if (replica === null) continue;
      const { role, ready, commitIndex, lastIndex, members, identity } = replica;
      const voters = members.voters.map((one) => `${one.nodeId}.${one.incarnation}`).join();
      lines.push(
        `${logId}@${node.id}.${identity.incarnation}: ${role.leader ? "leads" : `follows ${role.leaderId}`} ${role.term}${ready ? " ready" : ""} commit ${commitIndex} last ${lastIndex} of ${voters}${members.joint ? " joint" : ""}`,
      );
    }
  }
  return lines.join("; ");
}
