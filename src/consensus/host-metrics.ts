// The host's numbers under the names that /metrics shows.

import type { HostedReplica } from "./hosted-replica.ts";
import type { ReplicaContext } from "./replica-context.ts";

export function hostMetrics(
  { counters, sender, catchUp, relays, received, quota }: ReplicaContext,
  replicas: Iterable<HostedReplica>,
): Readonly<Record<string, number>> {
  const roles = rolesOf(replicas);
  return {
    consensus_replicas_open: roles.open,
    consensus_replicas_leading: roles.leaders,
    consensus_replicas_cold: roles.cold,
    consensus_replicas_damaged: roles.damaged,
    consensus_turns_total: counters.turns,
    consensus_elections_won_total: counters.elections,
    consensus_leaderships_lost_total: counters.leadershipsLost,
    consensus_messages_sent_total: sender.counters.sent,
    consensus_messages_unsent_total: sender.counters.dropped,
    consensus_messages_ignored_total: counters.messagesIgnored,
    consensus_packets_refused_total: counters.packetsRefused,
    consensus_unknown_replica_messages_total: counters.unknownReplicas,
    consensus_received_bytes: received.bytes,
    consensus_catch_up_reads: catchUp.reading,
    consensus_catch_up_waiting: catchUp.waiting,
    consensus_relayed_bytes_total: relays.counters.bytes,
    consensus_relays_declined_total: relays.counters.declined,
    consensus_state_sent_total: counters.snapshotsSent,
    consensus_state_installed_total: counters.snapshotsInstalled,
    consensus_snapshots_saved_total: counters.snapshotsSaved,
    consensus_snapshots_failed_total: counters.snapshotsFailed,
    consensus_admitted_bytes: quota.bytes,
  };
}

function rolesOf(replicas: Iterable<HostedReplica>) {
  const roles = { open: 0, leaders: 0, cold: 0, damaged: 0 };
  for (const replica of replicas) {
    roles.open += 1;
    if (replica.role.leader) roles.leaders += 1;
    if (replica.damaged) roles.damaged += 1;
    else if (replica.cold) roles.cold += 1;
  }
  return roles;
}
