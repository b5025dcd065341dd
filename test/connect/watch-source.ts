// Runs a polling source without its pauses, for what its status would say.

import type { ConfigTable, RawConfig } from "../../src/connect/config.ts";
import { contextOf } from "../../src/connect/harness.ts";
import type { Source } from "../../src/connect/plugin.ts";
import { systemWorld, type World } from "../../src/world.ts";

/** Longer timers are timeouts. */
const pauseMsMax = 5_000;

/** Ends at the last of the `pauses`; `meanwhile` runs in the first. */
export async function watchSource<Table extends ConfigTable>(
  source: Source<Table>,
  settings: RawConfig,
  { pauses, meanwhile }: { pauses: number; meanwhile?: () => Promise<unknown> },
): Promise<{ warnings: string[] }> {
  const over = new AbortController();
  const warnings = new Map<string, string | null>();
  let count = 0;
  const between = async () => {
    if (++count === 1) await meanwhile?.();
    if (count === pauses) over.abort();
  };
  const setTimer: World["setTimer"] = (ms, fire) =>
    ms > pauseMsMax
      ? systemWorld.setTimer(ms, fire)
      : systemWorld.setTimer(0, () => void between().then(fire));
  await Array.fromAsync(
    source.read({
      ...contextOf(source, settings, over.signal),
      world: { ...systemWorld, setTimer },
      warn: (name, message) => void warnings.set(name, message),
      offset: () => null,
      preview: false,
    }),
  );
  return { warnings: [...warnings.values()].filter((message) => message !== null) };
}
