// All records of a replica whose offsets are dense, as "offset:value".

import type { Partition } from "../../../src/partition/partition.ts";
import { recordsIn } from "../../partition/batches.ts";
import { Violation } from "./violation.ts";

/** Damaged, or replaced for that while it was read. */
const lostCodes: ReadonlySet<string> = new Set(["storage_damaged", "unknown_topic_or_partition"]);

/** "trimmed": the log start passed the reader. */
export async function readAll(
  partition: Partition,
  bounds: { readonly logStartOffset: number; readonly highWatermark: number },
): Promise<string[] | "damaged" | "trimmed"> {
  const records: string[] = [];
  for (let offset = bounds.logStartOffset; offset < bounds.highWatermark;) {
    const found = await partition.fetch({ offset, maxBytes: 100_000 });
    if (!found.ok && lostCodes.has(found.code)) return "damaged";
    if (!found.ok && partition.bounds().logStartOffset > offset) return "trimmed";
    if (!found.ok) throw new Violation("unreadable", `offset ${offset}: ${found.detail}`);
    const page = recordsIn(found.batches);
    found.release();
    if (page.length === 0) throw new Violation("holes", `nothing was read at ${offset}`);
    for (const record of page) {
      const at = Number(record.slice(0, record.indexOf(":")));
      if (at >= offset && at < bounds.highWatermark) records.push(record);
    }
    offset = Number(page.at(-1)!.split(":", 1)[0]) + 1;
  }
  return records;
}
