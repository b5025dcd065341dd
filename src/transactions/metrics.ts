// What the transaction coordinators of one node count, under the names that /metrics shows.

export class TransactionMetrics {
  readonly counters = {
    transactions_committed_total: 0,
    transactions_aborted_total: 0,
    transactions_timed_out_total: 0,
    transactions_marker_retries_total: 0,
    transactions_keys_refused_total: 0,
  };
  /** For each partition that is coordinated here: when its open transactions began, by transactional id. */
  readonly open = new Set<ReadonlyMap<string, number>>();

  /** `time`: ms since the epoch. Cost: a walk over the open transactions. */
  read(time: number): Readonly<Record<string, number>> {
    const startTimes = [...this.open].flatMap((open) => [...open.values()]);
    const oldest = startTimes.reduce((a, b) => Math.min(a, b), time);
    return {
      ...this.counters,
      transactions_open: startTimes.length,
      transactions_oldest_open_seconds: Math.round(time - oldest) / 1_000,
    };
  }
}
