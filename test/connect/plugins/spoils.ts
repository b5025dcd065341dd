// A transform that gives the counter's numbers 1 to 3 what a compacted topic of one partition refuses.

import type { ConnectRecord } from "../../../src/connect/index.ts";

const faults = [{}, { timestamp: 9e12 }, { key: null }, { partition: 7 }];

export default function spoils(record: ConnectRecord): ConnectRecord {
  return { ...record, ...faults[(record.value as { n: number }).n] };
}
