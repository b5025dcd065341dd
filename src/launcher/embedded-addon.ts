// An addon of the executable. Bun unpacks it into the folder for temporary files; where that fails, it names a file that never was.

import { tmpdir } from "node:os";
import { Fault, messageOf } from "../errors.ts";

/** Throws Fault invalid_config. */
export function loadAddon(load: () => unknown): unknown {
  try {
    return load();
  } catch (cause) {
    const detail =
      `Cannot load a native addon by way of ${tmpdir()}. Set TMPDIR to a folder that can be written, has 20 MB free ` +
      `and is not mounted noexec.\nThe system says: ${messageOf(cause)}`;
    throw new Fault("invalid_config", detail, { cause });
  }
}
