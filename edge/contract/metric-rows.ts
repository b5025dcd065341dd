// Every metric of /metrics: name, type, meaning. The page's HELP and TYPE lines are read from here.
//
// Left to others: the numbers (edge/server/metrics.ts, Broker.metrics(), which gives its names without the prefix).

export interface MetricRow {
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
}

const counter = (help: string): MetricRow => ({ type: "counter", help });
const gauge = (help: string): MetricRow => ({ type: "gauge", help });
const histogram = (help: string): MetricRow => ({ type: "histogram", help });

export const metricRows: Readonly<Record<string, MetricRow>> = {
  rivulet_ready: gauge("1 when the node takes requests"),
  rivulet_auth_denials_total: counter("Actions that were denied, or would be if auth were on"),
  rivulet_auth_failed_logins_total: counter("Wrong credentials, at both doors"),
  rivulet_auth_stale: gauge("1 while this node is cut off, and may not know of a revocation"),
  rivulet_audit_events_total: counter("Events written to the audit log"),
  rivulet_audit_events_lost_total: counter("Audit events that found the queue full"),
  rivulet_tls_certificate_expires_seconds: gauge(
    "Time left of the certificate of this node that ends first; only with TLS",
  ),
  rivulet_http_requests_total: counter("Answers by route and status"),
  rivulet_http_request_seconds: histogram(
    "Time from the request's head to the answer's head, by route; long polls include their wait",
  ),
  rivulet_http_records_written_total: counter("Records acknowledged over HTTP"),
  rivulet_http_records_read_total: counter("Records in answers of reads"),
  rivulet_http_records_tailed_total: counter("Records sent as events, counted for each tail"),
  rivulet_http_records_encoded_total: counter(
    "Records encoded for tails; less than sent when tailers share",
  ),
  rivulet_http_waiting: gauge("Long polls and tails that are open"),
  rivulet_topics: gauge("Topics"),
  rivulet_partitions: gauge("Partitions of all topics"),
  rivulet_produce_requests_total: counter("Produce requests taken by the broker, both doors"),
  rivulet_produce_batches_total: counter("Batches appended"),
  rivulet_produce_bytes_total: counter("Bytes of batches appended"),
  rivulet_produce_refused_total: counter("Batches refused"),
  rivulet_fetch_requests_total: counter("Fetch requests taken by the broker, both doors"),
  rivulet_fetch_bytes_total: counter("Bytes of batches read"),
  rivulet_fetch_waits_total: counter("Fetches that had to wait for a commit"),
  rivulet_fetch_waiters: gauge("Fetches that wait now"),
  rivulet_retention_rounds_total: counter("Rounds of retention over all partitions"),
  rivulet_retention_failures_total: counter("Partitions at which a round of retention failed"),
  rivulet_transactions_open: gauge("Transactions coordinated here that hold up committed readers"),
  rivulet_transactions_oldest_open_ms: gauge("Age of the oldest open transaction coordinated here"),
  rivulet_transactions_committed_total: counter("Transactions that were committed"),
  rivulet_transactions_aborted_total: counter("Transactions that were aborted, for any reason"),
  rivulet_transactions_timed_out_total: counter("Transactions that were aborted at their timeout"),
  rivulet_transactions_marker_retries_total: counter("Times that markers had to be sent again"),
  rivulet_transactions_keys_refused_total: counter("Atomic commits without room for their key"),
  rivulet_compaction_passes_total: counter("Passes of log compaction that were finished"),
  rivulet_compaction_read_bytes_total: counter("Batch bytes that those passes found"),
  rivulet_compaction_written_bytes_total: counter("Batch bytes that those passes left"),
  rivulet_compaction_failures_total: counter("Partitions at which a round of compaction failed"),
  rivulet_read_model_failed: gauge(
    "1 when state.db no longer follows; the next start fills it anew",
  ),
  rivulet_journal_flushes_total: counter("Flushes of the journal"),
  rivulet_journal_failed_flushes_total: counter("Flushes that the disk refused"),
  rivulet_journal_rows_written_total: counter(
    "Rows written: entries, and what the journal notes of them",
  ),
  rivulet_journal_bytes_written_total: counter("Bytes by which the journal's files grew"),
  rivulet_journal_rolls_total: counter("New flat files begun"),
  rivulet_journal_queue_bytes: gauge("Bytes that wait for the writer"),
  rivulet_journal_cache_hits_total: counter("Reads that the tail cache answered"),
  rivulet_journal_cache_misses_total: counter("Reads that went to the disk"),
  rivulet_journal_cache_entries: gauge("Entries in the tail cache"),
  rivulet_slab_bytes_in_use: gauge("Shared memory that holds record bytes"),
  rivulet_slab_bytes_allocated: gauge("Shared memory that the node keeps"),
  rivulet_journal_flat_pages_read_total: counter("Pages of entries read from flat files"),
  rivulet_journal_sealed_pages_read_total: counter("Pages of entries read from segments"),
  rivulet_journal_damage: gauge(
    "Losses that are known, by replica: found at the start or by a read",
  ),
  rivulet_journal_damaged_rows_met_total: counter("Losses that were met since the start"),
  rivulet_journal_ranges_mended_total: counter(
    "Damaged ranges that were fetched again from a peer",
  ),
  rivulet_journal_files: gauge("Flat files of the journal"),
  rivulet_journal_files_sealed_total: counter("Flat files whose entries were sealed"),
  rivulet_journal_compactor_deaths_total: counter("Threads that seal and died; another one began"),
  rivulet_disk_free_bytes: gauge("Free bytes on the volume of the data folder"),
  rivulet_journal_used_bytes: gauge("Bytes of the journal's folder"),
  rivulet_replicas: gauge("Replicas in the journal, the controller's included"),
  rivulet_consensus_replicas_open: gauge("Replicas that are open; idle partitions are not"),
  rivulet_consensus_replicas_leading: gauge("Of those, replicas that lead"),
  rivulet_consensus_replicas_cold: gauge("Of those, replicas that nobody has used so far"),
  rivulet_consensus_replicas_damaged: gauge(
    "Of those, replicas whose data is not whole and that wait to be replaced",
  ),
  rivulet_consensus_elections_won_total: counter("Terms that a replica of this node began to lead"),
  rivulet_consensus_leaderships_lost_total: counter("Terms that ended for a leader on this node"),
  rivulet_consensus_messages_sent_total: counter("Raft messages sent to other nodes"),
  rivulet_consensus_messages_unsent_total: counter(
    "Raft messages that found no connection or no room; the leader sends again",
  ),
  rivulet_consensus_messages_ignored_total: counter(
    "Raft messages that a replica could not take in then",
  ),
  rivulet_consensus_packets_refused_total: counter("Packets of peers that cannot be read"),
  rivulet_consensus_unknown_replica_messages_total: counter(
    "Raft messages for replicas that are not here",
  ),
  rivulet_consensus_received_bytes: gauge("Bytes of leaders' batches that are being written"),
  rivulet_consensus_catch_up_reads: gauge("Reads under way for followers that are behind"),
  rivulet_consensus_catch_up_waiting: gauge("Followers that wait for such a read"),
  rivulet_consensus_state_sent_total: counter("Snapshots sent to followers whose entries are gone"),
  rivulet_consensus_state_installed_total: counter("States taken over from leaders"),
  rivulet_consensus_heartbeats_sent_total: counter("Heartbeats sent to other nodes"),
  rivulet_consensus_heartbeats_heard_total: counter("Heartbeats of other nodes"),
  rivulet_consensus_nodes_silent_total: counter("How often another node was taken for gone"),
  rivulet_consensus_led_questions_total: counter(
    "Questions which partitions another node leads, asked when the sums of both differed",
  ),
  rivulet_consensus_led_pages_total: counter("Pages of answers to such questions"),
  rivulet_consensus_watch_packets_refused_total: counter(
    "Heartbeats and pages that cannot be read",
  ),
  rivulet_consensus_fit: gauge("1 when this node may lead: its disk and its lanes make progress"),
  rivulet_consensus_campaigns_waiting: gauge(
    "Replicas that lost their leader and wait for their turn to campaign",
  ),
  rivulet_clock_ahead_ms: gauge("How far this node's clock is ahead of the nodes' median"),
  rivulet_clock_fault: gauge(
    "1 while this node's clock is off by over a minute, so that nothing expires by it",
  ),
  rivulet_consensus_turns_total: counter("Turns of the consensus host"),
  rivulet_consensus_snapshots_saved_total: counter("Snapshots of states made durable"),
  rivulet_consensus_snapshots_failed_total: counter("Snapshots of states that could not be saved"),
  rivulet_consensus_admitted_bytes: gauge("Bytes of appends between admission and commit"),
  rivulet_consensus_replicas_ticking: gauge(
    "Replicas for which time passes; those at rest need none",
  ),
  rivulet_forwarded_requests_total: counter(
    "Requests sent on to the node that leads the partition",
  ),
  rivulet_forwarded_failures_total: counter("Of those, calls that could not be made or broke"),
  rivulet_forwarded_append_bytes_total: counter("Bytes of batches sent on to leaders"),
  rivulet_forwarded_fetch_bytes_total: counter("Bytes of batches read from other nodes"),
  rivulet_forward_waiting_bytes: gauge(
    "Bytes of appends that wait for a leader, or are under way to one",
  ),
  rivulet_served_requests_total: counter("Requests of other nodes about partitions"),
  rivulet_served_elsewhere_total: counter("Of those, for partitions that are led elsewhere"),
  rivulet_served_waits: gauge("Calls of other nodes that wait here for the next record"),
  rivulet_partitions_led: gauge("Partitions that this node leads, of those that are open here"),
  rivulet_partitions_leaderless: gauge("Partitions without a leader, of those that are open here"),
  rivulet_partitions_watched: gauge(
    "Partitions without a replica here of which somebody waits for news",
  ),
  rivulet_leader_searches_total: counter("Rounds of asking who leads a partition"),
  rivulet_replica_leads: gauge(
    "1 when this node leads the partition (no topic: the controller); those open on this node alone are told",
  ),
  rivulet_replica_leader: gauge("The node that leads the partition, 0 when that is not known"),
  rivulet_replica_term: gauge("The Raft term"),
  rivulet_replica_uncommitted_entries: gauge("Log entries on this node that are not committed yet"),
  rivulet_replica_unapplied_entries: gauge("Committed entries that this node has yet to apply"),
  rivulet_replica_lag_entries: gauge(
    "Log entries that a member has not acknowledged, told by the leader",
  ),
  rivulet_peers: gauge("Other nodes of the cluster"),
  rivulet_peers_connected: gauge("Of those, nodes that this one is connected with"),
  rivulet_peer_packets_sent_total: counter("Packets handed to the transport"),
  rivulet_peer_packets_received_total: counter("Packets that came from other nodes"),
  rivulet_peer_bytes_sent_total: counter("Bytes of packets handed to the transport"),
  rivulet_peer_bytes_received_total: counter("Bytes of packets that came from other nodes"),
  rivulet_peer_lanes_broken_total: counter("Lanes whose connection ended, or stalled"),
  rivulet_peer_queued_bytes: gauge("Bytes that wait for other nodes, of all lanes"),
  rivulet_peer_append_stalled_ms: gauge(
    "How long the oldest append to another node has waited to be acknowledged, the worst of all",
  ),
  rivulet_peer_calls_made_total: counter("Questions to other nodes"),
  rivulet_peer_calls_failed_total: counter("Of those, questions that were not answered"),
  rivulet_peer_calls_served_total: counter("Questions of other nodes that were answered"),
  rivulet_peer_calls_refused_total: counter("Questions of other nodes that were refused"),
  rivulet_peer_calls_under_way: gauge("Questions to other nodes that wait for their answer"),
  rivulet_reconciler_partitions_waiting: gauge("Partitions whose replicas are to be looked at"),
  rivulet_reconciler_partitions_busy: gauge("Partitions whose replicas are being moved"),
  rivulet_reconciler_changes_total: counter("Changes of members that were begun"),
  rivulet_reconciler_changes_refused_total: counter("Of those, changes that were refused"),
  rivulet_reconciler_replicas_removed_total: counter("Replicas that were dropped here"),
  rivulet_reconciler_leaderships_moved_total: counter("Leaderships handed to where they belong"),
};
