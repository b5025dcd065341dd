// The node's numbers under the names that /metrics shows (the door puts rivulet_ before each).
//
// Promise: every number of the journal has one row here; a number without a row is left out,
// so that a renamed one is missed by its test and not shown under two names. Left to others: HELP texts
// (edge/contract).

type Numbers = Readonly<Record<string, number>>;

/** The journal's own name -> ours. `_total` marks what only grows. */
export const journalMetricNames = {
  flushes: "journal_flushes_total",
  flush_ms: "journal_flush_seconds_total",
  failed_flushes: "journal_failed_flushes_total",
  rows_written: "journal_rows_written_total",
  bytes_written: "journal_bytes_written_total",
  rolls: "journal_rolls_total",
  queue_bytes: "journal_queue_bytes",
  cache_hits: "journal_cache_hits_total",
  cache_misses: "journal_cache_misses_total",
  cache_entries: "journal_cache_entries",
  slab_bytes_in_use: "slab_bytes_in_use",
  slab_bytes_allocated: "slab_bytes_allocated",
  flat_pages_read: "journal_flat_pages_read_total",
  sealed_pages_read: "journal_sealed_pages_read_total",
  damaged_rows_met: "journal_damaged_rows_met_total",
  ranges_mended: "journal_ranges_mended_total",
  files: "journal_files",
  files_sealed: "journal_files_sealed_total",
  compactor_deaths: "journal_compactor_deaths_total",
  compaction_passes: "compaction_passes_total",
  compaction_bytes_read: "compaction_read_bytes_total",
  compaction_bytes_written: "compaction_written_bytes_total",
  free_bytes: "disk_free_bytes",
  used_bytes: "journal_used_bytes",
  replicas: "replicas",
} as const;

/** The numbers that have a row, renamed; milliseconds become seconds, as Prometheus wants them. Cost: one object. */
export function renamed(numbers: Numbers, names: Readonly<Record<string, string>>): Numbers {
  const found: Record<string, number> = {};
  for (const [own, name] of Object.entries(names))
    if (Object.hasOwn(numbers, own))
      found[name] = own.endsWith("_ms") ? numbers[own] / 1_000 : numbers[own];
  return found;
}
