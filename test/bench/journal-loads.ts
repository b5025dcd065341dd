// The loads by which the journal is measured (journal-load.ts runs one).

export const journalLoads = [
  { bytes: 1_048_576, inFlight: 8, logs: 1, appends: 300 },
  { bytes: 65_536, inFlight: 64, logs: 8, appends: 4_000 },
  { bytes: 16_384, inFlight: 64, logs: 64, appends: 16_000 },
  { bytes: 1_024, inFlight: 256, logs: 1_000, appends: 150_000 },
  { bytes: 200, inFlight: 64, logs: 64, appends: 100_000 },
] as const;
