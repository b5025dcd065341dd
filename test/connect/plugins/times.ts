// A transform of one's own.

import type { ConnectRecord, RawConfig } from "../../../src/connect/index.ts";

export default function times(record: ConnectRecord, settings: RawConfig): ConnectRecord {
  return { ...record, value: (record.value as { n: number }).n * Number(settings["factor"]) };
}
