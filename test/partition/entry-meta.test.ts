// A meta that a peer's memory has changed before it was summed: its replica halts, and the node goes on.

import { expect, test } from "bun:test";
import { decodeConfiguration } from "../../src/consensus/configuration.ts";
import { decodeChange } from "../../src/consensus/membership-change.ts";
import { keptFromOf } from "../../src/consensus/payload.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { decodeCommand, decodeDataMeta } from "../../src/partition/entry-meta.ts";

test.each([
  ["is cut short", [0x93, 1]],
  ["goes on behind its end", [0x90, 1]],
])("a meta that %s is damage", (_, bytes) => {
  const meta = Uint8Array.from(bytes);
  const damage = expect.objectContaining({ code: "storage_damaged" });
  for (const decode of [decodeDataMeta, decodeCommand, keptFromOf])
    expect(() => decode({ meta, index: 7 } as LogEntry)).toThrow(damage);
  for (const decode of [decodeChange, decodeConfiguration])
    expect(() => decode(meta)).toThrow(damage);
});
